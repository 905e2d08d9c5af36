package cellgate_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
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
	// These calls cost nothing, because the usage of one that is written to the dead connection would be dropped.
	harness.WaitFor(t, "cellgate notices", func() bool { chargeBudget(g, 0); return g.Metric("cellgate_store_degraded") > 0 })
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

func TestCellgateExitsWithAWrongLogin(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store := harness.StartSingleStore(t)
	store.AddUser(t, cellgateUser)
	g := harness.LaunchGate(t, harness.CellgateBinary(t), []string{"REDIS_AUTH=" + harness.AppUser + ":mistyped"},
		"--rules", harness.WriteGateRules(t, budgetRules), "--store", store.URL(), harness.LongStoreTimeout)
	code, log := g.ExitCode(), g.Log()
	if code != 1 || !strings.Contains(log, "cellgate: check the user and password") || strings.Contains(log, "mistyped") {
		t.Errorf("got exit code %d, want 1 and the cause without the password", code)
	}
}

func TestCellgateIsUnhealthyUntilItsLoginHasWorked(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	port := testenv.FreePort(t)
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, failureModeRules), harness.LongStoreTimeout,
		"--store", harness.StoreURL("redis", harness.AppUser, harness.AppPassword, testenv.Address(port)))
	if status := g.Health(); status != http.StatusOK {
		t.Errorf("while the store is down, the health check answers %d", status)
	}

	store := harness.Store{harness.StartStoreNode(t, port)} // which lacks the user
	harness.WaitFor(t, "cellgate is unhealthy", func() bool { return g.Health() == http.StatusInternalServerError })
	grpcClient(g).wantVerdicts("-", "local=a")
	grpcClient(g).wantVerdicts("+", "open=a")

	store.AddUser(t, cellgateUser)
	harness.WaitFor(t, "cellgate is healthy", func() bool { return g.Health() == http.StatusOK && g.Metric("cellgate_store_degraded") == 0 })

	// From now on, a rejection is an outage.
	store[0].Do(t, "ACL", "DELUSER", harness.AppUser)
	harness.WaitFor(t, "cellgate notices", func() bool { grpcClient(g).ask("open=b"); return g.Metric("cellgate_store_degraded") > 0 })
	grpcClient(g).wantVerdicts("+", "local=c")
	if status := g.Health(); status != http.StatusOK {
		t.Errorf("after a login has worked, the health check answers %d", status)
	}
}

func TestCellgateChargesWhatPassedInAnOutage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const text = `domain: api
descriptors:
  - {key: user, rate_limit: &many {rule: 1000/18250d window}}
  - {key: open, rate_limit: *many, metadata: {cellserver: {on_failure: open}}}
  - {key: closed, rate_limit: *many, metadata: {cellserver: {on_failure: closed}}}
  - {key: trial, shadow_mode: true, rate_limit: &one {rule: 1/18250d window}}
  - {key: once, rate_limit: *one}
  - {key: quota, quota_mode: true, rate_limit: *one}
  - {key: tokens, rate_limit: *many, metadata: {cellserver: {policy: tokens}}}
`
	policies := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, policies, "tokens long 1000/18250d window\n")
	store := harness.StartSingleStore(t, "--policy-file", policies)[0]
	store.Kill()
	g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, text), "--store", store.URL(), harness.LongStoreTimeout)

	client := grpcClient(g)
	all := func(caller string, others ...string) []string {
		return append([]string{"user=" + caller, "open=" + caller, "tokens=" + caller}, others...)
	}
	client.wantVerdicts("+++", all("passed", "trial=passed")...)
	client.wantVerdicts("+--", all("refused", "once=refused")...)
	client.wantVerdicts("---", all("failed", "closed=failed")...)
	client.wantVerdicts("+--", all("undone", "quota=undone")...) // the last step refuses
	client.wantVerdicts("+", "once=late")
	client.wantVerdicts("---", "quota=late", "once=late") // the step after the quota refuses

	store.Start(t)
	harness.WaitFor(t, "cellgate uses the store", func() bool { return g.Metric("cellgate_store_degraded") == 0 })
	g.Signal(syscall.SIGTERM) // it delivers its charges before it ends
	g.ExitCode()
	want := map[string]int64{
		"gate:shadow:{api:trial=passed}": 3, "gate:{api:once=refused}": 1, "gate:{api:closed=failed}": 0,
		"gate:{api:quota=undone}": 1, "gate:{api:quota=late}": 0,
	}
	for caller, passed := range map[string]int64{"passed": 3, "refused": 1, "failed": 0, "undone": 1} {
		want["gate:{api:user="+caller+"}"], want["gate:{api:open="+caller+"}"] = passed, passed
		if got := store.Used(t, caller+" tokens"); got != passed {
			t.Errorf("the policy has %d for %s, want %d", got, caller, passed)
		}
	}
	for key, passed := range want {
		if got := store.Used(t, key+":w/18250d 1000/18250d window"); got != passed {
			t.Errorf("%s has %d, want %d", key, got, passed)
		}
	}
}
