package check

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/textproto"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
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
	return fixture{&Handler{Gate: g.Gate, TrustedProxies: s.TrustedProxies, ProxiesListed: s.ProxiesListed, Headers: s.ProxyHeaders}, g, log}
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
		if h.Get("RateLimit") != `"per \"client\"";r=1;t=60;a=1;w=60, "login";r=0;t=3600;a=0;w=3600` || h.Get("X-RateLimit-Limit") != "1" {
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
		if h := f.want(t, 200, "/check", get("203.0.113.1", "/Login/")...); h.Get("RateLimit") != `"path";r=0;t=3600;a=0;w=3600` {
			t.Errorf("got %v", h)
		}
		f.want(t, 429, "/check", get("203.0.113.1", "/login;a=1")...)
		if got := f.gate.Scrape("ratelimit_service_rate_limit_total_hits"); len(got) != 1 || !strings.HasSuffix(got[0], " 3") {
			t.Errorf("got %q", got)
		}
	})
}

const headerRules = `
domain: site
descriptors:
  - {key: ip, rate_limit: {name: basic, rule: 2/1h}}
  - {key: key, rate_limit: {rule: 1/1h}}
  - {key: key, value: none, rate_limit: {rule: 1/1h}}
  - {key: paid, rate_limit: {rule: 9/1h, replaces: [{name: basic}]}}
  - {key: staff, rate_limit: {unlimited: true}}
  - {key: plan, descriptors: [{key: key, metadata: {cellserver: {policy: api, plan_from: plan}}}]}
check:
  descriptors:
    - {when: {path: /key}, entries: [{key: key, header: X-Api-Key}]}
    - {when: {path: /hashed}, entries: [{key: key, header: X-Api-Key, hash: true}]}
    - {when: {path: /default}, entries: [{key: key, header: X-Api-Key, default: none}]}
    - {when: {path: /optional, headers: {X-Api-Key: "*"}}, entries: [{key: key, header: X-Api-Key}]}
    - {when: {path: /paid}, entries: [{key: ip, from: address}]}
    - {when: {path: /paid}, entries: [{key: paid, header: X-Paid}]}
    - {when: {path: /real}, entries: [{key: ip, header: X-Real-IP}]}
    - {when: {path: /host}, entries: [{key: ip, from: address, ipv6_bits: 128}]}
    - {when: {path: /plan}, entries: [{key: plan, header: X-Plan}, {key: key, header: X-Api-Key}]}
    - entries: [{key: staff, header: X-Staff}]
`

func TestWhatAHeaderCountsAs(t *testing.T) {
	const hash = "ungWv48Bz-pBQUDeXa4iI7AD" // of abc
	set := gatetest.New(t, gate.Config{}, headerRules).Rules()
	for _, c := range []struct{ path, header, value, want string }{
		{"/key", "X-Api-Key", "abc", "site.key {site:key=" + hash + "}:1/1h"},
		{"/hashed", "X-Api-Key", "abc", "site.key {site:key=" + hash + "}:1/1h"},
		{"/key", "X-Api-Key", "", "site.key {site:key=2001:db8::/64}:1/1h"},
		{"/default", "X-Other", "", "site.key_none {site:key=none}:1/1h"},
		{"/optional", "X-Other", "", ""},
		{"/real", "X-Real-Ip", "2001:db8:1::7", "site.ip {site:ip=2001:db8:1::/64}:2/1h"},
		{"/host", "X-Other", "", "site.ip {site:ip=2001:db8::1}:2/1h"},
		{"/plan", "X-Api-Key", "abc", hash + " on "},
		{"/plan", "X-Plan", "pro", "2001:db8::/64 on pro"},
	} {
		sent := rules.HTTPRequest{URI: c.path, Address: netip.MustParseAddr("2001:db8::1"), Header: textproto.MIMEHeader{c.header: {c.value}}}
		req, got := Request(set.Domain("site"), &sent, nil), ""
		if len(req.Descriptors) > 0 {
			statuses, err := req.Plan(set, gate.Options{})
			if err != nil || len(statuses) != 1 {
				t.Fatalf("%v: got %+v, %v", c, statuses, err)
			}
			if s := statuses[0]; s.Call != nil {
				got = s.Call.ID + " on " + s.Call.Policy.Plan
			} else {
				got = s.Rule.Path + " " + s.Uses[0].Key
			}
		}
		if got != c.want {
			t.Errorf("%s with %s: %s: got %q, want %q", c.path, c.header, c.value, got, c.want)
		}
	}
}

func TestMissingHeaderCountsByAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, gate.Config{})
		f.gate.Load(t, headerRules)
		f.want(t, 200, "/check", get("203.0.113.1", "/key")...)
		f.want(t, 200, "/check", get("203.0.113.2", "/key")...)
		f.want(t, 429, "/check", get("203.0.113.1", "/key")...)

		// The rule for a header that is missing replaces no other.
		for _, status := range []int{200, 200, 429} {
			f.want(t, status, "/check", get("203.0.113.1", "/paid")...)
		}
		f.want(t, 200, "/check", append(get("203.0.113.1", "/paid"), "X-Paid", "ada")...)
	})
}

func TestAddressIsNeededOnlyInPlaceOfAHeader(t *testing.T) {
	f := newFixture(t, gate.Config{})
	f.gate.Load(t, `
domain: site
descriptors: [{key: user, rate_limit: {rule: 9/1h}}]
check: {descriptors: [{entries: [{key: user, header: X-User}]}]}`)
	if f.want(t, 200, "/check", "X-User", "ada"); f.log.Len() > 0 {
		t.Errorf("with the header, the log has %q", f.log)
	}
	if f.want(t, 200, "/check"); !strings.Contains(f.log.String(), "X-Forwarded-For") {
		t.Errorf("without the header or an address, the log has %q", f.log)
	}
}
