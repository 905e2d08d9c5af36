package cellgate_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// cellgateUser is the ACL user that docs/operate/security.md asks for.
const cellgateUser = "~gate:* +cl.pthrottle +cl.mthrottle +cl.ptake +cl.pdebit +cl.pprobe +ping"

// cellgatePolicyUser is what the manual adds for rules with a policy.
const cellgatePolicyUser = "~* +cl.check +cl.charge +cl.mcheck +cl.reserve +cl.settle"

const budgetRules = `domain: api
descriptors:
  - {key: user, rate_limit: {unit: year, requests_per_unit: 1000}, metadata: {cellserver: {period: 18250d}}}
`

// chargeBudget charges tokens afterwards, and returns the answer of /json.
func chargeBudget(g *harness.Gate, tokens int) (status int, body string) {
	return harness.AskGate(http.MethodPost, "http://"+g.HTTP+"/json", fmt.Sprintf(
		`{"domain": "api", "descriptors": [{"entries": [{"key": "user", "value": "bob"}], "hitsAddend": %d}]}`, tokens))
}

func TestCellgateChargesCostsOfAnOutage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := harness.StartSingleStore(t, "--appendonly", "yes", "--dir", t.TempDir())[0]
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, budgetRules), "--store", store.URL(), harness.LongStoreTimeout)
	chargeBudget(g, 100)
	store.Kill()
	harness.WaitFor(t, "cellgate notices", func() bool { grpcClient(g).ask("user=other"); return g.Metric("cellgate_store_degraded") > 0 })
	if status, body := chargeBudget(g, 700); status != http.StatusOK {
		t.Errorf("within the budget: %d %s", status, body)
	}
	if status, body := chargeBudget(g, 201); status != http.StatusTooManyRequests {
		t.Errorf("past the budget: %d %s", status, body)
	}
	store.Start(t)
	store.Await(t, "owed:1 ", "CL.INSPECT", "gate:{api:user=bob}:w/18250d", "WINDOW", 1000, 18250*86400)
	if dropped := g.Metric("cellgate_charges_dropped_total"); dropped != 0 {
		t.Errorf("%v charges are dropped", dropped)
	}

	store.Do(t, "SET", "gate:{api:user=bob}:w/18250d", "no limit")
	chargeBudget(g, 1)
	harness.WaitFor(t, "the rejected charge is counted", func() bool { return g.Metric("cellgate_charges_dropped_total") == 1 })
}

func TestCellgateNeedsItsCommands(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, rules := harness.StartSingleStore(t), harness.WriteGateRules(t, budgetRules)
	url := harness.StoreURL("redis", harness.AppUser, harness.AppPassword, store[0].Address)
	store.AddUser(t, "~* +cl.throttle +ping")
	g := harness.LaunchGate(t, harness.CellgateBinary(t), nil, "--rules", rules, "--store", url, harness.LongStoreTimeout)
	if g.Logs(cellgateUser); g.ExitCode() != 1 {
		t.Errorf("exit code %d, want 1", g.ExitCode())
	}

	store[0].Do(t, "ACL", "DELUSER", harness.AppUser)
	store[0].Do(t, "ACL", "LOG", "RESET")
	store.AddUser(t, cellgateUser)
	g = harness.StartCellgate(t, "--rules", rules, "--store", url, harness.LongStoreTimeout)
	chargeBudget(g, 5)
	grpcClient(g).ask("user=ada")
	grpcClient(g).ask("user=ada", "user=bob")
	if errors := g.Metric("ratelimit_service_should_rate_limit_error"); errors != 0 {
		t.Errorf("%v requests have failed", errors)
	}
}

func TestCellgateBeforeItsRedis(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "redis-server")
	port := testenv.FreePort(t)
	g := harness.StartCellgateWithEnv(t, []string{"REDIS_URL=" + testenv.Address(port), "REDIS_HEALTH_CHECK_ACTIVE_CONNECTION=true"},
		"--rules", harness.WriteGateRules(t, budgetRules), harness.LongStoreTimeout)
	realredis.Start(t, "--port", fmt.Sprint(port))
	g.Logs("does not know CL.PTHROTTLE")
	if g.Metric("cellgate_store_degraded") != 1 || g.Health() == http.StatusOK {
		t.Error("a Redis counts as a healthy store")
	}
}

func TestCellgateDefaultFailureMode(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	client := grpcClient(harness.StartCellgateWithEnv(t, []string{"CELLGATE_ON_FAILURE=closed"}, "--rules", harness.WriteGateRules(t, failureModeRules),
		"--store", "redis://"+testenv.Address(testenv.FreePort(t))))
	client.wantVerdicts("---", "local=a")
	client.wantVerdicts("+++", "open=a")
}
