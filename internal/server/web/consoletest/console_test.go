package consoletest

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/testutil/chromium"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/internal/version"
)

// TestConsole: the page shows what the server did, says who was refused, and resets a key for who has the password.
func TestConsole(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, func(c *Config) {
		withMetrics(t)(c)
		c.Shards, c.RequirePass = 2, "secret"
	})
	c := dial(t, s)
	c.run("AUTH secret")
	for range 8 {
		c.run("CL.THROTTLE user:8831 2 1 3600")
	}
	exhaust(c, "k") // now, since the ranking only samples a flood of refusals
	for i := range 1200 {
		c.run(fmt.Sprintf("CL.THROTTLE user:%d 2 1 3600", 10_000+i))
	}
	eventually(t, "the history has refusals", func() bool {
		c.run("CL.THROTTLE busy 0 1 3600")
		return regexp.MustCompile(`"refused":(0\.|[1-9]).*"refused":\d`).MatchString(askWebAs(t, s, "localhost", "GET", "/history", "", signInHeader, "Password=secret"))
	})
	p := openSignIn(t, s)
	p.typeCredentials("", "secret")
	p.confirm()
	p.shows("state", "Ready: master, version "+version.Number)
	p.shows("keys", "1,203")
	if p.Eval(`document.querySelector("#plot-calls .second").getAttribute("d").includes("L")`) != "true" {
		t.Error("the first chart lacks the calls from before the page was opened")
	}
	p.shows("replication", "none")
	p.shows("top", "user:88315")
	p.press("top", "user:8831")
	p.checkLimit("1/1h burst 3")
	p.shows("key-note", "The next call is refused")
	p.shows("standing", "3 of 3")
	p.press("key", "Reset key")
	p.confirm()
	c.expect("EXISTS user:8831", "0")
	checkNeedsLimit(p, c)
	p.find("busy")
	p.shows("key-name", "busy")
	checkReach(p)
}

// TestConsoleOfCluster: at a node the page shows all nodes, who serves how many slots, and what is wrong.
func TestConsoleOfCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, func(c *Config) {
		withMetrics(t)(c)
		c.ClusterEnabled = true
	})
	change := func(c cluster.Change) {
		t.Helper()
		if err := s.hooks.ChangeMap(&c); err != nil {
			t.Fatal(err)
		}
	}
	dial(t, s).expect("CLUSTER ADDSLOTSRANGE 0 14999", "OK")
	neighbour, replica := strings.Repeat("b", 40), strings.Repeat("c", 40)
	neighbourPort, replicaPort := testenv.FreePort(t), testenv.FreePort(t) // these nodes are only in the map
	neighbourAt, replicaAt := testenv.Address(neighbourPort), testenv.Address(replicaPort)
	change(cluster.Change{
		Action: cluster.Join, Joins: &cluster.Node{ID: neighbour, Host: "127.0.0.1", Port: neighbourPort},
		Slots: []cluster.Range{{First: 15000, Last: 16383}},
	})
	change(cluster.Change{Action: cluster.Join, Joins: &cluster.Node{ID: replica, Host: "127.0.0.1", Port: replicaPort, Hostname: "localhost"}})
	change(cluster.Change{Action: cluster.Replicate, By: replica, Node: neighbour})
	b := chromium.Open(t, realredis.Tool(t, "chromium"))
	b.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 360, "height": 700, "deviceScaleFactor": 2, "mobile": true})
	b.Call("Page.navigate", map[string]any{"url": fmt.Sprintf("http://127.0.0.1:%d/", s.config.MetricsPort)})
	shows := func(want ...string) {
		t.Helper()
		for _, want := range want {
			eventually(t, "the page shows "+want, func() bool {
				return strings.Contains(b.Eval(`[...document.querySelectorAll("#state, #cluster dd, #nodes tr")].map((e) => e.innerText.replaceAll("\t", " | ")).join("\n")`), want)
			})
		}
	}
	// Only the other master has a replica.
	shows("1 problem. This is a master", "answers calls", "all are served", fmt.Sprintf("127.0.0.1:%d, master, this node | 15,000 | ok", s.config.Port),
		neighbourAt+", master | 1,384 | ok", "localhost ("+replicaAt+"), replica of "+neighbourAt+" | – | ok")
	if got := b.Eval("document.documentElement.scrollWidth"); got != "360" {
		t.Errorf("on a phone the page is %s wide", got)
	}
	change(cluster.Change{Action: cluster.Fail, Node: neighbour})
	shows("The cluster is down", "nobody serves 1,384 of them", neighbourAt+", master | 1,384 | failed")
	for _, problem := range b.Problems {
		t.Error(problem)
	}
}

// checkReach checks that the page is for everybody: on a phone nothing is cut off, at night it is dark, each field has a label, and whoever
// has a keyboard only gets to all of them.
func checkReach(b consolePage) {
	t := b.t
	t.Helper()
	b.fitsWidths()
	back := func() string { return b.Eval("getComputedStyle(document.body).backgroundColor") }
	light := back()
	b.Call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": "dark"}}})
	if back() == light {
		t.Errorf("the background is %s in the dark too", light)
	}
	if got := b.Eval(`[...document.querySelectorAll("input, select, textarea")].filter((e) => !e.labels.length).map((e) => e.id)`); got != "" {
		t.Errorf("fields without a label: %s", got)
	}
	b.Eval(`document.querySelector("nav a").focus()`)
	reached := ""
	for range 20 {
		b.key("Tab")
		reached += " " + b.Eval("document.activeElement.id")
	}
	for _, id := range []string{"account", "id", "ranking", "search", "limit", "reset"} {
		if !strings.Contains(reached+" ", " "+id+" ") {
			t.Errorf("the tab key does not reach %s, only%s", id, reached)
		}
	}
}

// TestConsoleCommands: the console's commands have the rights of who signs in, from where the browser is, and no page of another site gets in.
func TestConsoleCommands(t *testing.T) {
	t.Parallel()
	s := startServer(t, withMetrics(t))
	ask := func(change func(r *http.Request), body string) string {
		t.Helper()
		r, err := http.NewRequest("POST", fmt.Sprintf("http://127.0.0.1:%d/command", s.config.MetricsPort), strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if change != nil {
			change(r)
		}
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text := new(strings.Builder)
		if err := response.Write(text); err != nil {
			t.Fatal(err)
		}
		status, rest, _ := strings.Cut(text.String(), "\r\n")
		_, answer, _ := strings.Cut(rest, "\r\n\r\n")
		return strings.TrimPrefix(status, "HTTP/1.1 ") + " " + strings.TrimSpace(answer)
	}
	c := dial(t, s)
	c.run("ACL SETUSER reader on >pass ~* +cl.inspect")
	c.run("CL.THROTTLE k 5 1 3600")
	byName := func(r *http.Request) { r.Host = "evil.example" }
	for _, row := range []struct {
		change     func(r *http.Request)
		body, want string
	}{
		{nil, `{"Words":["DEL","k"]}`, `200 OK {"reply":1}`},
		{nil, `{"DB":3,"Words":["CL.TOP"]}`, `200 OK {"reply":[]}`},
		{nil, `{"Words":["CL.INSPECT","k","x","1","1"]}`, `200 OK {"reply":null,"error":"ERR Couldn't parse as integer: x"}`},
		{nil, `{"Words":["FLUSHALL"]}`, `200 OK {"reply":null,"error":"the console may not use this command"}`},
		{nil, `{`, `200 OK {"reply":null,"error":"unexpected EOF"}`},
		{nil, `{"DB":99,"Words":["DEL","k"]}`, `200 OK {"reply":null,"error":"ERR DB index is out of range"}`},
		{byName, `{"Words":["DEL","k"]}`, `200 OK {"reply":null,"error":"a password is needed, as the console was not opened by an IP address or as localhost","code":"NOAUTH"}`},
		{byName, `{"User":"reader","Password":"wrong","Words":["DEL","k"]}`, `200 OK {"reply":null,"error":"WRONGPASS invalid username-password pair or user is disabled."}`},
		{func(r *http.Request) { r.Header.Set("Origin", "http://evil.example") }, `{"Words":["DEL","k"]}`, `403 Forbidden cross-origin request detected*`},
	} {
		if got := ask(row.change, row.body); !fits(row.want, got) {
			t.Errorf("%s: %s, want %s", row.body, got, row.want)
		}
	}
	if got := ask(nil, `{"User":"reader","Password":"pass","DB":0,"Words":["DEL","k"]}`); !strings.Contains(got, "NOPERM") {
		t.Error(got)
	}
	browser, served := net.Pipe()
	defer browser.Close()
	go s.hooks.Accept(fromAnotherMachine{served})
	if reply, err := respclient.Read(bufio.NewReader(browser)); !strings.HasPrefix(reply.String(), "-DENIED") {
		t.Errorf("protected-mode lets a browser on another machine in: %v %v", reply, err)
	}
	c.run("CONFIG SET maxclients 1")
	if got := ask(nil, `{"Words":["CL.TOP"]}`); !strings.Contains(got, "max number of clients reached") {
		t.Error(got)
	}
}

// fromAnotherMachine is a connection whose peer seems not to be local.
type fromAnotherMachine struct{ net.Conn }

func (fromAnotherMachine) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(203, 0, 113, 9), Port: 4711}
}
