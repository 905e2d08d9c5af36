package compat_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// cellgateUser is the ACL user that docs/operate/cellgate.md asks for.
const cellgateUser = "~gate:* +cl.pthrottle +cl.mthrottle +cl.ptake +cl.pdebit +cl.pprobe +ping"

// cellgatePolicyUser is what the manual adds for rules with a policy.
const cellgatePolicyUser = "~* +cl.check +cl.charge +cl.mcheck +cl.reserve +cl.settle"

const budgetRules = `domain: api
descriptors:
  - {key: user, rate_limit: {unit: year, requests_per_unit: 1000}, metadata: {cellserver: {period: 18250d}}}
`

// chargeBudget charges tokens afterwards, and returns the answer of /json.
func chargeBudget(g *gateProcess, tokens int) (status int, body string) {
	return askGate(http.MethodPost, "http://"+g.http+"/json", fmt.Sprintf(
		`{"domain": "api", "descriptors": [{"entries": [{"key": "user", "value": "bob"}], "hitsAddend": %d}]}`, tokens))
}

func TestCellgateChargesCostsOfAnOutage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := startSingleStore(t, "--appendonly", "yes", "--dir", t.TempDir())[0]
	g := startCellgate(t, "--rules", writeGateRules(t, budgetRules), "--store", store.url(), longStoreTimeout)
	chargeBudget(g, 100)
	store.kill()
	waitFor(t, "cellgate notices", func() bool { g.client().ask("user=other"); return g.metric("cellgate_store_degraded") > 0 })
	if status, body := chargeBudget(g, 700); status != http.StatusOK {
		t.Errorf("within the budget: %d %s", status, body)
	}
	if status, body := chargeBudget(g, 201); status != http.StatusTooManyRequests {
		t.Errorf("past the budget: %d %s", status, body)
	}
	store.start(t)
	store.await(t, "owed:1 ", "CL.INSPECT", "gate:{api:user=bob}:w/18250d", "WINDOW", 1000, 18250*86400)
	if dropped := g.metric("cellgate_charges_dropped_total"); dropped != 0 {
		t.Errorf("%v charges are dropped", dropped)
	}

	store.do(t, "SET", "gate:{api:user=bob}:w/18250d", "no limit")
	chargeBudget(g, 1)
	waitFor(t, "the rejected charge is counted", func() bool { return g.metric("cellgate_charges_dropped_total") == 1 })
}

func TestCellgateNeedsItsCommands(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, rules := startSingleStore(t), writeGateRules(t, budgetRules)
	url := storeURL("redis", appUser, appPassword, store[0].address)
	store.addUser(t, "~* +cl.throttle +ping")
	g := launchGate(t, cellgateBinary(t), nil, "--rules", rules, "--store", url, longStoreTimeout)
	if g.logs(cellgateUser); g.exitCode() != 1 {
		t.Errorf("exit code %d, want 1", g.exitCode())
	}

	store[0].do(t, "ACL", "DELUSER", appUser)
	store[0].do(t, "ACL", "LOG", "RESET")
	store.addUser(t, cellgateUser)
	g = startCellgate(t, "--rules", rules, "--store", url, longStoreTimeout)
	chargeBudget(g, 5)
	g.client().ask("user=ada")
	g.client().ask("user=ada", "user=bob")
	if errors := g.metric("ratelimit_service_should_rate_limit_error"); errors != 0 {
		t.Errorf("%v requests have failed", errors)
	}
}

func TestCellgateBeforeItsRedis(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "redis-server")
	port := testenv.FreePort(t)
	g := startCellgateWithEnv(t, []string{"REDIS_URL=" + testenv.Address(port), "REDIS_HEALTH_CHECK_ACTIVE_CONNECTION=true"},
		"--rules", writeGateRules(t, budgetRules), longStoreTimeout)
	realredis.Start(t, "--port", fmt.Sprint(port))
	g.logs("does not know CL.PTHROTTLE")
	if g.metric("cellgate_store_degraded") != 1 || g.health() == http.StatusOK {
		t.Error("a Redis counts as a healthy store")
	}
}

func TestCellgateDefaultFailureMode(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	client := startCellgateWithEnv(t, []string{"CELLGATE_ON_FAILURE=closed"}, "--rules", writeGateRules(t, failureModeRules),
		"--store", "redis://"+testenv.Address(testenv.FreePort(t))).client()
	client.wantVerdicts("---", "local=a")
	client.wantVerdicts("+++", "open=a")
}
