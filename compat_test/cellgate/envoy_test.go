//go:build envoy

// These tests need the path of an Envoy binary:
//
//	CELLSERVER_ENVOY=/path/to/envoy go test -tags envoy -run Envoy ./compat_test/cellgate

package cellgate_test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func envoyProxy(t *testing.T) proxyKind {
	t.Helper()
	t.Parallel()
	program := os.Getenv("CELLSERVER_ENVOY")
	if program == "" {
		t.Fatal("CELLSERVER_ENVOY does not name an Envoy binary")
	}
	return proxyKind{
		program: program, files: []string{"envoy.yaml"}, timeout: "0.1s", grpc: true, quotaWhenAllowed: true,
		arguments: "-c DIR/envoy.yaml --disable-hot-restart --concurrency 1 --log-level warn",
	}
}

func TestCellgateEnvoyLimits(t *testing.T) { testProxyLimits(t, envoyProxy(t)) }

func TestCellgateEnvoyOutlastsStall(t *testing.T) { testProxyOutlastsStall(t, envoyProxy(t)) }

// TestCellgateEnvoyOwnHeaders: with cellgate's default of Retry-After alone, Envoy may add the
// X-RateLimit headers itself.
func TestCellgateEnvoyOwnHeaders(t *testing.T) {
	p, _ := envoyProxy(t).startWithCellgate(t, []string{slowExampleRules(t), "--headers=retry-after"},
		"domain: api", "domain: api\n                      enable_x_ratelimit_headers: DRAFT_VERSION_03")
	for range 3 {
		p.passes(200, "GET /")
	}
	header := p.refuses(429, "GET /").header
	for name, want := range map[string]int{"Retry-After": 1, "X-RateLimit-Remaining": 1, "RateLimit": 0} {
		if len(header.Values(name)) != want {
			t.Errorf("%s is %q", name, header.Values(name))
		}
	}
}

func TestCellgateEnvoyFailsClosed(t *testing.T) {
	p, _ := envoyProxy(t).startWithCellgate(t, []string{slowExampleRules(t), storeThatIsDown(t)})
	if wait := p.refuses(429, "GET /export", "X-Api-Key: a").header.Values("Retry-After"); wait != nil {
		t.Errorf("Retry-After is %q", wait)
	}
	p.passes(200, "GET /")
}

func TestCellgateEnvoyFailureModeDeny(t *testing.T) {
	p, g := envoyProxy(t).startWithCellgate(t,
		[]string{slowExampleRules(t), storeThatIsDown(t), "--failure-mode-deny"},
		"failure_mode_deny: false", "failure_mode_deny: true")
	p.refuses(503, "GET /export", "X-Api-Key: a")
	p.passes(200, "GET /")
	g.Kill()
	p.refuses(503, "GET /")
}

// TestCellgateEnvoyBudget: Envoy looks at a budget of 100 before each request, and charges 70 when
// the response has ended. The second request overdraws it, and the third is refused.
func TestCellgateEnvoyBudget(t *testing.T) {
	rules := harness.WriteGateRules(t, `
domain: api
descriptors:
  - key: remote_address
    rate_limit: {name: tokens, unit: year, requests_per_unit: 100}
`)
	const list = "# Each list of actions makes a descriptor.\n                          rate_limits:\n"
	p, g := envoyProxy(t).startWithCellgate(t, []string{"--rules", rules}, list, list+`
                            - actions: [{remote_address: {}}]
                              hits_addend: {number: 0}
                            - apply_on_stream_done: true
                              hits_addend: {format: "%RESP(X-Cost)%"}
                              actions: [{remote_address: {}}]
`, "                            - actions:\n                                - remote_address: {}\n\n", "\n")
	for i, remaining := range []int{100, 30} {
		p.wantQuota(p.passes(200, "GET /"), remaining)
		harness.WaitFor(t, "the cost has arrived", func() bool {
			return g.Metric("ratelimit_service_rate_limit_total_hits") == float64(70*(i+1))
		})
	}
	p.wantQuota(p.refuses(429, "GET /"), 0)
}

func TestCellgateEnvoyStoresNoKey(t *testing.T) {
	kind, store := envoyProxy(t), harness.StartSingleStore(t)[0]
	p, g := kind.startWithCellgate(t, []string{slowExampleRules(t), "--store=" + store.URL(), "--log-refusals=values"})
	p.passes(200, "GET /export", "X-Api-Key: "+exampleKey)
	p.refuses(429, "GET /export", "X-Api-Key: "+exampleKey)
	g.Logs("export_key=" + exampleKeyHash)
	wantOnlyTheHash(t, store, g)
}

// TestCellgateEnvoyLimitsWhatCheckLimits uses up a key's export. Whatever Envoy then passes on, /check must
// allow too, and Envoy must not refuse the paths that are no export.
func TestCellgateEnvoyLimitsWhatCheckLimits(t *testing.T) {
	kind := envoyProxy(t)
	rules := strings.Replace(harness.ReadText(t, exampleRules), "rule: 3/1m", "rule: 1000/1d", 1)
	p, g := kind.startWithCellgate(t, []string{"--rules=" + harness.WriteGateRules(t, rules)})
	p.passes(200, "GET /export", "X-Api-Key: a")
	for path := range strings.FieldsSeq(`/EXPORT /Export/ /export//?a /%45xport /export/. /export/a/.. /export;a=1 /export;a/b
		/export/;a /;a/export /a/..;/export /export%3Ba /export%2F /%2Fexport /a/%2e%2E/export /a%2Fb/../export
		/a/..%2Fexport /a%5C..%5Cexport //a/export /exports /export/a /a/export /export.csv`) {
		reply := p.send("GET "+path, "X-Api-Key: a")
		forwarded, passed := strings.CutPrefix(strings.TrimSpace(reply.body), "application: GET ")
		if !passed {
			forwarded = path
		}
		status, _ := harness.AskGate("GET", "http://"+g.HTTP+"/check", "", "X-Forwarded-Uri", forwarded, "X-Api-Key", "a")
		if status != reply.status {
			t.Errorf("%s: Envoy answers %d, and /check answers %d for %s", path, reply.status, status, forwarded)
		}
	}
	p.refuses(429, "GET /export", "X-Api-Key: a", "X-Api-Key: other")
}

// TestCellgateEnvoyCountsIPv6ByNetwork: loopback has only one IPv6 address, so the others come through a
// load balancer, which the test stands in for.
func TestCellgateEnvoyCountsIPv6ByNetwork(t *testing.T) {
	kind := envoyProxy(t)
	t.Run("behind a balancer", func(t *testing.T) {
		p, _ := kind.startWithCellgate(t, []string{slowExampleRules(t)},
			"use_remote_address: true", "use_remote_address: true\n                xff_num_trusted_hops: 1")
		p.passes(200, "GET /export", "X-Forwarded-For: 2001:db8::1")
		p.refuses(429, "GET /export", "X-Forwarded-For: 2001:db8::2")
		p.passes(200, "GET /", "X-Forwarded-For: 2001:db8::3")
		p.passes(200, "GET /", "X-Forwarded-For: 2001:db8::4")
		p.refuses(429, "GET /", "X-Forwarded-For: 2001:db8::5")
		p.passes(200, "GET /", "X-Forwarded-For: 2001:db8:0:1::1")
	})
	t.Run("on loopback", func(t *testing.T) {
		listener, err := net.Listen("tcp", "[::1]:0")
		if err != nil {
			t.Skip("loopback has no IPv6: ", err)
		}
		ipv6 := listener.Addr().(*net.TCPAddr)
		listener.Close()
		const chains = "      filter_chains:\n"
		p, g := kind.startWithCellgate(t, []string{slowExampleRules(t), "--log-refusals=values"}, chains,
			fmt.Sprintf("      additional_addresses: [{address: {socket_address: {address: '::1', port_value: %d}}}]\n", ipv6.Port)+chains)
		harness.WaitFor(t, "Envoy listens on IPv6", func() bool {
			status, _ := harness.AskGate("GET", "http://"+ipv6.String(), "")
			return status == 429
		})
		g.Logs("remote_address=::/64")
		p.passes(200, "GET /")
	})
}
