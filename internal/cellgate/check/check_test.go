package check

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/internal/cellgate/gate"
	"github.com/cellserver/cellserver/internal/cellgate/gatetest"
)

const site = `
domain: site
descriptors:
  - {key: ip, rate_limit: {name: 'per "client"', unit: minute, requests_per_unit: 2}}
  - {key: login, rate_limit: {unit: hour, requests_per_unit: 1}, metadata: {cellserver: {on_failure: closed}}}
check:
  exempt: 10.0.0.0/8
  descriptors:
    - entries: [{key: ip, from: address}]
    - when: {host: example.com, path: /login, method: POST}
      entries: [{key: login, header: X-User}]
`

type fixture struct {
	*Handler
	log *strings.Builder
}

func newFixture(t *testing.T, config gate.Config) fixture {
	log := new(strings.Builder)
	return fixture{&Handler{
		Gate:           gatetest.New(t, config, site).Gate,
		TrustedProxies: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")},
		Log:            slog.New(slog.NewTextHandler(log, nil)),
	}, log}
}

// want sends a check from 192.0.2.1, with headers as pairs of name and value.
func (f fixture) want(t *testing.T, status int, target string, headers ...string) http.Header {
	t.Helper()
	r, w := httptest.NewRequest("GET", target, nil), httptest.NewRecorder()
	r.SetPathValue("domain", strings.TrimPrefix(r.URL.Path[len("/check"):], "/"))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	if f.ServeHTTP(w, r); w.Code != status {
		t.Fatalf("%s %q: got %d %s, want %d", target, headers, w.Code, w.Body, status)
	}
	return w.Header()
}

func login(client string) []string {
	return []string{
		"X-Forwarded-For", client, "X-User", "ada",
		"X-Forwarded-Method", "post", "X-Forwarded-Host", "Example.COM.:443", "X-Forwarded-Uri", "/a/..//%6Cogin?x=/",
	}
}

func TestCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, gate.Config{})
		h := f.want(t, 200, "/check", login("203.0.113.1")...)
		if h.Get("RateLimit") != `"per \"client\"";r=1;t=60, "login";r=0;t=3600` || h.Get("X-RateLimit-Limit") != "1" {
			t.Errorf("got %v", h)
		}
		h = f.want(t, 403, "/check/site?deny=403&other=1", login("203.0.113.1")...)
		if h.Get(statusField) != "429" || len(h.Get("Retry-After")) != 4 {
			t.Errorf("got %v", h)
		}
		f.want(t, 200, "/check", "X-Forwarded-For", "203.0.113.1")
		f.want(t, 429, "/check", "X-Forwarded-For", "10.0.0.1, 203.0.113.1")
		if h = f.want(t, 200, "/check", login("10.0.0.1")...); len(h) > 0 || f.log.Len() > 0 {
			t.Errorf("an exempt client got %v; the log has %q", h, f.log)
		}

		f.want(t, 400, "/check?deny=200")
		f.want(t, 404, "/check/other")
		f.Gate.SetRules(nil)
		f.want(t, 503, "/check")
	})
}

func TestProxyThatIsNotTrusted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, gate.Config{})
		f.TrustedProxies = nil
		for _, status := range []int{200, 200, 429} {
			f.want(t, status, "/check", "X-Forwarded-For", "10.0.0.1")
		}
		if strings.Count(f.log.String(), "--trusted-proxies") != 1 {
			t.Errorf("the log has %q", f.log)
		}
	})
}

func TestFailedStoreIsNo429(t *testing.T) {
	h := newFixture(t, gatetest.StoreDown(t)).want(t, 503, "/check?deny=403", login("203.0.113.1")...)
	if h.Get(statusField) != "503" || h.Get("Retry-After") != "" {
		t.Errorf("got %v", h)
	}
}

func TestCleanPath(t *testing.T) {
	for uri, want := range map[string]string{
		"": "/", "/": "/", "*": "/*", "//a//b/": "/a/b/", "/../a/./b#c": "/a/b", "/a%2Fb%3F?c": "/a/b?",
		"/%6Cogin/%zz%4": "/login/%zz%4", "/a/%2e%2e/b": "/b", "http://example.com/a?b": "/a", "/go/http://x": "/go/http:/x",
	} {
		if got := cleanPath(uri); got != want {
			t.Errorf("%q: got %q, want %q", uri, got, want)
		}
	}
}
