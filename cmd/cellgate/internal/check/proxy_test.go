package check

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
)

func TestNamedHeaders(t *testing.T) {
	for flag, headers := range map[string][]string{
		"method=X-Original-Method,url=X-Original-URL,address=X-Real-IP": {
			"X-Original-Method", "POST", "X-Original-URL", "https://example.com:443?#/login?a", "X-Real-IP", "203.0.113.1",
		},
		"method=M,host=host,uri=U,address=forwarded": {
			"M", "POST", "U", "/login", "Forwarded", `for=10.0.0.1, for="203.0.113.1:4711";proto=https`,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, gate.Config{}, "--proxy-headers", flag)
			// The client claims to be exempt, and to ask for something else.
			headers = slices.Concat(headers, get("10.0.0.1", "/"), []string{"X-User", "ada"})
			f.want(t, 200, "/check", headers...)
			f.want(t, 429, "/check", headers...)
			if f.log.Len() > 0 {
				t.Errorf("%s: the log has %q", flag, f.log)
			}
		})
	}
}

func TestMisconfigurationsAreReported(t *testing.T) {
	for _, c := range []struct {
		flag, target string
		headers      []string
		statuses     [3]int
		reason, log  string
	}{
		{
			"--shadow=false", "/check", []string{"X-Original-URL", "http://example.com/login", "X-Real-IP", "203.0.113.1"},
			[3]int{200, 200, 429}, "missing_header", `header="X-Forwarded-Method, X-Forwarded-Host, X-Forwarded-Uri, X-Forwarded-For"`,
		},
		{
			"--proxy-headers=method=X-Forwarded-Method,host=X-Forwarded-Host,address=X-Forwarded-For", "/check", login("203.0.113.1"),
			[3]int{200, 200, 429}, "missing_header", `header="one for the path"`,
		},
		{"--trusted-proxies=none", "/check", get("10.0.0.1", "/"), [3]int{200, 200, 429}, "untrusted_proxy", "peer=192.0.2.1"},
		{"--shadow=false", "/check", get("unknown", "/"), [3]int{200, 200, 429}, "client_is_proxy", "client=192.0.2.1"},
		{"--shadow=false", "/check", get("203.0.113.1, 127.0.0.1", "/"), [3]int{200, 200, 429}, "client_is_proxy", "client=127.0.0.1"},
		// A load balancer that is exempt.
		{"--trusted-proxies=192.0.2.1,10.0.0.0/8", "/check", get("10.0.0.1", "/"), [3]int{200, 200, 200}, "client_is_proxy", "client=10.0.0.1"},
		{"--shadow=false", "/check/Site", nil, [3]int{404, 404, 404}, "unknown_domain", "domain=Site"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, gate.Config{}, c.flag)
			for _, status := range c.statuses {
				f.want(t, status, c.target, c.headers...)
			}
			if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.HasSuffix(log, "reason="+c.reason+" "+c.log+"\n") {
				t.Errorf("%s: the log has %q", c.reason, log)
			}
			if got := f.gate.Scrape("cellgate_misconfigured_requests_total"); !slices.Equal(got, []string{`{reason="` + c.reason + `"} 3`}) {
				t.Errorf("%s: got %q", c.reason, got)
			}
		})
	}
}

func TestHeadersThatNoRuleNeedsMayBeMissing(t *testing.T) {
	f := newFixture(t, gate.Config{}, "--trusted-proxies=none")
	f.gate.Load(t, "domain: site\ncheck: {descriptors: [{entries: [{key: user, header: X-User}]}]}")
	f.want(t, 200, "/check", "X-User", "ada")
	f.want(t, 200, "/check", "X-User", "ada", "X-Forwarded-For", "203.0.113.1")
	if f.log.Len() > 0 {
		t.Errorf("the log has %q", f.log)
	}
}
