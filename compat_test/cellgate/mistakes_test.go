package cellgate_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	"github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	configv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file has the mistakes in the setup of clients/testdata/middleware.json, and cellgate's own.

// rulesWithPolicy returns rules for "user", whose fallback has another count than any policy of these tests.
func rulesWithPolicy(name string) string {
	return `domain: api
descriptors:
  - {key: user, rate_limit: {rule: 9/1000d}, metadata: {cellserver: {policy: "` + name + `"}}}
check: {descriptors: [{entries: [{key: user, from: address}]}]}
`
}

// startStoreWithPolicies returns a store, and a function that replaces its policies.
func startStoreWithPolicies(t *testing.T, policies string) (*harness.StoreNode, func(string)) {
	path := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, path, policies)
	store := harness.StartSingleStore(t, "--policy-file", path)[0]
	return store, func(policies string) {
		harness.WriteText(t, path, policies)
		store.Do(t, "CL.POLICY", "LOAD")
	}
}

func wantHealthText(t *testing.T, g *harness.Gate, pattern string) {
	t.Helper()
	awaitHealth(g, false)
	if _, text := harness.AskGate("GET", "http://"+g.HTTP+"/healthcheck", ""); !regexp.MustCompile(pattern).MatchString(text) {
		t.Errorf("/healthcheck says %q, want a match for %q", text, pattern)
	}
}

func TestCellgateIsUnhealthyUntilItsPolicyHasWorked(t *testing.T) {
	t.Parallel()
	const other = "other calls 1/1000d\n"
	store, setPolicies := startStoreWithPolicies(t, other)
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, rulesWithPolicy("web")), "--store", store.URL(), harness.LongStoreTimeout)
	if status := g.Health(); status != http.StatusInternalServerError {
		t.Errorf("the first health check answers %d, want 500", status)
	}
	wantHealthText(t, g, `"web".*--policy-file`)
	g.Logs("--policy-file")
	if body := askDirectly(t, g, 503, "GET /check").body; !strings.Contains(body, `"detail":"The rate limiter is not set up correctly.`) {
		t.Errorf("the refusal is %s, want the detail for a mistake", body)
	}

	setPolicies(other + "web calls 2/1000d\n")
	awaitHealth(g, true) // without requests
	if keys := store.Do(t, "DBSIZE"); keys != "0" {
		t.Errorf("the checks of the policy have stored %s keys", keys)
	}

	// From now on, a rejection is an outage, in which the policy's limit applies instead of the fallback.
	setPolicies(other)
	grpcClient(g).wantVerdicts("++-", "user=ada")
	g.Signal(syscall.SIGHUP)
	harness.WaitFor(t, "the rules are loaded again", func() bool { return strings.Count(g.Log(), "loaded the rules") == 2 })
	if status := g.Health(); status != http.StatusOK {
		t.Errorf("after the policy has worked, the health check answers %d, want 200", status)
	}
}

func TestCellgateChecksPoliciesWhenItReachesTheStore(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := harness.StartSingleStore(t)[0]
	store.Kill()
	g := harness.StartCellgate(t, "--rules=../../deploy/cellgate/budget-policy.yaml", "--store", store.URL(), harness.LongStoreTimeout)
	awaitHealth(g, true)
	store.Start(t)
	wantHealthText(t, g, `"tokens".*--policy-file`)
	askDirectly(t, g, 503, "POST /charge", "X-Customer: acme", "X-Cellgate-Cost: 5000000")
}

func TestCellgateRefusesAChargeWithoutPermission(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := harness.StartSingleStore(t, harness.ShippedPolicyArguments(t)...)
	store.AddUser(t, cellgateUser+" "+cellgatePolicyUser+" -cl.charge -cl.pdebit")
	for _, rules := range []string{"budget.yaml", "budget-policy.yaml"} {
		g := harness.StartCellgate(t, "--rules=../../deploy/cellgate/"+rules, harness.LongStoreTimeout,
			"--store", harness.StoreURL("redis", harness.AppUser, harness.AppPassword, store[0].Address))
		askCheck(t, g, 200, "X-Customer: acme")
		for range 5 {
			askDirectly(t, g, 503, "POST /charge", "X-Customer: acme", "X-Cellgate-Cost: 600")
		}
	}
}

// The next request on the client's connection must not suffer from the charge that cellgate refuses.
func TestCellgateNginxOutlastsADroppedCharge(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p, g := nginxBudget.startWithCellgate(t, []string{
		"--rules=../../deploy/cellgate/budget-policy.yaml", "--store", harness.StartSingleStore(t).URL(), "--on-failure=open",
	}, longChargeTimeouts...)
	for range 3 {
		p.passes(200, "POST /?cost=600", demoKey)
	}
	askDirectly(t, g, 503, "POST /charge", "X-Customer: acme", "X-Cellgate-Cost: 600")
}

func TestCellgateLearnsItsPoliciesAtItsStart(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, _ := startStoreWithPolicies(t, "web calls 1/1000d\nweb:pro calls 2/1000d\n")
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, rulesWithPolicy("web:pro")), "--store", store.URL(), harness.LongStoreTimeout)
	store.Kill()
	grpcClient(g).wantVerdicts("++-", "user=ada")
}

func TestCellgateHoldsBackAReloadUntilTheStoreHasItsPolicy(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const old = "old calls 1/1000d\n"
	store, setPolicies := startStoreWithPolicies(t, old)
	path := harness.WriteGateRules(t, rulesWithPolicy("old"))
	g := harness.StartCellgate(t, "--rules", path, "--store", store.URL(), harness.LongStoreTimeout)
	client := grpcClient(g)
	wantHeld := func(policy, cause string, limit uint32) {
		t.Helper()
		harness.WriteText(t, path, rulesWithPolicy(policy))
		g.Logs(`the old ones stay" error="the store ` + cause + ` the policy \"` + policy)
		harness.WaitFor(t, "the rules are stale", func() bool { return g.Metric("cellgate_rules_stale") == 1 })
		if got := client.limitOf("user=" + harness.NewIdentity()); got != limit || g.Health() != http.StatusOK {
			t.Errorf("while %s is held back, the limit is %d and the health %d, want %d and 200", policy, got, g.Health(), limit)
		}
	}
	awaitApplied := func(limit uint32) {
		t.Helper()
		harness.WaitFor(t, "the new rules apply", func() bool {
			return g.Metric("cellgate_rules_stale") == 0 && client.limitOf("user="+harness.NewIdentity()) == limit
		})
	}

	wantHeld("new", "rejects", 1)
	if degraded := g.Metric("cellgate_store_degraded"); degraded != 0 {
		t.Errorf("cellgate_store_degraded is %v for rules that do not apply, want 0", degraded)
	}
	setPolicies(old + "new calls 2/1000d\nlate calls 3/1000d\n")
	awaitApplied(2)

	// A store that is down cannot vouch for a policy.
	store.Kill()
	wantHeld("late", "has not accepted", 2)
	store.Start(t)
	awaitApplied(3)
}

func TestCellgateHoldsBackRulesFromXDS(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const old = "old calls 1/1000d\n"
	store, setPolicies := startStoreWithPolicies(t, old)
	files, identity := harness.MakeCertificates(t), makeClientIdentity(t)
	snapshots, management := startManagementServer(t, files, identity)
	publish := func(policy string) {
		metadata, err := structpb.NewStruct(map[string]any{"cellserver": map[string]any{"policy": policy}})
		if err != nil {
			t.Fatal(err)
		}
		config := &configv3.RateLimitConfig{Name: "api", Domain: "api", Descriptors: []*configv3.RateLimitDescriptor{{Key: "user", Metadata: metadata}}}
		snapshot, err := cache.NewSnapshot(policy, map[resource.Type][]types.Resource{resource.RateLimitConfigType: {config}})
		if err == nil {
			err = snapshots.SetSnapshot(t.Context(), "gate", snapshot)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	publish("old")
	g := harness.StartCellgateWithEnv(t, []string{
		"CONFIG_TYPE=GRPC_XDS_SOTW", "CONFIG_GRPC_XDS_SERVER_URL=" + management, "CONFIG_GRPC_XDS_NODE_ID=gate",
		"CONFIG_GRPC_XDS_SERVER_USE_TLS=true", "CONFIG_GRPC_XDS_SERVER_TLS_CACERT=" + files.Authority,
		"CONFIG_GRPC_XDS_CLIENT_TLS_CERT=" + identity.certificateFile, "CONFIG_GRPC_XDS_CLIENT_TLS_KEY=" + identity.keyFile,
	}, "--store", store.URL(), harness.LongStoreTimeout)
	await := func(what string, stale float64, limit uint32) {
		t.Helper()
		harness.WaitFor(t, what, func() bool {
			return g.Metric("cellgate_rules_stale") == stale && grpcClient(g).limitOf("user=a") == limit
		})
	}
	publish("typo")
	await("the typo is held back", 1, 1)
	publish("old")
	await("the old version ends the wait", 0, 1)
	publish("new")
	await("the new policy is held back", 1, 1)
	setPolicies(old + "new calls 2/1000d\n")
	await("the new policy applies", 0, 2)
}

func TestCellgateExitsWithAStoreThatCanNeverCount(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files, web := harness.MakeCertificates(t), httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	plain, secure := harness.StartTLSStore(t, 1, []string{"--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-auth-clients", "no"})
	for url, remedy := range map[string]string{
		"rediss://" + plain[0].Address:            "use redis://",
		"redis://" + secure:                       "rediss://",
		"rediss://" + secure:                      "certificate",
		"redis://" + web.Listener.Addr().String(): "must lead to cellserver",
	} {
		g := harness.LaunchGate(t, harness.CellgateBinary(t), nil,
			"--rules", harness.WriteGateRules(t, failureModeRules), "--store", url, harness.LongStoreTimeout)
		if code := g.ExitCode(); code != 1 || !regexp.MustCompile("cellgate: .*"+remedy).MatchString(g.Log()) {
			t.Errorf("%s: got exit code %d and %q, want 1 and %q", url, code, g.Log(), remedy)
		}
	}
}

func TestCellgateIsUnhealthyWhileItsStoreIsARedis(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "redis-server")
	address := testenv.Address(testenv.FreePort(t))
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, failureModeRules), "--store", "redis://"+address, harness.LongStoreTimeout)
	realredis.Start(t, "--port", strings.TrimPrefix(address, "127.0.0.1:"))
	wantHealthText(t, g, "must be cellserver")
	grpcClient(g).wantVerdicts("-", "local=a")
	grpcClient(g).wantVerdicts("+++", "open=a")
}

// A proxy must not take the refusal for a cellgate that is down, and let the request pass.
func TestCellgateProxyPassesOnAMistake(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		p, _ := kind.startWithCellgate(t, []string{
			"--rules", harness.WriteGateRules(t, rulesWithPolicy("wbe")), "--store", harness.StartSingleStore(t).URL(),
		})
		if h := p.refuses(503, "GET /").header; h.Get("Retry-After")+h.Get("RateLimit")+h.Get("X-RateLimit-Remaining") != "" {
			t.Errorf("got the headers %v, want no wait and no remaining tokens", h)
		}
	})
}

func TestCellgateProxyPassesOnResponseHeaders(t *testing.T) {
	testenv.SkipUnlessAll(t)
	forEachCheckProxy(t, func(t *testing.T, kind proxyKind) {
		p, _ := kind.startWithCellgate(t, []string{"--rules", harness.WriteGateRules(t, `domain: api
descriptors:
  - {key: wide, rate_limit: {name: Twice, rule: 9/1000d}}
  - {key: narrow, rate_limit: {name: twice, rule: 1/1000d}}
check: {descriptors: [{entries: [{key: wide, from: address}]}, {entries: [{key: narrow, from: address}]}]}
`)})
		if got := p.passes(200, "GET /").header.Values("X-Should-Retry"); got != nil {
			t.Errorf("an allowed request has X-Should-Retry %q", got)
		}
		header := p.refuses(429, "GET /").header
		for name, want := range map[string]string{
			"X-Should-Retry": "false", "RateLimit": `"twice";r=0;t=\d+;a=0;w=\d+`, "RateLimit-Policy": `"twice";q=1;w=86400000`,
		} {
			if got := strings.Join(header.Values(name), ", "); !regexp.MustCompile("^" + want + "$").MatchString(got) {
				t.Errorf("%s is %q, want a match for %q", name, got, want)
			}
		}
	})
}
