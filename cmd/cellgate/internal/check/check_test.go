package check

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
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
	gate gatetest.Gate
	log  *strings.Builder
}

func newFixture(t *testing.T, config gate.Config, flags ...string) fixture {
	s, err := settings.Load(append([]string{"--rules=unread", "--trusted-proxies=192.0.2.1"}, flags...), nil)
	if err != nil {
		t.Fatal(err)
	}
	log := new(strings.Builder)
	config.Log = slog.New(slog.NewTextHandler(log, nil))
	g := gatetest.New(t, config, site)
	return fixture{&Handler{Gate: g.Gate, TrustedProxies: s.TrustedProxies, Headers: s.ProxyHeaders}, g, log}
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

func get(client, uri string) []string {
	return []string{"X-Forwarded-For", client, "X-Forwarded-Method", "GET", "X-Forwarded-Host", "h", "X-Forwarded-Uri", uri}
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
		f.want(t, 200, "/check", get("203.0.113.1", "/")...)
		f.want(t, 429, "/check", get("10.0.0.1, 203.0.113.1", "/")...)
		if h = f.want(t, 200, "/check", login("10.0.0.1")...); len(h) > 0 || f.log.Len() > 0 {
			t.Errorf("an exempt client got %v; the log has %q", h, f.log)
		}

		f.want(t, 400, "/check?deny=200")
		f.want(t, 404, "/check/other")
		f.Gate.SetRules(nil)
		f.want(t, 503, "/check")
	})
}

func TestFailedStoreIsNo429(t *testing.T) {
	h := newFixture(t, gatetest.StoreDown(t)).want(t, 503, "/check?deny=403", login("203.0.113.1")...)
	if h.Get(statusField) != "503" || h.Get("Retry-After") != "" {
		t.Errorf("got %v", h)
	}
}

func TestLongestPath(t *testing.T) {
	f, path := newFixture(t, gate.Config{}), "/"+strings.Repeat("a", maxPathBytes-1)
	f.want(t, 200, "/check", get("203.0.113.1", path+"?query")...)
	f.want(t, 414, "/check", get("203.0.113.1", path+"a")...)
}

// A spelling must not bring the benefits of a rule that the application may not read in it.
func TestSpellingsLiftNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, gate.Config{})
		f.gate.Load(t, `
domain: site
descriptors:
  - {key: ip, rate_limit: {name: basic, unit: hour, requests_per_unit: 1}}
  - {key: health, rate_limit: {unlimited: true, replaces: [{name: basic}]}}
  - {key: path, value: /bulk/*, rate_limit: {name: bulk, unit: hour, requests_per_unit: 9, replaces: [{name: basic}]}}
  - {key: path, value: /model, quota_mode: true, rate_limit: {unit: hour, requests_per_unit: 1}}
  - {key: path, value: /model/*, quota_mode: true, rate_limit: {unit: hour, requests_per_unit: 1}}
  - {key: staff, rate_limit: {unlimited: true, replaces: [{name: bulk}]}}
check:
  descriptors:
    - entries: [{key: ip, from: address}]
    - {when: {path: /health}, entries: [{key: health, value: health}]}
    - entries: [{key: path, from: path}]
    - entries: [{key: staff, header: X-Staff}]
`)
		f.want(t, 200, "/check", get("203.0.113.1", "/")...)
		for _, uri := range []string{"/health", "/bulk/a", "/bulk/A%2Fb/"} {
			f.want(t, 200, "/check", get("203.0.113.1", uri)...)
		}
		for _, uri := range []string{"/HEALTH", "/a/..%2Fhealth", "/BULK/a", "/a/..%2Fbulk/a", "/bulk/../a"} {
			f.want(t, 429, "/check", get("203.0.113.1", uri)...)
		}
		f.want(t, 200, "/check", get("203.0.113.2", "/model/a")...)
		f.want(t, 429, "/check", get("203.0.113.3", "/model/A")...)

		// A rule that is replaced stays so in every spelling.
		h := f.want(t, 200, "/check", append(get("203.0.113.4", "/BULK/b"), "X-Staff", "1")...)
		if strings.Contains(h.Get("RateLimit"), "bulk") {
			t.Errorf("got %v", h)
		}
	})
}

func TestSpellingsShowTheirRuleOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, gate.Config{})
		f.gate.Load(t, `
domain: site
descriptors: [{key: path, rate_limit: {unit: hour, requests_per_unit: 2}}]
check: {descriptors: [{entries: [{key: path, from: path}]}]}`)
		f.want(t, 200, "/check", get("203.0.113.1", "/login")...)
		if h := f.want(t, 200, "/check", get("203.0.113.1", "/Login/")...); h.Get("RateLimit") != `"path";r=0;t=3600` {
			t.Errorf("got %v", h)
		}
		f.want(t, 429, "/check", get("203.0.113.1", "/login;a=1")...)
		if got := f.gate.Scrape("ratelimit_service_rate_limit_total_hits"); len(got) != 1 || !strings.HasSuffix(got[0], " 3") {
			t.Errorf("got %q", got)
		}
	})
}
