package cellgate_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const callerRules = `
domain: site
descriptors:
  - {key: client, rate_limit: {unit: day, requests_per_unit: 1}, metadata: {cellserver: {burst: 1}}}
  - {key: key, rate_limit: {unit: day, requests_per_unit: 1}, metadata: {cellserver: {burst: 1}}}
check:
  descriptors:
    - when: {method: POST, host: shop.test, path: /login}
      entries: [{key: client, from: address}]
    - when: {headers: {X-Api-Key: "*"}}
      entries: [{key: key, header: X-Api-Key}]
`

// forgedHeaders claim that a request is another one, from another client.
var forgedHeaders = []string{
	"Host: shop.test", "X-Forwarded-For: 192.0.2.1", "X-Real-Ip: 192.0.2.1", "Forwarded: for=192.0.2.1",
	"X-Forwarded-Method: GET", "X-Forwarded-Host: other.test", "X-Forwarded-Uri: /",
	"X-Original-Method: GET", "X-Original-Url: http://other.test/",
}

func needLoopbackAddresses(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("loopback has only one address")
	}
}

// serveRelay serves a reverse proxy whose connections come from an address of loopback.
func serveRelay(t *testing.T, relay *httputil.ReverseProxy, from string) (address string) {
	transport := &http.Transport{DialContext: (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).DialContext}
	relay.Transport = transport
	server := httptest.NewServer(relay)
	t.Cleanup(server.Close)
	t.Cleanup(transport.CloseIdleConnections)
	return server.Listener.Addr().String()
}

// relayTo passes checks on to cellgate as they are, from another address, and shows the answers to see.
func relayTo(t *testing.T, gate, from string, see func(*http.Response)) (address string) {
	return serveRelay(t, &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Header = "http", gate, r.In.Header.Clone()
		},
		ModifyResponse: func(answer *http.Response) error { see(answer); return nil },
	}, from)
}

// wantOneLimitEach requires that each client can log in once, whatever it claims.
func (p *frontProxy) wantOneLimitEach(g *harness.Gate) {
	p.t.Helper()
	for _, address := range []string{"127.0.0.2", "127.0.0.3"} {
		client := p.from(address)
		client.passes(200, "POST /login", "Host: shop.test")
		client.refuses(429, "POST /login", "Host: shop.test")
		client.refuses(429, "POST /login", forgedHeaders...)
	}
	// The clients here are on loopback, which cellgate takes for a sign of a proxy.
	for _, reason := range []string{"missing_header", "untrusted_proxy"} {
		if n := g.Metric(`cellgate_misconfigured_requests_total{reason="` + reason); n > 0 {
			p.t.Errorf("%v checks with %s", n, reason)
		}
	}
}

// TestCellgateProxiesWithContainers runs each proxy with the trusted proxies of the Compose file. Ranges
// of loopback stand for the private ones, and checks arrive from one of them.
func TestCellgateProxiesWithContainers(t *testing.T) {
	testenv.SkipUnlessAll(t)
	needLoopbackAddresses(t)
	standIns := strings.NewReplacer("172.16.0.0/12", "127.172.0.0/16", "192.168.0.0/16", "127.192.0.0/16")
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		realredis.Tool(t, kind.program)
		text, err := os.ReadFile("../../deploy/compose-cellgate.yaml")
		trusted := regexp.MustCompile(`CELLGATE_TRUSTED_PROXIES: (.+)`).FindSubmatch(text)
		if trusted == nil {
			t.Fatalf("no trusted proxies: %v", err)
		}
		g := harness.StartCellgate(t, "--rules="+harness.WriteGateRules(t, callerRules), "--trusted-proxies="+standIns.Replace(string(trusted[1])))
		kind.start(t, relayTo(t, g.HTTP, "127.172.0.1", func(*http.Response) {}), kind.timeout, "60s").wantOneLimitEach(g)
	})
}

// TestCellgateBehindLoadBalancer puts a balancer before the proxy that, as most do, appends its peer to
// X-Forwarded-For and leaves the client's other headers alone.
func TestCellgateBehindLoadBalancer(t *testing.T) {
	testenv.SkipUnlessAll(t)
	needLoopbackAddresses(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		flags := []string{"--rules=" + harness.WriteGateRules(t, callerRules), "--trusted-proxies=127.0.0.1,127.0.0.9"}
		p, g := kind.startWithCellgate(t, flags, kind.behindBalancer...)
		target, err := url.Parse(p.url)
		if err != nil {
			t.Fatal(err)
		}
		balanced := *p
		balanced.url = "http://" + serveRelay(t, httputil.NewSingleHostReverseProxy(target), "127.0.0.9")
		balanced.wantOneLimitEach(g)

		// A client that goes round the balancer is not believed.
		p.from("127.0.0.2").refuses(429, "POST /login", forgedHeaders...)
	})
}

// TestCellgateSeesTheHeadersOfTheApplication: a header that a client names in Connection reaches either both
// cellgate and what comes after it, or neither.
func TestCellgateSeesTheHeadersOfTheApplication(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		p, _ := kind.startWithCellgate(t, []string{"--rules=" + harness.WriteGateRules(t, callerRules)})
		p.passes(200, "GET /", "X-Api-Key: a")
		for _, connection := range []string{"X-Api-Key", "x-api-key, Upgrade"} {
			reply := p.send("GET /", "X-Api-Key: a", "Connection: "+connection, "Upgrade: websocket")
			hidden := kind.program == "traefik" && reply.header.Get("Got-X-Api-Key") == "" // at its entry point
			if reply.status != 429 && !hidden {
				t.Errorf("Connection: %s got %d", connection, reply.status)
			}
		}
		reply := p.passes(200, "GET /", "Connection: keep-alive, upgrade", "Upgrade: websocket")
		if kind.program != "nginx" && reply.header.Get("Got-Upgrade") != "websocket" { // nginx needs a setting for that
			t.Error("the application is not asked to upgrade")
		}
	})
}

// TestCellgateWithIngressHeaders has nginx send the headers that ingress-nginx does, with the manual's setting.
func TestCellgateWithIngressHeaders(t *testing.T) {
	testenv.SkipUnlessAll(t)
	needLoopbackAddresses(t)
	t.Parallel()
	page, err := os.ReadFile("../../docs/how-to/proxies.md")
	setting := regexp.MustCompile(`--proxy-headers (\S*X-Original-URL\S*)`).FindSubmatch(page)
	if setting == nil {
		t.Fatalf("the manual has no setting: %v", err)
	}
	flags := []string{"--rules=" + harness.WriteGateRules(t, callerRules), "--proxy-headers=" + string(setting[1])}
	p, g := nginxProxy.startWithCellgate(t, flags,
		"X-Forwarded-Method $request_method", "X-Original-Method $request_method",
		"X-Forwarded-Uri $request_uri", "X-Original-URL $scheme://$http_host$request_uri",
		"X-Forwarded-Host $host", "X-Real-IP $remote_addr")
	p.wantOneLimitEach(g)
}
