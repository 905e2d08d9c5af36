package cellgate_test

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const exampleRules = "../../deploy/cellgate/rules.yaml"

var quotaHeaders = []string{
	"X-RateLimit-Limit", "X-RateLimit-Remaining", "X-RateLimit-Reset", "RateLimit", "RateLimit-Policy",
}

// A proxyKind says how to run a proxy with its files from deploy/cellgate.
type proxyKind struct {
	program   string
	files     []string
	arguments string // DIR stands for the directory with the files
	timeout   string // towards cellgate, as the files spell it
	grpc      bool

	// behindBalancer are the edits that the files' comments ask for behind a load balancer at 127.0.0.9.
	behindBalancer []string

	// application is the port of an application, if it is not to be serveApplication.
	application string

	// quotaWhenAllowed says that the application's responses get the quota headers too.
	quotaWhenAllowed bool

	// ownHeaders are those of the application's response that the proxy keeps for itself.
	ownHeaders []string
}

var (
	nginxProxy = proxyKind{
		program: "nginx", files: nginxFiles("nginx.conf"), timeout: "100ms", quotaWhenAllowed: true,
		arguments:      "-p DIR -e stderr -c DIR/nginx.conf",
		behindBalancer: []string{"# set_real_ip_from 192.0.2.0/24", "set_real_ip_from 127.0.0.9", "# real_ip_header", "real_ip_header"},
	}
	caddyProxy = proxyKind{
		program: "caddy", files: []string{"Caddyfile"}, timeout: "100ms", quotaWhenAllowed: true,
		arguments:      "run --config DIR/Caddyfile",
		behindBalancer: []string{"# trusted_proxies 192.0.2.0/24", "trusted_proxies 127.0.0.9"},
	}
	traefikProxy = proxyKind{
		program: "traefik", files: []string{"traefik.yaml", "traefik-routes.yaml"}, timeout: "100ms",
		arguments:      "--configFile DIR/traefik.yaml",
		behindBalancer: []string{"trustedIPs: []", "trustedIPs: [127.0.0.9]"},
	}
)

// Tests add directives after these lines of the examples for nginx.
const (
	nginxHTTPLine  = "include cellgate-http.conf;"
	nginxFrontLine = "include cellgate-front.conf;"
	nginxSiteLine  = "include cellgate-site.conf;"
)

// nginxFiles returns an example for nginx, and the files that it includes.
func nginxFiles(example string) []string {
	return []string{example, "cellgate-http.conf", "cellgate-front.conf", "cellgate-site.conf"}
}

func forEachCheckProxy(t *testing.T, test func(*testing.T, proxyKind)) {
	t.Parallel()
	for _, kind := range []proxyKind{nginxProxy, caddyProxy, traefikProxy} {
		t.Run(kind.program, func(t *testing.T) {
			t.Parallel()
			test(t, kind)
		})
	}
}

// A frontProxy is a running proxy with an application behind it.
type frontProxy struct {
	proxyKind
	t       testing.TB
	process *harness.Gate
	dir     string // with the proxy's files
	url     string
	client  *http.Client
	served  *atomic.Int64 // requests that reached the application

	// secure, if set, makes the connections of dial use TLS.
	secure func(net.Conn) net.Conn
}

// startWithCellgate starts cellgate and the proxy. Timeouts are long, so that a busy machine does
// not make the proxy fail open.
func (k proxyKind) startWithCellgate(t testing.TB, flags []string, edits ...string) (*frontProxy, *harness.Gate) {
	t.Helper()
	realredis.Tool(t, k.program)
	g := harness.StartCellgate(t, append([]string{harness.LongStoreTimeout, "--headers=quota"}, flags...)...)
	address := g.HTTP
	if k.grpc {
		address = g.GRPC
	}
	return k.start(t, address, append(edits, k.timeout, "60s")...), g
}

// examplePort matches a port in the proxies' files, but no part of a longer number.
var examplePort = regexp.MustCompile(`\b(8000|8001|3000|8080|8081)\b`)

// start runs the proxy's files with free ports, after edits: pairs of old and new text.
func (k proxyKind) start(t testing.TB, gateAddress string, edits ...string) *frontProxy {
	t.Helper()
	program, dir := realredis.Tool(t, k.program), t.TempDir()
	port := testenv.FreePort(t)
	p := &frontProxy{proxyKind: k, t: t, dir: dir, url: "http://" + testenv.Address(port), client: harness.GateHTTP, served: new(atomic.Int64)}
	application := httptest.NewServer(http.HandlerFunc(p.serveApplication))
	t.Cleanup(application.Close)
	_, applicationPort, _ := net.SplitHostPort(application.Listener.Addr().String())
	_, gatePort, _ := net.SplitHostPort(gateAddress)

	ports := map[string]string{
		"8000": fmt.Sprint(port), "8001": fmt.Sprint(testenv.FreePort(t)),
		"3000": cmp.Or(k.application, applicationPort), "8080": gatePort, "8081": gatePort,
	}
	local := strings.NewReplacer(
		"deploy/cellgate", dir, "/tmp/nginx/proxy", filepath.Dir(testenv.SocketPath(t)),
		// No worker outlives a killed nginx. Its default group, nobody, may not exist.
		"daemon off;", "daemon off; master_process off; user daemon;",
	)
	all := ""
	for _, name := range k.files {
		text, err := os.ReadFile(filepath.Join("../../deploy/cellgate", name))
		if err != nil {
			t.Fatal(err)
		}
		edited := strings.NewReplacer(edits...).Replace(string(text))
		edited = examplePort.ReplaceAllStringFunc(edited, func(port string) string { return ports[port] })
		harness.WriteText(t, filepath.Join(dir, filepath.Base(name)), local.Replace(edited))
		all += string(text)
	}
	for i := 0; i < len(edits); i += 2 {
		if !strings.Contains(all, edits[i]) {
			t.Fatalf("%v have no %q", k.files, edits[i])
		}
	}

	arguments := strings.Fields(k.arguments)
	for i := range arguments {
		arguments[i] = strings.Replace(arguments[i], "DIR", dir, 1)
	}
	process := harness.LaunchGate(t, program, []string{"HOME=" + dir}, arguments...)
	p.process = process

	// Caddy and Traefik have a second port for checks, which may open after the first.
	for _, name := range []string{"8000", "8001"} {
		harness.WaitFor(t, "the proxy listens or has ended", func() bool {
			if !strings.Contains(all, name) {
				return true
			}
			conn, err := net.Dial("tcp", "127.0.0.1:"+ports[name])
			if err == nil {
				conn.Close()
			}
			return err == nil || process.HasEnded()
		})
	}
	if process.HasEnded() {
		t.Fatalf("%s does not start", k.program)
	}
	return p
}

// serveApplication echoes the request. The query may ask for a status, a cost, or a broken connection.
func (p *frontProxy) serveApplication(w http.ResponseWriter, r *http.Request) {
	p.served.Add(1)
	if r.URL.Query().Has("abort") {
		panic(http.ErrAbortHandler)
	}
	body, _ := io.ReadAll(r.Body) // a short read shows in the echo
	if cost := cmp.Or(r.URL.Query().Get("cost"), "70"); cost != "none" {
		w.Header().Set("X-Cost", cost)
	}
	for _, name := range []string{"X-Api-Key", "Upgrade"} {
		w.Header()["Got-"+name] = r.Header[name]
	}
	if status, err := strconv.Atoi(r.URL.Query().Get("status")); err == nil {
		w.WriteHeader(status)
	}
	fmt.Fprintf(w, "application: %s %s %s", r.Method, r.RequestURI, body)
}

// from returns the proxy as a client at another loopback address sees it.
func (p *frontProxy) from(address string) *frontProxy {
	other := *p
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	other.client = &http.Client{
		Timeout:   harness.Patience,
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext},
	}
	return &other
}

type proxyReply struct {
	status int
	header http.Header
	body   string
}

// send sends a request, such as "GET /" or "POST / body", with headers given as "Name: value".
// It repeats the request while Traefik, which listens before it has its routes, does not find one.
func (p *frontProxy) send(line string, headers ...string) (reply proxyReply) {
	p.t.Helper()
	words := append(strings.SplitN(line, " ", 3), "")
	harness.WaitFor(p.t, "the proxy has its routes", func() bool {
		request, err := http.NewRequest(words[0], p.url+words[1], strings.NewReader(words[2]))
		if err != nil {
			p.t.Fatal(err)
		}
		for _, header := range headers {
			name, value, _ := strings.Cut(header, ": ")
			request.Header.Add(name, value)
		}
		request.Host = request.Header.Get("Host")
		response, err := p.client.Do(request)
		if err != nil {
			p.t.Fatal(err)
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil {
			p.t.Fatal(err)
		}
		reply = proxyReply{response.StatusCode, response.Header, string(body)}
		return reply.body != "404 page not found\n"
	})
	return reply
}

// passes requires that a request reaches the application unchanged, and that its answer comes back.
func (p *frontProxy) passes(status int, line string, headers ...string) proxyReply {
	p.t.Helper()
	reply := p.send(line, headers...)
	if reply.status != status || strings.TrimSpace(reply.body) != "application: "+line {
		p.t.Fatalf("%.80s %q: got %d %.200q, want %d from the application", line, headers, reply.status, reply.body, status)
	}
	if wait := reply.header.Values("Retry-After"); wait != nil {
		p.t.Errorf("%.80s: Retry-After %q", line, wait)
	}
	return reply
}

// refuses requires that a request gets a status without reaching the application.
func (p *frontProxy) refuses(status int, line string, headers ...string) proxyReply {
	p.t.Helper()
	before := p.served.Load()
	reply := p.send(line, headers...)
	if reply.status != status || p.served.Load() != before {
		p.t.Fatalf("%s %q: got %d %q, want a refusal with %d", line, headers, reply.status, reply.body, status)
	}
	return reply
}

// wantQuota requires each quota header exactly once, and on a 429 Retry-After too.
func (p *frontProxy) wantQuota(reply proxyReply, remaining int) {
	p.t.Helper()
	if reply.status == http.StatusTooManyRequests {
		wait := reply.header.Values("Retry-After")
		if seconds, err := strconv.Atoi(strings.Join(wait, ",")); err != nil || seconds < 1 {
			p.t.Errorf("Retry-After is %q", wait)
		}
	} else if !p.quotaWhenAllowed {
		return
	}
	for _, name := range quotaHeaders {
		if values := reply.header.Values(name); len(values) != 1 || values[0] == "" {
			p.t.Errorf("%s is %q with status %d", name, values, reply.status)
		}
	}
	if got := reply.header.Get("X-RateLimit-Remaining"); got != fmt.Sprint(remaining) {
		p.t.Errorf("%q remain, want %d", got, remaining)
	}
}

func (p *frontProxy) wantNoQuota(reply proxyReply) {
	p.t.Helper()
	for _, name := range quotaHeaders {
		if values := reply.header.Values(name); values != nil {
			p.t.Errorf("%s is %q", name, values)
		}
	}
}

// slowExampleRules returns the flag for the example with three requests a day in place of three a
// minute, so that no quota comes back during a test.
func slowExampleRules(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(exampleRules)
	if err != nil {
		t.Fatal(err)
	}
	return "--rules=" + harness.WriteGateRules(t, strings.Replace(string(text), "rule: 3/1m", "rule: 3/1d", 1))
}

// storeThatIsDown returns the flag for a store on a port where nothing listens.
func storeThatIsDown(t *testing.T) string {
	return "--store=redis://" + testenv.Address(testenv.FreePort(t))
}

// TestCellgateExample follows the comments in the example rules.
func TestCellgateExample(t *testing.T) {
	t.Parallel()
	g := harness.StartCellgate(t, "--rules", exampleRules)
	user := `{"domain": "api", "descriptors": [{"entries": [{"key": "user", "value": "bob"}]}]}`
	for _, c := range []struct {
		method, path, body string
		allowed            int
	}{{"GET", "/check", "", 3}, {"POST", "/json", user, 2}} {
		// A few more may pass if the machine stalls or the hour ends.
		for passed := 0; ; passed++ {
			status, reply := harness.AskGate(c.method, "http://"+g.HTTP+c.path, c.body)
			if status == http.StatusTooManyRequests && passed >= c.allowed {
				break
			}
			if status != http.StatusOK || passed >= 2*c.allowed {
				t.Fatalf("%s after %d requests: %d %s", c.path, passed, status, reply)
			}
		}
	}
}

func TestCellgateProxyLimits(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, testProxyLimits)
}

// testProxyLimits: the client sees the application's own answers, then 429, whatever it claims.
// Once cellgate is gone, requests pass.
func testProxyLimits(t *testing.T, kind proxyKind) {
	p, g := kind.startWithCellgate(t, []string{slowExampleRules(t)})
	p.wantQuota(p.passes(200, "POST /a?b=c a body"), 2)
	p.wantQuota(p.passes(403, "GET /?status=403"), 1)
	p.wantQuota(p.passes(503, "GET /?status=503"), 0)
	p.wantQuota(p.refuses(429, "GET /"), 0)
	p.refuses(429, "POST / a body")
	p.refuses(429, "GET /?deny=418")
	p.refuses(429, "GET /", "X-Forwarded-For: 192.0.2.1", "X-Real-Ip: 192.0.2.1", "Forwarded: for=192.0.2.1")
	if !kind.grpc { // Envoy refuses upgrades unless told otherwise
		p.refuses(429, "GET /", "Connection: Upgrade", "Upgrade: websocket")
	}
	p.refuses(429, "POST / a body", "Expect: 100-continue")

	if runtime.GOOS == "linux" { // elsewhere loopback has one address
		other := p.from("127.0.0.2")
		other.wantQuota(other.passes(200, "GET /"), 2)
		other.passes(200, "GET /export", "X-Api-Key: a")
		for _, path := range []string{"/export", "/export?a=b", "/%65xport", "//export", "/a/../export", "/EXPORT", "/export/"} {
			other.wantQuota(other.refuses(429, "GET "+path, "X-Api-Key: a"), 0)
		}
		other.passes(200, "GET /export", "X-Api-Key: b") // the refusals cost nothing

		// Without a key, each address has one export.
		for _, address := range []string{"127.0.0.3", "127.0.0.4"} {
			p.from(address).passes(200, "GET /export")
			p.from(address).refuses(429, "GET /export")
			p.from(address).refuses(429, "GET /export", "X-Api-Key: ")
		}
	}

	g.Kill()
	p.wantNoQuota(p.passes(200, "POST /a?b=c "+strings.Repeat("x", 100_000)))
	p.passes(403, "GET /?status=403")
}

func TestCellgateProxyFailsClosed(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		p, _ := kind.startWithCellgate(t, []string{slowExampleRules(t), storeThatIsDown(t)})
		p.refuses(503, "GET /export", "X-Api-Key: a")
		p.passes(200, "GET /")
	})
}

func TestCellgateProxyOutlastsStall(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, testProxyOutlastsStall)
}

// testProxyOutlastsStall runs with the files' own timeouts, against a port that never answers.
func testProxyOutlastsStall(t *testing.T, kind proxyKind) {
	stalled := testenv.ServeOnLoopback(t, func(conn net.Conn) {
		defer conn.Close()
		_, _ = io.Copy(io.Discard, conn) // until the proxy gives up
	})
	p := kind.start(t, stalled.String())
	p.wantNoQuota(p.passes(200, "POST / a body"))
}

// TestCellgateProxyQuestions looks at what each proxy sends to /check.
func TestCellgateProxyQuestions(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		questions := make(chan *http.Request, 100)
		check := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			questions <- r.Clone(t.Context())
			if r.Header.Get("X-Refuse") != "" {
				w.Header().Set("X-Cellgate-Status", "429")
				http.Error(w, "a body", http.StatusForbidden)
			}
		}))
		t.Cleanup(check.Close)
		p := kind.start(t, check.Listener.Addr().String(), kind.timeout, "60s")

		forged := []string{
			"Host: example.test", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Method: GET",
			"X-Forwarded-Uri: /forged", "X-Forwarded-Host: forged.test", "X-Cellgate-Cost: 0",
		}
		hopByHop := "Connection: X-Forwarded-For, X-Forwarded-Method, X-Forwarded-Uri, X-Forwarded-Host"
		for _, headers := range [][]string{forged, append(forged, hopByHop)} {
			p.wantNoQuota(p.passes(200, "PUT /a?deny=418 a body", headers...))
			r := <-questions
			if r.URL.Path != "/check" || strings.Contains(r.URL.RawQuery, "418") || r.ContentLength != 0 {
				t.Errorf("asked for %s with a body of %d bytes", r.URL, r.ContentLength)
			}
			if cost := r.Header.Values("X-Cellgate-Cost"); cost != nil {
				t.Errorf("the client's cost %q reaches cellgate", cost)
			}
			for name, want := range map[string]string{
				"For": "127.0.0.1", "Method": "PUT", "Uri": "/a?deny=418", "Host": "example.test",
			} {
				got := strings.Join(r.Header.Values("X-Forwarded-"+name), "|")
				if got != want {
					t.Errorf("X-Forwarded-%s is %q, want %q", name, got, want)
				}
			}
		}

		// A failure of the application is not taken for one of cellgate.
		before := p.served.Load()
		if reply := p.send("POST /?abort a body"); reply.status != 502 || p.served.Load() != before+1 {
			t.Errorf("status %d after %d tries", reply.status, p.served.Load()-before)
		}
		<-questions

		// Connections are used again, also after a refusal.
		const refusals = 10
		connections := map[string]bool{}
		for range refusals {
			p.send("GET /", "X-Refuse: yes")
			connections[(<-questions).RemoteAddr] = true
		}
		if len(connections) == refusals || len(questions) > 0 {
			t.Errorf("%d connections and %d extra questions", len(connections), len(questions))
		}
	})
}

// TestCellgateNginxLocations adds locations of the kinds that real sites have.
func TestCellgateNginxLocations(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p, _ := nginxProxy.startWithCellgate(t, []string{slowExampleRules(t)}, nginxSiteLine, nginxSiteLine+`
		location /files { try_files /missing /fallback; }
		location /private { deny all; }`)
	reply := p.send("GET /files")
	if !strings.HasPrefix(reply.body, "application: GET /fallback") {
		t.Errorf("got %d %q", reply.status, reply.body)
	}
	p.wantQuota(reply, 2) // charged once, despite the internal redirect
	p.refuses(403, "GET /private")
	p.refuses(404, "GET /_cellgate")
}

// TestCellgateNginxKeepsARefusal: no error page of the site leads a refused request to the application.
// The front block can have a page of its own.
func TestCellgateNginxKeepsARefusal(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	rules := "--rules=" + harness.WriteGateRules(t, `
domain: api
descriptors: [{key: client, rate_limit: {unit: day, requests_per_unit: 0}}]
check: {descriptors: [{entries: [{key: client, from: address}]}]}
`)
	for _, kind := range []proxyKind{nginxProxy, nginxBudget} {
		p, _ := kind.startWithCellgate(t, []string{rules},
			nginxHTTPLine, nginxHTTPLine+"recursive_error_pages on; error_page 403 429 = /;",
			nginxSiteLine, nginxSiteLine+"location /front { error_page 403 404 = /; recursive_error_pages off; }")
		p.refuses(429, "GET /front", demoKey)

		p, _ = kind.startWithCellgate(t, []string{rules}, nginxFrontLine, nginxFrontLine+`
			recursive_error_pages on;
			error_page 429 /sorry;
			location = /sorry { auth_request off; proxy_pass $gate_site; }`)
		if reply := p.send("GET /", demoKey); reply.status != 429 || !strings.Contains(reply.body, "GET /sorry") {
			t.Errorf("%s: the page for 429 is %d %q", kind.files[0], reply.status, reply.body)
		}
	}
}
