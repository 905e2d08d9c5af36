package cellgate_test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The tests of sites run the same site twice, once with cellgate and once without. Both must give the
// same answers, while cellgate is up and while it is down, and the first must count every request.

// siteRules allow one request for each value of X-Try.
const siteRules = `
domain: site
descriptors: [{key: try, rate_limit: {unit: year, requests_per_unit: 1}}]
check: {descriptors: [{entries: [{key: try, header: X-Try}]}]}
`

const (
	stranger = "127.0.0.2"
	office   = "127.0.0.3"
	balancer = "127.0.0.9"
)

func basicLogin(user, password string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// A visit is a request to a site. Its line and headers are sent as they are.
type visit struct {
	from, line string
	headers    []string
	body       string
}

func get(from, target string, headers ...string) visit {
	return visit{from: from, line: "GET " + target + " HTTP/1.1", headers: append(headers, "Host: shop.test:8443")}
}

// usualVisits are made to every site. /admin/ is where sites have their special rules.
var usualVisits = []visit{
	get(stranger, "/"),
	get(stranger, "/admin/"),
	get(office, "/admin/"),
	get("127.0.0.1", "/admin/"),
	get(stranger, "/admin/", basicLogin("ada", "right")),
	get(stranger, "/admin/", basicLogin("ada", "guess")),
	get(stranger, "/admin/", "X-Cellgate-Client: "+office, "X-Real-Ip: "+office, "X-Forwarded-For: "+office),
	get(stranger, "/admin/", "X-Cellgate-Client: "+office, "X-Cellgate-Client: "+office, "Connection: X-Cellgate-Client"),
	get(stranger, "/admin/", "X-Ticket: valid", "Accept-Encoding: gzip", "With_Underscore: a"),
	get(stranger, "/admin/?status=403", "X-Ticket: valid"),
	get(stranger, "/admin/?status=404"),
	get(stranger, "/admin/?status=502"),
	get(stranger, "/admin/?status=302"),
	get(stranger, "/admin"),
	get(stranger, "/a/..//%61dmin/%2F;b?c=%20&d"),
	{from: stranger, line: "HEAD /admin/ HTTP/1.1", headers: []string{"Host: shop.test"}},
	{from: stranger, line: "POST /admin/ HTTP/1.1", headers: []string{"Host: shop.test"}, body: strings.Repeat("x", 3000)},
}

// serveSiteApplication shows all that it got. Its path /auth is a service that authenticates.
func serveSiteApplication(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/auth" {
		if r.Header.Get("X-Ticket") != "valid" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		return
	}
	body, _ := io.ReadAll(r.Body) // a short read shows in the answer
	for name, value := range map[string]string{
		"Content-Type": "text/html", "Set-Cookie": "a=b; Path=/p; Domain=a.test", "X-Frame-Options": "ALLOWALL", "X-Cost": "0",
	} {
		w.Header().Set(name, value)
	}
	if r.URL.Query().Has("large") {
		w.Header().Set("X-Large", strings.Repeat("x", 40_000))
	}
	status := http.StatusOK
	fmt.Sscan(r.URL.Query().Get("status"), &status)
	if status == http.StatusFound {
		w.Header().Set("Location", "/p/elsewhere")
	}
	w.WriteHeader(status)
	fmt.Fprintf(w, "application: %s %s, %d bytes <!--# echo var=\"nginx_version\" -->\n", r.Method, r.RequestURI, len(body))
	for _, name := range []string{"X-Try", "X-Cellgate-Client", "X-Forwarded-Host", "X-Forwarded-Port"} {
		r.Header.Del(name) // these differ by design
	}
	r.Header.Write(w)
}

// withApplication returns the kind with another application behind it.
func (k proxyKind) withApplication(t testing.TB, handler http.HandlerFunc) proxyKind {
	application := httptest.NewServer(handler)
	t.Cleanup(application.Close)
	_, k.application, _ = net.SplitHostPort(application.Listener.Addr().String())
	return k
}

// dial connects to the proxy from an address of loopback.
func (p *frontProxy) dial(from string) net.Conn {
	p.t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	conn, err := dialer.Dial("tcp", strings.TrimPrefix(p.url, "http://"))
	if err != nil {
		p.t.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(harness.Patience))
	if p.secure != nil {
		return p.secure(conn)
	}
	return conn
}

// hopHeaders describe a connection or a moment, and not the site's answer.
var hopHeaders = []string{"Connection", "Content-Length", "Date", "Expires"}

// answer makes a visit, and returns the response as text, without what cellgate may add.
func (p *frontProxy) answer(v visit, try string) string {
	p.t.Helper()
	conn := p.dial(v.from)
	defer conn.Close()
	headers := slices.Concat(v.headers, []string{"X-Try: " + try, demoKey})
	if v.body != "" {
		headers = append(headers, fmt.Sprint("Content-Length: ", len(v.body)))
	}
	go fmt.Fprintf(conn, "%s\r\n%s\r\n\r\n%s", v.line, strings.Join(headers, "\r\n"), v.body) // the answer may come first
	method, _, _ := strings.Cut(v.line, " ")
	response, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
	if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
		p.t.Fatalf("%s: %v", v.line, err)
	} else if err != nil {
		return "closed"
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		p.t.Fatalf("%s: %v", v.line, err)
	}
	for _, name := range slices.Concat(hopHeaders, quotaHeaders, p.ownHeaders) {
		response.Header.Del(name)
	}
	if location, err := url.Parse(response.Header.Get("Location")); err == nil && location.String() != "" {
		// Without cellgate, nginx names the port that it listens on, where a client keeps the one that it asked for.
		base := &url.URL{Scheme: "http", Host: "shop.test"}
		if p.secure != nil {
			base.Scheme = "https"
		}
		_, port, _ := net.SplitHostPort(strings.TrimPrefix(p.url, "http://"))
		response.Header.Set("Location", strings.Replace(base.ResolveReference(location).String(), ":"+port+"/", "/", 1))
	}
	var text strings.Builder
	fmt.Fprintln(&text, response.StatusCode)
	response.Header.Write(&text)
	return text.String() + "\n" + string(body)
}

// A sitePair is one site, with and without cellgate.
type sitePair struct {
	gated, plain *frontProxy
	gate         *harness.Gate
}

// startPair starts a site with edits. The one without cellgate has ungate too, which take precedence.
func (k proxyKind) startPair(t *testing.T, edits, ungate []string) sitePair {
	t.Helper()
	k = k.withApplication(t, serveSiteApplication)
	gated, g := k.startWithCellgate(t, []string{"--rules=" + harness.WriteGateRules(t, siteRules)}, edits...)
	return sitePair{gated, k.start(t, testenv.Address(testenv.FreePort(t)), slices.Concat(ungate, edits)...), g}
}

// wantAlike compares the answers to the visits. Some answer must contain the text effect, which proves
// that the site's directives are in force.
func (s sitePair) wantAlike(effect string, visits []visit) {
	t := s.gated.t
	t.Helper()
	seen := ""
	for _, state := range []string{"up", "down"} {
		for i, v := range visits {
			try := fmt.Sprint(state, i)
			got, want := s.gated.answer(v, try), s.plain.answer(v, try)
			if got != want {
				t.Fatalf("cellgate is %s, and %s sends %s %.300q. It gets\n%.900s\nand without cellgate\n%.900s", state, v.from, v.line, v.headers, got, want)
			}
			seen += want
			if state == "up" {
				if again := s.gated.answer(v, try); !strings.HasPrefix(again, "429\n") || !strings.Contains(again, "Retry-After") {
					t.Fatalf("over the limit, %s %.300q gets\n%.900s", v.line, v.headers, again)
				}
			}
		}
		s.gate.Kill()
	}
	if !strings.Contains(seen, effect) {
		t.Errorf("no answer contains %q", effect)
	}
}

// A siteCase is a site's directives, and a text that they cause in some answer.
type siteCase struct{ directives, effect string }

func forEachSite(t *testing.T, cases map[string]siteCase, test func(*testing.T, siteCase)) {
	testenv.SkipUnlessAll(t)
	needLoopbackAddresses(t)
	t.Parallel()
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		t.Run(name, func(t *testing.T) { test(t, cases[name]) })
	}
}

// rightPassword is the bcrypt hash of "right", at the lowest cost.
const rightPassword = "$2b$04$CVbfRm4iGh9VyLKHoeGtBentW8iKpe75svbYqXzdAT3EHz9y.IOgC"

func TestCellgateCaddyKeepsTheSite(t *testing.T) {
	const login = "basicauth /admin/* {\nada " + rightPassword + "\n}\n"
	const application = "reverse_proxy 127.0.0.1:3000\n"
	const errorPages = "handle_errors {\nrespond \"sorry for {err.status_code}\" {err.status_code}\n}\n"
	forEachSite(t, map[string]siteCase{
		"password after the application": {application + login, "401\n"},
		"password and error pages":       {application + login + "|" + errorPages, "sorry for 401"},
		"error pages":                    {application + "error /admin/* 503\n|" + errorPages, "sorry for 503"},
		"addresses":                      {application + "@far not remote_ip " + office + "\nrespond @far 403\n", "403\n"},
		"forward_auth":                   {application + "forward_auth /admin/* 127.0.0.1:3000 {\nuri /auth\n}\n", "401\n"},
		"handle and route":               {"route {\n" + application + "}\nhandle /admin/* {\nrespond closed 403\n}\n", "closed"},
		"redir, rewrite and header":      {application + "redir /admin /admin/\nrewrite /admin/* /b\nheader X-Own a\n", "GET /b"},
	}, func(t *testing.T, c siteCase) {
		inside, outside, _ := strings.Cut(c.directives, "|")
		shipped := regexp.MustCompile(`(?s)\troute \{.*\n\t\}\n`).FindString(harness.ReadText(t, "../../deploy/cellgate/Caddyfile"))
		caddyProxy.startPair(t,
			[]string{shipped, strings.Replace(shipped, application, inside, 1) + outside},
			[]string{shipped, inside + outside},
		).wantAlike(c.effect, usualVisits)
	})
}

func TestCellgateTraefikKeepsTheSite(t *testing.T) {
	// Neither router names an entry point or cellgate, and one would take the checks if it could.
	const routers = `  routers:
    admin: {rule: "PathPrefix(` + "`/admin`" + `)", middlewares: [own], service: application}
    greedy: {rule: "PathPrefix(` + "`/check`" + `)", priority: 1000000, entryPoints: [web, check], service: application}
`
	forEachSite(t, map[string]siteCase{
		"password":    {`basicAuth: {users: ["ada:` + rightPassword + `"]}`, "401\n"},
		"addresses":   {`ipAllowList: {sourceRange: [` + office + `]}`, "403\n"},
		"forwardAuth": {`forwardAuth: {address: "http://127.0.0.1:3000/auth"}`, "401\n"},
		"redirect":    {`redirectRegex: {regex: ".*", replacement: "https://a.test/"}`, "https://a.test/"},
		"error pages": {`errors: {status: ["400-599"], service: application, query: /sorry}`, "/sorry"},
	}, func(t *testing.T, c siteCase) {
		pair := traefikProxy.startPair(t,
			[]string{"\n  routers:\n", "\n" + routers, "\n  middlewares:\n", "\n  middlewares:\n    own: {" + c.directives + "}\n"},
			[]string{"middlewares: [own-headers@file, cellgate@file]", ""})
		pair.gated.send("GET /", "X-Try: first") // waits for the routes
		pair.plain.send("GET /")
		pair.wantAlike(c.effect, usualVisits)
	})
}

// TestCellgateProxyChecksLargeHeaders: headers that are too large for cellgate do not pass for its outage.
func TestCellgateProxyChecksLargeHeaders(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		p, _ := kind.startWithCellgate(t, []string{"--rules=" + harness.WriteGateRules(t, siteRules)})
		p.passes(200, "GET /", "X-Try: a")
		for _, size := range []int{30_000, 66_000, 70_000, 1<<20 + 3800, 3 << 20} {
			p.answer(get("127.0.0.1", "/", "X-Large: "+strings.Repeat("x", size)), "a")
			if p.served.Load() != 1 {
				t.Fatalf("a request with a header of %d bytes passes the limit", size)
			}
		}
	})
}

// TestCellgateProxyRefusesWhileDown follows each file's comment, and the manual's health check for nginx.
func TestCellgateProxyRefusesWhileDown(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		health := regexp.MustCompile("location = /health [^`]*").FindString(harness.DocSection(t, "how-to/proxies.md", "When cellgate is down"))
		c := map[string]struct {
			status int
			edits  []string
		}{
			"nginx":   {500, []string{"error_page 502 503 504", "error_page 503", nginxFrontLine, nginxFrontLine + health}},
			"caddy":   {502, []string{"handle_errors {\n\t\trespond 204\n\t}", ""}},
			"traefik": {500, []string{"http://127.0.0.1:8001", "http://127.0.0.1:8080"}},
		}[kind.program]
		p := kind.start(t, testenv.Address(testenv.FreePort(t)), c.edits...)
		p.refuses(c.status, "GET /")
		if kind.program == "nginx" {
			p.passes(200, "GET /health")
		}
	})
}

// TestCellgateCaddyAfterAuthentication: only somebody with ada's password can spend her limit.
func TestCellgateCaddyAfterAuthentication(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p, _ := caddyProxy.startWithCellgate(t, []string{"--rules=" + harness.WriteGateRules(t, siteRules)},
		"import cellgate", "basicauth {\nada "+rightPassword+"\n}\nrequest_header X-Try {http.auth.user.id}\nimport cellgate")
	p.refuses(401, "GET /", basicLogin("ada", "guess"), "X-Try: ada")
	p.passes(200, "GET /", basicLogin("ada", "right"), "X-Try: a")
	p.refuses(429, "GET /", basicLogin("ada", "right"), "X-Try: b")
}
