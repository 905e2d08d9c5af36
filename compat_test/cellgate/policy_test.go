package cellgate_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// No token of these comes back during a test.
const gatePolicies = `
api      calls  2/18250d window
api:pro  calls  4/18250d window
api      trial  1/18250d window  shadow
login    tries  1/1000d log      ban 2000d  fail closed
export   all    0/18250d window
export:pro  all  unlimited/18250d window
tokens   long   1000/18250d window
tokens   month  5000/month
streams  open   5 concurrent
watched  calls  1/1000d          shadow
`

const gatePolicyRules = `domain: api
descriptors:
  - {key: user, metadata: {cellserver: {policy: api, overdraw: false}}}
  - key: plan
    descriptors: [{key: user, metadata: {cellserver: {policy: api, plan_from: plan}}}]
  - {key: org, metadata: {cellserver: {policy: api}}}
  - {key: export, metadata: {cellserver: {policy: export}}}
  - {key: tokens, metadata: {cellserver: {policy: tokens}}}
  - {key: login, metadata: {cellserver: {policy: login}}}
  - {key: typo, metadata: {cellserver: {policy: nope}}}
  - {key: stream, metadata: {cellserver: {policy: streams}}}
  - {key: own, rate_limit: {unit: year, requests_per_unit: 1}}
  - {key: lax, metadata: {cellserver: {policy: gone, on_failure: open}}}
  - {key: quota, quota_mode: true, rate_limit: {unit: year, requests_per_unit: 1}}
  - {key: watched, metadata: {cellserver: {policy: watched}}}
check:
  descriptors:
    - {when: {headers: {X-User: "*"}}, entries: [{key: user, header: X-User}], cost: header}
    - {when: {headers: {X-Org: "*"}}, entries: [{key: org, header: X-Org}]}
    - {when: {headers: {X-Export: "*"}}, entries: [{key: export, header: X-Export}]}
    - {when: {headers: {X-Spender: "*"}}, entries: [{key: tokens, header: X-Spender}], cost: response}
    - {when: {headers: {X-Login: "*"}}, entries: [{key: login, header: X-Login}]}
`

// startPolicyGate returns a store, a cellgate whose user has only the documented rights, and the flags
// with which explain reads both.
func startPolicyGate(t *testing.T) (*harness.StoreNode, *harness.Gate, []string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(path, []byte(gatePolicies), 0o600); err != nil {
		t.Fatal(err)
	}
	store, rules := harness.StartSingleStore(t, "--policy-file", path), "--rules="+harness.WriteGateRules(t, gatePolicyRules)
	store.AddUser(t, cellgateUser+" "+cellgatePolicyUser)
	g := harness.StartCellgate(t, rules, "--store="+harness.StoreURL("redis", harness.AppUser, harness.AppPassword, store[0].Address),
		harness.LongStoreTimeout, "--log-refusals=values", "--headers=quota")
	return store[0], g, []string{rules, "--store=" + store[0].URL()}
}

// askCheck requires a status from /check, for headers given as "Name: value".
func askCheck(t *testing.T, g *harness.Gate, status int, headers ...string) http.Header {
	t.Helper()
	return askDirectly(t, g, status, "GET /check", headers...).header
}

// askDirectly is check for any request, and returns the whole reply.
func askDirectly(t *testing.T, g *harness.Gate, status int, request string, headers ...string) proxyReply {
	t.Helper()
	direct := frontProxy{t: t, url: "http://" + g.HTTP, client: harness.GateHTTP}
	reply := direct.send(request, append(headers, "X-Forwarded-For: 192.0.2.1")...)
	if reply.status != status {
		t.Fatalf("%q: got %d %s, want %d", headers, reply.status, reply.body, status)
	}
	return reply
}

func TestCellgateFollowsSupport(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, g, flags := startPolicyGate(t)
	client, about := grpcClient(g), func(descriptor string) []string { return append(flags[:2:2], descriptor) }

	// The identity is the value as it is. The shadow limit refuses nothing and is not shown.
	const id = "Ada {Müller}"
	if limit := client.ask("user=" + id).GetStatuses()[0].GetCurrentLimit(); limit.GetName() != "api/calls" || limit.GetRequestsPerUnit() != 2 {
		t.Errorf("got %v", limit)
	}
	client.wantVerdicts("+-", "user="+id)
	harness.WantExplained(t, about("user="+id), "  limit  api/calls: 2/18250d window, from the policy\n  usage  2 of 2 used, 0 remaining",
		", shadow\n", "is refused by api/calls, for another WAIT.")
	store.Do(t, "CL.ASSIGN", id, "LIMIT", "api", "calls", "3/18250d window", "EX", 86400)
	harness.WantExplained(t, about("user="+id), "  assign limit calls 3/18250d window, ends in WAIT\n", "from the override", "request passes.")
	client.wantVerdicts("+-", "user="+id)

	// A plan in the request keeps the usage, and an unknown one is no way around the limit.
	client.wantVerdicts("++-", "plan=gold,user=bob")
	client.wantVerdicts("++-", "plan=Pro,user=bob")
	harness.WantExplained(t, about("plan=Pro,user=bob"), "  plan   pro, from the call\n", "4 of 4 used")
	store.Do(t, "CL.ASSIGN", "bob", "EXEMPT")
	before := g.Metric("ratelimit_service_rate_limit_within_limit")
	if h := askCheck(t, g, 200, "X-User: bob", "X-Cellgate-Cost: 9"); h.Get("RateLimit") != "" {
		t.Errorf("an exempt caller got %v", h)
	}
	if hits := g.Metric("ratelimit_service_rate_limit_within_limit") - before; hits != 9 {
		t.Errorf("%v hits of an exempt caller are counted, want 9", hits)
	}

	store.Do(t, "CL.ASSIGN", "eve", "BLOCK")
	if h := askCheck(t, g, 429, "X-User: eve", "X-Cellgate-Cost: 0"); h.Get("RateLimit")+h.Get("X-RateLimit-Limit")+h.Get("Retry-After") != "" {
		t.Errorf("a blocked caller got %v", h)
	}
	if s := client.ask("user=eve").GetStatuses()[0]; s.GetCode() != rlsv3.RateLimitResponse_OVER_LIMIT || s.GetCurrentLimit() != nil {
		t.Errorf("a blocked caller got %v", s)
	}
	g.Logs(`descriptor="user=eve" reason=blocked limit=api hits=1 source=store`)
	harness.WantExplained(t, about("user=eve"), "is refused by a block, and waiting does not help.")

	// From the call that starts a ban on, the wait is the ban's.
	askCheck(t, g, 200, "X-Login: mallory")
	for range 2 {
		if wait, _ := strconv.Atoi(askCheck(t, g, 429, "X-Login: mallory").Get("Retry-After")); wait < 1999*86400 {
			t.Errorf("Retry-After is %d", wait)
		}
	}
	harness.WantExplained(t, about("login=mallory"), "is refused by a ban, for another WAIT.")

	long := "user=" + strings.Repeat("x", 1025)
	client.wantVerdicts("+", long)
	harness.WantExplained(t, about(long), "  id     %h", "1 of 2 used")

	// An outage goes on from the last answers, under the policy file's failure modes.
	store.Kill()
	client.wantVerdicts("-", "user="+id)
	client.wantVerdicts("-", "user=eve")
	client.wantVerdicts("++-", "user=new")
	askCheck(t, g, 503, "X-Login: new")
}

func TestCellgateChargesPoliciesAllOrNothing(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, g, flags := startPolicyGate(t)
	client := grpcClient(g)
	store.Do(t, "CL.ASSIGN", "eve", "BLOCK")
	client.wantVerdicts("---", "own=a", "user=ada", "user=eve")
	client.wantVerdicts("+---", "own=a", "user=ada")
	client.wantVerdicts("-", "user=ada", "user=ada")
	harness.WantExplained(t, append(flags[:2:2], "user=ada", "user=ada"), "1 of 2 used", "is refused by api/calls")
	askCheck(t, g, 429, "X-User: ada", "X-Cellgate-Cost: "+strings.Repeat("9", 30))
	if h := askCheck(t, g, 200, "X-User: ada", "X-Cellgate-Cost: 1"); !strings.HasPrefix(h.Get("RateLimit"), `"api/calls";r=0;`) {
		t.Errorf("got %v", h)
	}
	if n := g.Metric(`ratelimit_service_should_rate_limit_error{err_type="redis_error"`); n != 0 {
		t.Errorf("the store has failed %v times", n)
	}

	client.wantVerdicts("-", "typo=a")
	g.Logs("reason=unknown_policy policy=nope")
	client.wantVerdicts("+", "user=bob")
	if got, code := harness.Explain(t, nil, append(flags[:2:2], "typo=a")...); code != 1 || !strings.Contains(got, "unknown policy") {
		t.Errorf("exit code %d and %s", code, got)
	}
	client.wantVerdicts("-", "stream=a")
	if n := g.Metric(`cellgate_misconfigured_requests_total{reason="unknown_policy"`); n != 2 {
		t.Errorf("%v requests were counted as misconfigured", n)
	}
	if got, code := harness.Explain(t, nil, append(flags[:2:2], "stream=a")...); code != 1 || !strings.Contains(got, "needs CL.RESERVE") {
		t.Errorf("exit code %d and %s", code, got)
	}

	alone := harness.LaunchGate(t, harness.CellgateBinary(t), nil, flags[0])
	if alone.Logs("rules.yaml:3: the rule names a policy, which only a store has"); alone.ExitCode() != 1 {
		t.Errorf("without a store: exit code %d", alone.ExitCode())
	}
}

func TestCellgateLeavesOnlyAnUnknownPolicyToItsFailureMode(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, _, flags := startPolicyGate(t)
	g := harness.StartCellgate(t, append(flags, harness.LongStoreTimeout)...)
	store.Do(t, "CL.ASSIGN", "eve", "BLOCK")
	grpcClient(g).wantVerdicts("--", "lax=eve", "user=eve")
	grpcClient(g).wantVerdicts("++-", "user=ada", "lax=ada")
	g.Logs("reason=unknown_policy policy=gone")
	if degraded, used := g.Metric("cellgate_store_degraded"), store.Used(t, "ada api"); degraded != 3 || used != 2 {
		t.Errorf("degraded is %v, and %d calls are counted; want 3 for the rejected policies, and 2", degraded, used)
	}
	wantHealthText(t, g, `(?s)"gone".*"nope".*"streams"`)
}

// The shadow bucket is spent by the first request, so the second has taken nothing there.
func TestCellgateGivesBackOnlyWhatARefusedRequestTook(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, g, _ := startPolicyGate(t)
	grpcClient(g).wantVerdicts("+-", "user=ada", "watched=ada", "quota=ada")
	if calls, watched := store.Used(t, "ada api"), store.Used(t, "ada watched"); calls != 1 || watched != 1 {
		t.Errorf("%d and %d calls are counted, want 1 each", calls, watched)
	}
}

func TestCellgateFollowsAPlansLife(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, g, flags := startPolicyGate(t)
	client, about := grpcClient(g), func(descriptor string) []string { return append(flags[:2:2], descriptor) }

	wantSwitchedOff := func(id string) {
		t.Helper()
		h := askCheck(t, g, 429, "X-Export: "+id)
		if h.Get("RateLimit") != `"export/all";r=0;a=0` || h.Get("X-RateLimit-Limit") != "0" || h.Get("Retry-After")+h.Get("X-RateLimit-Reset") != "" {
			t.Errorf("a limit of 0 got %v", h)
		}
		s := client.ask("export=" + id).GetStatuses()[0]
		if s.GetCode() != rlsv3.RateLimitResponse_OVER_LIMIT || s.GetCurrentLimit().GetRequestsPerUnit() != 0 || s.GetDurationUntilReset() != nil {
			t.Errorf("a limit of 0 got %v", s)
		}
	}
	wantUnlimited := func(id string) {
		t.Helper()
		if h := askCheck(t, g, 200, "X-Export: "+id); h.Get("RateLimit")+h.Get("RateLimit-Policy")+h.Get("X-RateLimit-Limit") != "" {
			t.Errorf("an unlimited caller got %v", h)
		}
		if s := client.ask("export=" + id).GetStatuses()[0]; s.GetCode() != rlsv3.RateLimitResponse_OK || s.GetCurrentLimit() != nil {
			t.Errorf("an unlimited caller got %v", s)
		}
	}
	store.Do(t, "CL.ASSIGN", "ada", "PLAN", "pro")
	wantUnlimited("ada")
	harness.WantExplained(t, about("export=ada"), "unlimited/18250d window, from the plan\n  usage  2 used\n", "request passes.")
	store.Do(t, "CL.UNASSIGN", "ada", "PLAN")
	wantSwitchedOff("ada")
	harness.WantExplained(t, about("export=ada"), "  usage  2 of 0 used, 0 remaining; the request does not fit\n", "waiting does not help.")
	store.Do(t, "CL.ASSIGN", "bob", "PLAN", "pro")
	wantUnlimited("bob")

	store.Do(t, "CL.ASSIGN", "ada", "CYCLE", "15@Europe/Berlin")
	store.Do(t, "CL.ASSIGN", "ada", "EXTRA", "tokens", "long", 500, "EX", 86400)
	harness.WantExplained(t, about("tokens=ada"), "  assign cycle 15@Europe/Berlin\n", "  assign extra long 500, ends in WAIT\n",
		"1000/18250d window, from the policy, and 500 extra\n  usage  0 of 1500 used", "5000/month:15@Europe/Berlin, from the policy\n")
	if h := askCheck(t, g, 200, "X-Spender: ada"); !strings.Contains(h.Get("RateLimit"), `"tokens/long";r=1500;`) {
		t.Errorf("got %v", h)
	}
	// No month is 40 days long, and the other window began in 2019.
	askDirectly(t, g, 204, "POST /charge", "X-Spender: ada", "X-Cellgate-Cost: 70; ago=3456000000")
	harness.WantExplained(t, about("tokens=ada"), "70 of 1500 used", "0 of 5000 used")

	store.Kill()
	wantUnlimited("bob")
	wantSwitchedOff("ada")
	wantSwitchedOff("new")
}

func TestCellgateSaysWhatRefuses(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	store, g, flags := startPolicyGate(t)
	both := func(status int, user string, more ...string) proxyReply {
		t.Helper()
		return askDirectly(t, g, status, "GET /check", append(more, "X-User: "+user, "X-Org: acme", "X-Cellgate-Cost: 1")...)
	}
	both(200, "ada")
	if got := both(200, "bob").header.Get("RateLimit-Policy"); got != `"user/api/calls";q=2;w=1576800000, "org/api/calls";q=2;w=1576800000` {
		t.Error(got)
	}
	if body := both(429, "ada").body; !strings.Contains(body, `"violated-policies":["org/api/calls"]`) || strings.Contains(body, "blocked") {
		t.Error(body)
	}
	harness.WantExplained(t, append(flags[:2:2], "user=ada", "org=acme"), "is refused by org/api/calls")

	store.Do(t, "CL.ASSIGN", "acme", "BLOCK")
	if body := both(429, "ada").body; !strings.Contains(body, `"detail":"The caller is blocked","violated-policies":["org/api"]`) {
		t.Error(body)
	}
	if body := both(429, "ada", "Accept: text/plain").body; body != "The caller is blocked\n" {
		t.Error(body)
	}
}

// TestCellgateNginxBudgetOfAPolicy follows the comments in budget-policy.yaml.
func TestCellgateNginxBudgetOfAPolicy(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	policies, err := filepath.Abs("../../deploy/policies.conf")
	if err != nil {
		t.Fatal(err)
	}
	store := harness.StartSingleStore(t, "--policy-file", policies)[0]
	p, g := nginxBudget.startWithCellgate(t,
		[]string{"--rules=../../deploy/cellgate/budget-policy.yaml", "--store=" + store.URL()}, longChargeTimeouts...)
	p.wantTokens(p.passes(200, "GET /?cost=600", demoKey), "tokens/month", 1_000_000)
	awaitCharged(g, 600)
	store.Do(t, "CL.ASSIGN", "acme", "LIMIT", "tokens", "month", "1000/month", "EX", 86400)
	p.wantTokens(p.passes(200, "GET /?cost=600", demoKey), "tokens/month", 400)
	awaitCharged(g, 1200)
	p.wantTokens(p.refuses(429, "GET /?cost=600", demoKey), "tokens/month", 0)

	store.Do(t, "CL.UNASSIGN", "acme", "LIMIT", "tokens", "month")
	store.Do(t, "CL.ASSIGN", "acme", "PLAN", "pro")
	p.passes(200, "GET /?cost=50%3Bago=3456000000", demoKey) // the application names a cost of last month
	awaitCharged(g, 1250)
	p.wantTokens(p.passes(200, "GET /?cost=0", demoKey), "tokens/month", 50_000_000-1200)
	store.Do(t, "CL.ASSIGN", "acme", "BLOCK")
	p.refuses(429, "GET /", demoKey)
}
