//go:build envoy

// These tests need the path of an Envoy binary:
//
//	CELLSERVER_ENVOY=/path/to/envoy go test -tags envoy -run Envoy ./compat_test/cellgate

package cellgate_test

import (
	"os"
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
