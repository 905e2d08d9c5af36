package cellgate_test

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A spelledRoute is a handler of both applications, with the usual request for it.
type spelledRoute struct {
	name, method     string
	mux, express     string // its path for each router
	usual            string // the path of a request
	when, valueOfKey string // how the rules name it: as a condition, and as the value of an entry
}

var spelledRoutes = []spelledRoute{
	{"login", "POST", "/login", "/login", "/login", "{method: POST, path: /login}", "/login"},
	{"search", "GET", "/api/search/{q}", "/api/search/:q", "/api/search/shoes", "{method: GET, path: /api/*}", "/api/*"},
	{"edit", "PUT", "/items/{id}/edit", "/items/:id/edit", "/items/7/edit", "{method: PUT, path: /items/*/edit}", "/items/*/edit"},
	{"report", "GET", "/Reports/{$}", "/Reports/", "/Reports/", "{method: GET, path: /Reports/}", "/Reports/"},
	{"files", "GET", "/my%20files/{name...}", "/my%20files/*name", "/my%20files/a/b", "{method: GET, path: /my%20files/*}", "/my files/*"},
	{"health", "GET", "/health", "/health", "/health", "", ""},
	{"static", "GET", "/static/", "/static/{*name}", "/static/a.js", "", ""},
}

// spelledRules have, for each limited handler, a rule NAME that a condition selects, and a rule
// NAME-value that is matched by method and path. The handler "other", which takes all that no route
// does, has a rule with unless.
func spelledRules() string {
	const limit = "rate_limit: {name: %s, unit: year, requests_per_unit: 1000000}"
	descriptors := fmt.Sprintf("  - {key: other, "+limit+"}\n", "other")
	check := `
    - {unless: {method: GET, path: [/health, /static/*]}, entries: [{key: other, from: address}]}
    - entries: [{key: method, from: method}, {key: path, from: path}]
`
	byMethod := map[string]string{}
	for _, r := range spelledRoutes {
		if r.when != "" {
			descriptors += fmt.Sprintf("  - {key: %s, "+limit+"}\n", r.name, r.name)
			check += fmt.Sprintf("    - {when: %s, entries: [{key: %s, from: address}]}\n", r.when, r.name)
			byMethod[r.method] += fmt.Sprintf("{key: path, value: %s, "+limit+"}, ", r.valueOfKey, r.name+"-value")
		}
	}
	for method, rules := range byMethod {
		descriptors += fmt.Sprintf("  - {key: method, value: %s, descriptors: [%s]}\n", method, rules)
	}
	return "domain: site\ndescriptors:\n" + descriptors + "check:\n  descriptors:" + check
}

func startServeMux(t *testing.T) (address string) {
	mux := http.NewServeMux()
	handle := func(pattern, name string) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Handler", name) })
	}
	handle("/", "other")
	for _, r := range spelledRoutes {
		handle(r.method+" "+r.mux, r.name)
	}
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func startExpress(t *testing.T) (address string) {
	node := realredis.Tool(t, "node")
	installed, err := harness.InstalledClients()
	if err != nil {
		realredis.Missing(t, err)
	}
	harness.NeedInstalled(t, filepath.Join(installed, "node"), "package-lock.json")
	arguments := []string{"../clients/node/routes.cjs"}
	for _, r := range spelledRoutes {
		arguments = append(arguments, r.method+" "+r.express+" "+r.name)
	}
	app := harness.LaunchGate(t, node, []string{"NODE_PATH=" + filepath.Join(installed, "node/node_modules")}, append(arguments, "ALL  other")...)
	app.Logs("listening")
	return app.HTTP
}

// respell returns the request line of a route after a few random changes.
func respell(random *rand.Rand, route spelledRoute) string {
	pick := func(texts ...string) string { return texts[random.IntN(len(texts))] }
	method, path, prefix := route.method, route.usual, ""
	for range 1 + random.IntN(3) {
		at := 1 + random.IntN(len(path)-1)
		slash := strings.LastIndexByte(path[:at+1], '/')
		slash = max(slash, 0)
		separator := pick("/", "%2F", "%2f", `\`, "%5C")
		up := strings.Repeat(separator+pick("..", "..", "%2e%2E", ".%2e", "..;"), 1+random.IntN(4))
		elsewhere := strings.ReplaceAll(pick("", "/x", "/health", "/static/a", "/login"), "/", separator)
		switch random.IntN(14) {
		case 0:
			path = path[:at] + strings.ToUpper(path[at:])
		case 1:
			path = strings.ToLower(path)
		case 2:
			path = fmt.Sprintf("%s%%%02"+pick("x", "X")+"%s", path[:at], path[at], path[at+1:])
		case 3:
			path = pick(path+"/", "/"+strings.Trim(path, "/")+pick("", "//"))
		case 4:
			path = path[:slash] + pick("/", "/.", "/x/..", "/;a", ";a=1", "/x%2Fy/..") + path[slash:]
		case 5:
			path += pick(";a=1", "#", "#/../x", "?", "?/../health", "%3F", "%23", "%00", "%", "%20", "\xff")
		case 6, 7:
			path += up + elsewhere
		case 8: // within a segment, which may be a route's parameter
			path = path[:at] + pick(up+elsewhere, "#", ";", "%3F") + path[at:]
		case 9:
			path = pick("/static", "/health", "/x") + up + strings.ReplaceAll(path, "/", separator)
		case 10:
			path = "/" + strings.ReplaceAll(path[1:], "/", separator) + pick("", "#")
		case 11:
			method = pick("HEAD", "HEAD", "GET", "OPTIONS", strings.ToLower(method))
		case 12:
			prefix = pick("http://", "HTTP://a@", "a:http://") + "shop.test" + pick("", "", ":1", "/", "?", "#", ";")
		case 13: // what URL parsers take for a host
			path = pick("//", `/\`) + pick("a@b", "b") + path + pick("", "#")
		}
		if len(path) < 2 {
			path = route.usual
		}
	}
	return method + " " + prefix + path
}

// sendRaw sends a request line as it is, which Go's client would not, and returns the response's header.
func (p *frontProxy) sendRaw(line string) http.Header {
	p.t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(p.url, "http://"))
	if err != nil {
		p.t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(harness.Patience))
	fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", line)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		p.t.Fatalf("%q: %v", line, err)
	}
	return response.Header
}

// TestCellgateCountsEverySpelling: whatever reaches a limited handler of a real router was counted by that
// handler's rules.
func TestCellgateCountsEverySpelling(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		for router, start := range map[string]func(*testing.T) string{"ServeMux": startServeMux, "Express": startExpress} {
			t.Run(router, func(t *testing.T) {
				_, kind.application, _ = net.SplitHostPort(start(t))
				testSpellings(t, kind)
			})
		}
	})
}

func testSpellings(t *testing.T, kind proxyKind) {
	realredis.Tool(t, kind.program)
	g := harness.StartCellgate(t, "--rules="+harness.WriteGateRules(t, spelledRules()))

	// Not every proxy shows the client what cellgate has charged, so its answers are read on their way.
	charged := make(chan string, 100)
	tap := relayTo(t, g.HTTP, "127.0.0.1", func(answer *http.Response) { charged <- answer.Header.Get("RateLimit") })
	p := kind.start(t, tap, kind.timeout, "60s")
	p.send("GET /health")
	<-charged
	send := func(line string) (handler, rules string) {
		handler = p.sendRaw(line).Get("X-Handler")
		for len(charged) > 0 {
			rules += <-charged
		}
		return handler, rules
	}

	for _, r := range spelledRoutes {
		if handler, rules := send(r.method + " " + r.usual); handler != r.name || (rules == "") != (r.when == "") {
			t.Fatalf("%s reached %q, and was charged to %q", r.usual, handler, rules)
		}
	}
	const seed = 1
	random, reached := rand.New(rand.NewPCG(seed, 0)), map[string]int{}
	for range testenv.Size(700, 5000) {
		line := respell(random, spelledRoutes[random.IntN(len(spelledRoutes))])
		handler, rules := send(line)
		reached[handler]++
		want := []string{handler, handler + "-value"}
		switch handler {
		case "", "health", "static":
			continue
		case "other":
			want = want[:1]
		}
		if slices.ContainsFunc(want, func(rule string) bool { return !strings.Contains(rules, `"`+rule+`"`) }) {
			t.Errorf("seed %d: %q reached %s, and was charged to %q", seed, line, handler, rules)
		}
	}
	t.Logf("requests by handler: %v", reached)
	for _, r := range spelledRoutes {
		if reached[r.name] == 0 {
			t.Errorf("no spelling reached %s", r.name)
		}
	}
}
