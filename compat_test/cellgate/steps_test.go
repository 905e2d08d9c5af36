package cellgate_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const stepPolicies = `
own     all  5000/18250d window
shared  all  33000/18250d window
`

const stepRules = `domain: api
descriptors:
  - {key: user, metadata: {cellserver: {policy: own}}}
  - {key: org, metadata: {cellserver: {policy: shared}}}
  - {key: user-rule, rate_limit: {rule: 5000/18250d window}}
  - {key: org-rule, rate_limit: {rule: 33000/18250d window}}
  - {key: user-quota, rate_limit: {rule: 5000/18250d window}, quota_mode: true}
`

// startStepGate returns a cellgate whose user has the documented rights for rules, and more.
func startStepGate(t *testing.T, start func(testing.TB, ...string) harness.Store, more string) (harness.Store, gateClient) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(path, []byte(stepPolicies), 0o600); err != nil {
		t.Fatal(err)
	}
	store := start(t, "--policy-file", path)
	store.AddUser(t, cellgateUser+" "+more)
	return store, grpcClient(harness.StartCellgate(t, "--rules="+harness.WriteGateRules(t, stepRules), harness.LongStoreTimeout, "--deny-cache=false",
		"--store="+harness.StoreURL("redis", harness.AppUser, harness.AppPassword, store[0].Address)))
}

func TestCellgateDecidesInOneCommand(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, client := startStepGate(t, harness.StartSingleStore, cellgatePolicyUser)
	store[0].Do(t, "CL.ASSIGN", "eve", "BLOCK")
	store[0].Do(t, "CONFIG", "RESETSTAT")
	client.wantVerdicts("+", "user=ada", "org=acme")
	client.wantVerdicts("+", "user-rule=ada", "org=acme", "user=ada", "org-rule=acme")
	client.wantVerdicts("-", "org=acme", "user=eve")

	got := regexp.MustCompile(`cmdstat_cl\.\w+:calls=\d+`).FindAllString(store[0].Do(t, "INFO", "commandstats"), -1)
	if !slices.Equal(got, []string{"cmdstat_cl.mcheck:calls=3"}) {
		t.Errorf("the store got %q", got)
	}
	var left []uint32
	for _, s := range client.ask("org=acme", "user-rule=ada", "user=ada", "org-rule=acme").GetStatuses() {
		left = append(left, s.GetLimitRemaining())
	}
	if !slices.Equal(left, []uint32{32997, 4998, 4997, 32998}) {
		t.Errorf("%v are left", left)
	}
}

func TestCellgateCountsBesideARemovedPolicy(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, setPolicies := startStoreWithPolicies(t, stepPolicies+"gone all 5000/18250d window\n")
	rules := harness.WriteGateRules(t, stepRules+"  - {key: gone, metadata: {cellserver: {policy: gone}}}\n")
	client := grpcClient(harness.StartCellgate(t, "--rules", rules, "--store", store.URL(), harness.LongStoreTimeout))
	setPolicies(stepPolicies)
	client.wantVerdicts("+++", "user-rule=ada", "gone=ada", "org=acme")
	left := client.ask("user-rule=ada").GetStatuses()[0].GetLimitRemaining()
	if used := store.Used(t, "acme shared"); used != 3 || left != 4996 {
		t.Errorf("the organisation has used %d, and the user has %d left", used, left)
	}
}

// A user retries a call that their own limit refuses. If that took the organisation's tokens even for
// a moment, a colleague's call would not fit.
func TestCellgateRetriesStarveNobody(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for name, setting := range map[string]struct {
		start  func(testing.TB, ...string) harness.Store
		rights string
	}{
		"one server":        {harness.StartSingleStore, cellgatePolicyUser},
		"a cluster":         {harness.StartClusterStore, cellgatePolicyUser + " +cluster|slots +asking"},
		"without CL.MCHECK": {harness.StartSingleStore, "~* +cl.check +cl.charge"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, client := startStepGate(t, setting.start, setting.rights)
			passes := func(hits uint32, descriptors ...string) bool {
				request := gateRequest("api", descriptors...)
				request.HitsAddend = hits
				response, err := client.call(request)
				if err != nil {
					t.Error(err)
				}
				return response.GetOverallCode() == rlsv3.RateLimitResponse_OK
			}
			for _, user := range []string{"user", "user-rule", "user-quota"} {
				for _, org := range []string{"org=" + user, "org-rule=" + user} {
					var retries sync.WaitGroup
					for range 4 {
						retries.Go(func() {
							for range 25 {
								if passes(33000, user+"=spent", org) {
									t.Errorf("%s and %s: a call over the user's limit passes", user, org)
								}
							}
						})
					}
					refused := 0
					for range 100 {
						if !passes(1, org) {
							refused++
						}
					}
					if retries.Wait(); refused > 0 || !passes(32900, org) || passes(1, org) {
						t.Errorf("%s and %s: %d of a colleague's calls were refused, or the sum is wrong", user, org, refused)
					}
				}
			}
		})
	}
}
