package web

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// answering returns an Accept that gives the replies in turn. When the console has closed its
// connection, heard gets the commands that it sent.
func answering(heard chan<- string, replies ...string) func(net.Conn) {
	return func(conn net.Conn) {
		defer conn.Close()
		var commands []string
		for in := bufio.NewReader(conn); ; {
			command, err := respclient.Read(in)
			if err != nil {
				heard <- strings.Join(commands, " ")
				return
			}
			if len(commands) < len(replies) {
				_, _ = io.WriteString(conn, replies[len(commands)]+"\r\n")
			}
			commands = append(commands, command.String())
		}
	}
}

// users returns alice, who has a password, and the default user, who has none.
func users(t *testing.T) *acl.Store {
	store := acl.NewStore(acl.NewCatalogue(nil))
	if err := store.SetUser("alice", []string{"on", ">secret"}); err != nil {
		t.Fatal(err)
	}
	return store
}

func TestConsoleConnectsWithTheBrowsersAddress(t *testing.T) {
	accepted := make(chan [2]string, 1)
	_, address := open(t, Options{Accept: func(conn net.Conn) {
		accepted <- [2]string{conn.RemoteAddr().String(), conn.LocalAddr().String()}
		_, _ = io.WriteString(conn, "-DENIED protected mode\r\n") // without reading a command
		conn.Close()
	}})
	b := dial(t, address)
	if _, body := b.send(t, "POST", "/command", `{"Words":["CL.TOP"]}`, nil); body != `{"reply":null,"error":"DENIED protected mode"}`+"\n" {
		t.Fatalf("the answer is %s", body)
	}
	if got, want := <-accepted, [2]string{b.LocalAddr().String(), address}; got != want {
		t.Errorf("Accept got a connection between %v, want %v", got, want)
	}
}

func TestConsoleCommands(t *testing.T) {
	long := strings.Repeat("k", 768)
	for _, row := range []struct {
		name, host, privacy, request string
		replies                      []string
		heard, answer                string
	}{
		{"all types of replies", "localhost:1", "no", `{"DB":3,"Words":["CL.INSPECT","k"]}`,
			[]string{"+OK", "*4\r\n:-7\r\n$-1\r\n$2\r\n\r\n\r\n*1\r\n+x"},
			`["SELECT" "3"] ["CL.INSPECT" "k"]`, `{"reply":[-7,null,"\r\n",["x"]]}`},
		{"SELECT fails", "[::1]", "no", `{"DB":99,"Words":["DEL","k"]}`, []string{"-ERR no DB"},
			`["SELECT" "99"]`, `{"reply":null,"error":"ERR no DB"}`},
		{"by name with a password", "limiter.test", "no", `{"User":"alice","Password":"secret","Words":["DEL","k"]}`,
			[]string{"+OK", ":1"}, `["AUTH" "alice" "secret"] ["DEL" "k"]`, `{"reply":1}`},
		{"by name as a nopass user", "limiter.test", "no", `{"Password":"any","Words":["DEL","k"]}`, []string{"+OK"},
			`["AUTH" "default" "any"]`, `{"reply":null,"error":"` + errConsoleNeedsPassword.Error() + `, and this user has none","code":"NOAUTH"}`},
		{"a quoted key", "", "no", `{"Quoted":true,"Words":["DEL","\"a\\xff\""]}`, []string{":1"},
			`["DEL" "a\xff"]`, `{"reply":1}`},
		{"a cut key", "", "no", `{"Quoted":true,"Words":["CL.TOP"]}`, []string{"*3\r\n+" + long + "\r\n:5\r\n+" + long + "."},
			`["CL.TOP"]`, `{"reply":["` + long + `",5,"` + long + `."],"keys":[{"name":"` + long +
				`","score":5},{"name":"` + long + `","inexact":"cut"}]}`},
		{"a masked key", "", "hash", `{"Quoted":true,"Words":["CL.TOP"]}`, []string{"*1\r\n+ab"},
			`["CL.TOP"]`, `{"reply":["ab"],"keys":[{"name":"ab","inexact":"masked"}]}`},
		{"a customer's key", "", "no", `{"Quoted":true,"Words":["CL.TOP"]}`, []string{"*1\r\n+cl:{a }:api:day:w/day"}, `["CL.TOP"]`,
			`{"reply":["cl:{a }:api:day:w/day"],"keys":[{"name":"cl:{a }:api:day:w/day","customer":"\"a \"","limit":"api day","reason":"limit"}]}`},
		{"a masked key that looks like a customer's", "", "cut", `{"Quoted":true,"Words":["CL.TOP"]}`, []string{"*1\r\n+cl:{a}:p:l:w"},
			`["CL.TOP"]`, `{"reply":["cl:{a}:p:l:w"],"keys":[{"name":"cl:{a}:p:l:w","inexact":"masked"}]}`},
		{"a cut key that has the whole identity", "", "no", `{"Quoted":true,"Words":["CL.TOP"]}`, []string{"*1\r\n+cl:{a}:p:l:" + long},
			`["CL.TOP"]`, `{"reply":["cl:{a}:p:l:` + long + `"],"keys":[{"name":"cl:{a}:p:l:` + long[11:] + `","inexact":"cut","customer":"a"}]}`},
		{"a rule with a warning", "", "no", `{"Quoted":true,"Words":["CL.ASSIGN","a","limit","p","l","\"600M/1s\""]}`, nil, "",
			`{"reply":null,"error":` + strconv.Quote(notation.Warning("600M/1s")) + `}`},
		{"MOVED without Follow", "", "no", `{"Words":["DEL","k"]}`, []string{"-MOVED 1 127.0.0.1:1"},
			`["DEL" "k"]`, `{"reply":null,"error":"MOVED 1 127.0.0.1:1"}`},
	} {
		c, heard := unittest.Config(t, "top-keys-privacy "+row.privacy), make(chan string, 1)
		_, address := open(t, Options{
			Accept: answering(heard, row.replies...), ACL: users(t),
			Config: func() *config.Config { return c },
		})
		_, body := dial(t, address).send(t, "POST", "/command", row.request, http.Header{"Host": {row.host}})
		if body != row.answer+"\n" {
			t.Errorf("%s:\n got %swant %s", row.name, body, row.answer)
		} else if got := <-heard; got != row.heard {
			t.Errorf("%s: the server got %s, want %s", row.name, got, row.heard)
		}
	}
}

func TestConsoleRefusesWithoutConnecting(t *testing.T) {
	_, address := open(t, Options{Accept: func(conn net.Conn) {
		t.Error("the console has connected")
		conn.Close()
	}})
	for _, row := range []struct {
		request string
		header  http.Header
		want    string
	}{
		{`{"Words":`, nil, "unexpected EOF"},
		{`{}`, nil, "may not use this command"},
		{`{"Words":["FLUSHALL"]}`, nil, "may not use this command"},
		{`{"Words":["CL.POLICY","LOAD"]}`, nil, "may not use this command"},
		{`{"Words":["CL.TOP"]}`, http.Header{"Host": {"limiter.test"}}, errConsoleNeedsPassword.Error()},
		{`{"Words":["CL.TOP"]}`, http.Header{"Sec-Fetch-Site": {"cross-site"}}, "cross-origin"},
	} {
		if _, body := dial(t, address).send(t, "POST", "/command", row.request, row.header); !strings.Contains(body, row.want) {
			t.Errorf("%+v: %s", row, body)
		}
	}
}

// TestConsoleDelays calls the handler directly, since synctest's time stands still on a socket.
func TestConsoleDelays(t *testing.T) {
	for _, row := range []struct {
		replies []string
		want    string
		delay   time.Duration
	}{
		{[]string{"+OK", ":1"}, `{"reply":1}`, 0},
		{[]string{"-WRONGPASS"}, "WRONGPASS", time.Second},
		{[]string{"+OK"}, "timeout", 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			log, _ := unittest.Log(t)
			p := Open(Options{
				Log: log, Metrics: http.NotFoundHandler(), Stats: new(stats.Registry), UsedMemory: func() int64 { return 0 },
				ACL: users(t), Accept: answering(make(chan string, 1), row.replies...),
			})
			defer p.Close()
			request := httptest.NewRequest("POST", "/command", strings.NewReader(`{"User":"alice","Password":"x","Words":["DEL","k"]}`))
			response, began := httptest.NewRecorder(), time.Now()
			p.server.Handler.ServeHTTP(response, request)
			if took := time.Since(began); took != row.delay || !strings.Contains(response.Body.String(), row.want) {
				t.Errorf("%+v: after %v: %s", row, took, response.Body)
			}
		})
	}
}

// TestLostReplyIsMarked: the page must not take a broken connection for a refusal, since the command may have run.
func TestLostReplyIsMarked(t *testing.T) {
	for reply, want := range map[string]bool{"": true, "$5\r\nab": true, "-NOPERM no\r\n": false} {
		_, address := open(t, Options{Accept: func(conn net.Conn) {
			defer conn.Close()
			_, _ = conn.Read(make([]byte, 100)) // any failure shows in the answer
			_, _ = io.WriteString(conn, reply)
		}})
		_, body := dial(t, address).send(t, "POST", "/command", `{"Words":["DEL","k"]}`, nil)
		if strings.Contains(body, `"unanswered":true`) != want {
			t.Errorf("after the reply %q the answer is %s, want unanswered: %v", reply, body, want)
		}
	}
}
