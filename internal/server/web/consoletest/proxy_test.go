package consoletest

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A consoleProxy is nginx with deploy/nginx-console.conf.
type consoleProxy struct {
	t      *testing.T
	url    string // of the console
	client *http.Client
}

// startConsoleProxy runs the shipped file after edits, which are pairs of old and new text.
func startConsoleProxy(t *testing.T, s *testServer, edits ...string) consoleProxy {
	t.Helper()
	program, dir, port := realredis.Tool(t, "nginx"), t.TempDir(), testenv.FreePort(t)
	certificate := writeCertificate(t, filepath.Join(dir, "console"), x509.ExtKeyUsageServerAuth)
	shipped, err := os.ReadFile(root + "deploy/nginx-console.conf")
	if err != nil {
		t.Fatal(err)
	}
	// No worker outlives a killed nginx. Its default group, nobody, may not exist.
	edits = append(edits, "8443", fmt.Sprint(port), "9121", fmt.Sprint(s.config.MetricsPort),
		"daemon off;", "daemon off; master_process off; user daemon;")
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(strings.NewReplacer(edits...).Replace(string(shipped))), 0o600); err != nil {
		t.Fatal(err)
	}
	nginx := testenv.Command(program, "-p", dir, "-e", "stderr", "-c", "nginx.conf")
	nginx.Stderr = t.Output()
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = nginx.Process.Kill() // fails only if it has ended
		_ = nginx.Wait()         // the error says that it was killed
	})
	eventually(t, "nginx listens", func() bool {
		conn, err := net.Dial("tcp", testenv.Address(port))
		return err == nil && conn.Close() == nil
	})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(certificate))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return consoleProxy{t, "https://" + testenv.Address(port) + "/limits/", &http.Client{Transport: transport}}
}

// expect sends a visitor's request, which claims to come from elsewhere if isForged. It is a POST if it
// has a body.
func (p consoleProxy) expect(path, body string, isForged bool, want string) {
	p.t.Helper()
	r, err := http.NewRequest("GET", p.url+path, strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	if r.Host = "support.example.test"; body != "" {
		r.Method = "POST"
	}
	if isForged {
		r.Header = http.Header{"X-Forwarded-For": {"192.0.2.7"}, "X-Real-Ip": {"192.0.2.7"}, "Forwarded": {"for=192.0.2.7"}}
	}
	response, err := p.client.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if got := response.Status + " " + string(text); err != nil || !strings.Contains(got, want) {
		p.t.Errorf("%s %s: %.300s %v, want %s", path, body, got, err, want)
	}
}

// TestConsoleBehindAPlainProxy: a proxy_pass that adds no header gives visitors no rights of a local
// client.
func TestConsoleBehindAPlainProxy(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withConsolePolicies(t))
	c := dial(t, s)
	c.expect("ACL SETUSER support on >right ~* +@all", "OK")
	proxy := startConsoleProxy(t, s, "/proxy/;", "/;", "proxy_set_header Host $http_host;", "")
	const exempt = `"Words":["CL.ASSIGN","x","EXEMPT"]}`
	proxy.expect("command", `{`+exempt, false, "a password is needed, as the console was opened through a proxy")
	proxy.expect("command", `{"User":"support","Password":"right",`+exempt, false, "DENIED")
	c.expect("CONFIG SET protected-mode no", "OK")
	proxy.expect("command", `{"Password":"made up",`+exempt, false, "this user has none")
	c.expect("DBSIZE", "0")
	proxy.expect("command", `{"User":"support","Password":"right",`+exempt, false, `{"reply":"OK"}`)
}

// TestConsoleBehindTheShippedProxy: a visitor gets only the empty page until they sign in, and then all
// of it.
func TestConsoleBehindTheShippedProxy(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withConsolePolicies(t))
	c := dial(t, s)
	c.expect("ACL SETUSER support on >r%i&g+h:té ~* +cl.usage +cl.assign +cl.policy|list", "OK")
	c.expect("CONFIG SET requirepass other", "OK")
	proxy := startConsoleProxy(t, s)
	for _, path := range []string{"metrics", "history", "cluster", "readyz", "healthz", "/metrics", "x/../metrics", "%6detrics"} {
		proxy.expect(path, "", false, "403 Forbidden a password is needed")
	}
	for _, path := range []string{"../metrics", "..%2fmetrics", "%252e%252e/metrics"} {
		proxy.expect(path, "", false, "404 Not Found")
	}
	proxy.expect("command", `{"Words":["CL.TOP"]}`, true, "a password is needed")

	p := openBrowser(t, "status of 403")
	p.Call("Security.setIgnoreCertificateErrors", map[string]any{"ignore": true})
	p.load(strings.TrimSuffix(proxy.url, "/") + "#customer=acme")
	p.shows("state", "Not signed in")
	p.shows("gate", "A password is needed")
	p.typeCredentials("support", "r%i&g+h:té")
	p.confirm()
	p.shows("state", "Ready: master")
	p.await(`document.querySelector("#plot-keys text")?.checkVisibility()`)
	p.press("summary", "Block")
	p.confirm()
	expectStatus(t, c, 2, "acme", "api", "1")
	p.list("BLOCKED", "It needs the permission +cl.scan.")
	c.expect("ACL SETUSER support +cl.scan", "OK")
	p.list("BLOCKED", "1 customer.")
	if _, records := p.download(); len(records) != 2 || records[1][0] != "acme" {
		t.Errorf("the file has %q", records)
	}
	p.Eval(`document.getElementById("account").click()`)
	p.shows("state", "Not signed in")
	p.await(`!document.getElementById("shards").checkVisibility()`)
}
