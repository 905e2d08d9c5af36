package consoletest

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// signInHeader is how the page sends its user and password with a GET.
const signInHeader = "Cellserver-Sign-In"

// askWebAs sends a request to the metrics port with the given Host header, and returns the body.
// headers alternate further names and values.
func askWebAs(t testing.TB, s *testServer, host, method, path, body string, headers ...string) string {
	t.Helper()
	url := fmt.Sprintf("http://127.0.0.1:%d%s", s.config.MetricsPort, path)
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Host = host
	for ; len(headers) > 0; headers = headers[2:] {
		r.Header.Set(headers[0], headers[1])
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// TestConsoleByHostName: under a host name, only a password that was verified gives access to keys.
func TestConsoleByHostName(t *testing.T) {
	t.Parallel()
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	c.expect("ACL SETUSER open on nopass ~* +@all", "OK")
	c.expect("ACL SETUSER admin on >right ~* +@all", "OK")
	c.expect("ACL SETUSER former on >right nopass ~* +@all", "OK")
	check := func(host, user, password string, admitted bool) {
		t.Helper()
		c.run("CL.THROTTLE private 0 1 3600")
		c.run("CL.THROTTLE private 0 1 3600")
		for _, words := range []string{`"CL.TOP"`, `"CL.INSPECT","private","0","1","1"`, `"DEL","private"`} {
			body := fmt.Sprintf(`{"User":%q,"Password":%q,"Words":[%s]}`, user, password, words)
			got := askWebAs(t, s, host, "POST", "/command", body)
			refused := strings.HasPrefix(got, `{"reply":null,"error":"a password is needed`)
			if admitted && strings.Contains(got, `"error"`) || !admitted && !refused {
				t.Errorf("%s at %s: %s", body, host, got)
			}
		}
		if deleted := c.run("EXISTS private") == "0"; deleted != admitted {
			t.Errorf("%q with %q at %s: deleted is %v", user, password, host, deleted)
		}
	}
	for _, host := range []string{"other.example", "other.example:80", "localhost.example", "127.0.0.1.example"} {
		check(host, "", "", false)
		check(host, "", "made up", false)
		check(host, "default", "made up", false)
		check(host, "open", "made up", false)
		check(host, "former", "right", false)
		check(host, "admin", "", false)
		check(host, "admin", "right", true)
	}
	for _, host := range []string{"localhost", "localhost:80", "127.0.0.1:80", "[::1]:80"} {
		check(host, "", "", true)
		check(host, "open", "made up", true)
	}
	c.expect("CONFIG SET requirepass secret", "OK")
	check("other.example", "open", "made up", false)
	check("other.example", "", "secret", true)
}

// TestOpenRoutesShowNoKeys: scrapers and probes use host names and no password, so what they can
// reach must not name a key.
func TestOpenRoutesShowNoKeys(t *testing.T) {
	t.Parallel()
	s := startServer(t, func(c *Config) {
		withMetrics(t)(c)
		c.ClusterEnabled = true
	})
	c := dial(t, s)
	c.expect("CLUSTER ADDSLOTSRANGE 0 16383", "OK")
	eventually(t, "the key is refused", func() bool {
		return strings.HasPrefix(c.run("CL.THROTTLE user:8831 0 1 3600"), "[1 ")
	})
	for path, want := range map[string]string{
		"/": "<title>", "/metrics": "cellserver_keys", "/cluster": "myself", "/healthz": "ok", "/readyz": "ready",
		"/command": "not found",
	} {
		got := askWebAs(t, s, "other.example", "GET", path, `{"Words":["CL.TOP"]}`)
		if !strings.Contains(got, want) || strings.Contains(got, "user:8831") {
			t.Errorf("%s: %s", path, got)
		}
	}
}

// TestRoutesOfAServerWithAPassword: only the page's files and what scrapers and probes need are open.
func TestRoutesOfAServerWithAPassword(t *testing.T) {
	t.Parallel()
	for _, lock := range []string{"CONFIG SET requirepass other", "ACL SETUSER default off"} {
		s := startCluster(t, 1, 0, withPlanPolicies(t))[0]
		addSupportUser(t, s)
		dial(t, s).expect(lock, "OK")
		expect := func(method, path, body, credentials, want string) {
			t.Helper()
			if got := askWebAs(t, s, "localhost", method, path, body, signInHeader, credentials); !fits(want, got) {
				t.Errorf("after %s, %s with %q answers %.200s, want %s", lock, path, credentials, got, want)
			}
		}
		for path, want := range map[string]string{"/": "*<title>*", "/metrics": "*cellserver_keys*", "/healthz": "ok", "/readyz": "ready"} {
			expect("GET", path, "", "", want)
		}
		for path, want := range map[string]string{"/history": "[*]", "/problems": "[*]", "/cluster": "*myself*"} {
			expect("GET", path, "", "", "this server needs a password")
			expect("GET", path, "", "User=support", "this server needs a password")
			expect("GET", path, "", "User=support&Password=secret", want)
		}
		expect("GET", "/history", "", "User=support&Password=wrong", "WRONGPASS *")
		const request = `{"Words":["CL.TOP"],"ID":"a","IDs":["a"],"Name":"a","Limit":"1/1m","By":"DENIED","Commands":[["CL.RESET"]]}`
		for _, path := range []string{"/command", "/masters", "/scan", "/rows", "/preview", "/change", "/customer", "/key", "/standing", "/ranking"} {
			expect("POST", path, request, "", `{"reply":null,"error":*NOAUTH*`)
		}
	}
}

// TestConsoleShowsOnlyTheSignIn: at first, after signing out, and when the password stops working.
func TestConsoleShowsOnlyTheSignIn(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withPlanPolicies(t))
	addSupportUser(t, s)
	c := dial(t, s)
	c.expect("CONFIG SET requirepass other", "OK")
	p := openSignIn(t, s)
	for _, leave := range []func(){
		func() {},
		func() { p.Eval(`document.getElementById("account").click()`) },
		func() {
			p.press("summary", "Block")
			c.expect("ACL SETUSER support resetpass >new", "OK")
		},
	} {
		leave()
		p.await(`document.activeElement.id === "user"`)
		p.lacks("Ready", "version", "Traffic", "Memory", "Shards", "crash", "Find", "limited", "acme", "are old")
		p.fitsWidths()
		c.expect("ACL SETUSER support >secret", "OK")
		p.enter("user", "support")
		p.enter("password", "secret")
		p.confirm()
		p.shows("state", "Ready")
		p.find("acme")
		p.await(`document.getElementById("customer-name")?.checkVisibility() && document.querySelector("#plot-keys text")`)
	}
}
