package library_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// No token of these policies comes back during a test: 18250d is LongPeriod.
const limiterPolicies = `
api         burst   10/18250d burst 3
api         quota   100/18250d window
api         trial   1/18250d window   shadow
api:pro     burst   10/18250d burst 8
tokens      quota   1000/18250d window
login       tries   2/1h log   ban 100h   fail closed
search      all     1/18250d window   fail open
budget      second  1000/1s window
budget      long    1000/18250d window
`

// limiterPolicyRules are the least ACL rules for Check and Charge.
const limiterPolicyRules = "~* +cl.check +cl.charge +ping"

var (
	apiPolicy    = limiter.Policy{Name: "api"}
	proPolicy    = limiter.Policy{Name: "API", Plan: "Pro"}
	tokensPolicy = limiter.Policy{Name: "tokens", Free: true}
	loginPolicy  = limiter.Policy{Name: "login"}
	searchPolicy = limiter.Policy{Name: "search"}
)

func limiterPolicyArguments(t *testing.T, more ...string) []string {
	path := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, path, limiterPolicies)
	return append(more, "--policy-file", path)
}

// policyOutcome describes a decision: its verdict, its source, and what each limit has left.
func policyOutcome(d limiter.Decision) string {
	text := "failed"
	switch {
	case d.Allowed:
		text = "allowed"
	case d.Blocked && d.OverLimit():
		text = "blocked"
	case d.OverLimit():
		text = "over"
	}
	text += " by " + d.Source.String()
	for _, s := range d.Limits {
		if text += " " + s.Name; s.Source.Counted() && !d.Blocked {
			text += fmt.Sprint("=", s.Remaining)
		}
	}
	return text
}

func wantPolicyOutcome(t testing.TB, d limiter.Decision, want string) limiter.Decision {
	t.Helper()
	if got := policyOutcome(d); got != want || (d.Err == nil) != (d.Source == limiter.SourceStore) {
		t.Errorf("got %q with the error %v, want %q", got, d.Err, want)
	}
	return d
}

func wantCheck(t testing.TB, l *harness.WatchedLimiter, want, id string, policies ...limiter.Policy) limiter.Decision {
	t.Helper()
	return wantPolicyOutcome(t, l.Check(t.Context(), id, policies...), want)
}

func mustSettle(t testing.TB, l *harness.WatchedLimiter, d limiter.Decision, name string, cost int64) {
	t.Helper()
	if err := l.Settle(t.Context(), d, name, cost); err != nil {
		t.Error(err)
	}
}

// awaitCheck repeats a Free call until it has an outcome.
func awaitCheck(t testing.TB, l *harness.WatchedLimiter, want, id, policy string) {
	t.Helper()
	harness.Eventually(t, want, harness.FailoverPatience, func() bool {
		return policyOutcome(l.Check(t.Context(), id, limiter.Policy{Name: policy, Free: true})) == want
	})
}

func TestLimiterPolicies(t *testing.T) {
	t.Parallel()
	harness.OnBothStores(t, func(t *testing.T, start harness.StoreStarter) {
		if strings.HasSuffix(t.Name(), "cluster") {
			testenv.SkipUnlessAll(t)
		}
		s, rules := start(t, limiterPolicyArguments(t)...), limiterPolicyRules
		if len(s) > 1 {
			rules += " +cluster|slots +asking"
		}
		l, support := harness.OpenLimiter(t, limiter.Config{URL: s.AddUser(t, rules)}), s[len(s)-1]
		for name, test := range map[string]func(*testing.T, *harness.WatchedLimiter, *harness.StoreNode, string){
			"limits": testPolicyLimits, "assignments": testPolicyAssignments, "costs": testPolicyCosts,
			"ages": testPolicyAges, "ban": testPolicyBan, "unknown": testUnknownPolicy, "identities": testPolicyIdentities,
			"HTTP": testPolicyOverHTTP, "gRPC": testPolicyOverGRPC,
		} {
			t.Run(name, func(t *testing.T) { test(t, l, support, harness.IdentityOn(len(s)-1)) })
		}
		s.WantNothingRefused(t)
		if reports := l.HealthReports(); len(reports) == 0 ||
			slices.ContainsFunc(reports, func(r harness.HealthReport) bool { return r.Addr != "policy apj" }) {
			t.Errorf("want only the unknown policy reported, got %v", reports)
		}
	})
}

func testPolicyLimits(t *testing.T, l *harness.WatchedLimiter, _ *harness.StoreNode, id string) {
	d := wantCheck(t, l, "allowed by store api/burst=2 api/quota=99", id, apiPolicy)
	want := limiter.Limit{Name: "api/burst", Key: id, Count: 10, Burst: 3, Period: harness.LongPeriod, Cost: 1}
	if s := d.Limits[d.Decisive]; s.Limit != want || s.Policy != "api" || s.Rule != "10/18250d burst 3" {
		t.Errorf("the decisive limit is %+v", s)
	}
	wantCheck(t, l, "allowed by store api/burst=0 api/quota=97", id, limiter.Policy{Name: "api", Cost: 2})
	d = wantCheck(t, l, "over by store tokens/quota=1000 api/burst=0 api/quota=97", id, limiter.Policy{Name: "tokens"}, apiPolicy)
	if d.Decisive != 1 || d.RetryAfter.Round(24*time.Hour) != harness.LongPeriod/10 {
		t.Errorf("limit %d refuses for %v", d.Decisive, d.RetryAfter)
	}
	wantCheck(t, l, "allowed by store api/burst=4 api/quota=96", id, proPolicy)
	wantCheck(t, l, "over by store api/burst=0 api/quota=96", id, limiter.Policy{Name: "api", Plan: strings.Repeat("\r\n:", 1e5)})
}

func testPolicyAssignments(t *testing.T, l *harness.WatchedLimiter, support *harness.StoreNode, id string) {
	support.Do(t, "CL.ASSIGN", id, "PLAN", "pro")
	wantCheck(t, l, "allowed by store api/burst=7 api/quota=99", id, apiPolicy)
	support.Do(t, "CL.ASSIGN", id, "LIMIT", "api", "quota", "1/18250d window")
	wantCheck(t, l, "over by store api/burst=7 api/quota=0", id, apiPolicy)
	support.Do(t, "CL.ASSIGN", id, "LIMIT", "api", "quota", "50/month:15@Europe/Berlin")
	quota := wantCheck(t, l, "allowed by store api/burst=6 api/quota=49", id, apiPolicy).Limits[1]
	if quota.Calendar != limiter.Month || quota.FirstDay != 15 || quota.Zone.String() != "Europe/Berlin" {
		t.Errorf("the override is %+v", quota)
	}
	support.Do(t, "CL.ASSIGN", id, "EXEMPT")
	mustSettle(t, l, wantCheck(t, l, "allowed by store", id, apiPolicy), "api", 5)
	support.Do(t, "CL.ASSIGN", id, "BLOCK")
	if d := wantCheck(t, l, "blocked by store api", id, apiPolicy); d.RetryAfter != 0 {
		t.Errorf("a lasting block ends in %v", d.RetryAfter)
	}
}

func testPolicyCosts(t *testing.T, l *harness.WatchedLimiter, _ *harness.StoreNode, id string) {
	d := wantCheck(t, l, "allowed by store tokens/quota=900", id, limiter.Policy{Name: "tokens", Cost: 100})
	mustSettle(t, l, d, "tokens", 300)
	mustSettle(t, l, d, "tokens", 40)
	mustSettle(t, l, wantCheck(t, l, "allowed by store tokens/quota=960", id, tokensPolicy), "tokens", 60)
	wantPolicyOutcome(t, l.Charge(t.Context(), id, tokensPolicy, 900), "allowed by store tokens/quota=0")
	mustSettle(t, l, wantCheck(t, l, "over by store tokens/quota=0", id, tokensPolicy), "tokens", 60)
	wantPolicyOutcome(t, l.Charge(t.Context(), id, tokensPolicy, 50), "over by store tokens/quota=0")
	wantPolicyOutcome(t, l.Charge(t.Context(), id, tokensPolicy, -60), "allowed by store tokens/quota=10")
	// A cost beyond what a key can record must not come free.
	wantPolicyOutcome(t, l.Charge(t.Context(), id, apiPolicy, 1<<62), "over by store api/burst=0 api/quota=0")
}

func testPolicyAges(t *testing.T, l *harness.WatchedLimiter, _ *harness.StoreNode, id string) {
	budget := limiter.Policy{Name: "budget"}
	wantPolicyOutcome(t, l.ChargeAgo(t.Context(), id, budget, 300, time.Minute), "allowed by store budget/second=1000 budget/long=700")
	wantPolicyOutcome(t, l.ChargeAgo(t.Context(), id, budget, -100, time.Minute), "allowed by store budget/second=1000 budget/long=800")
}

func testPolicyBan(t *testing.T, l *harness.WatchedLimiter, _ *harness.StoreNode, id string) {
	wantCheck(t, l, "allowed by store login/tries=0", id, limiter.Policy{Name: "login", Cost: 2})
	for _, want := range []string{"over by store api/burst=3 api/quota=100 login/tries=0", "blocked by store login"} {
		if d := wantCheck(t, l, want, id, apiPolicy, loginPolicy); d.RetryAfter.Round(time.Hour) != 100*time.Hour {
			t.Errorf("%s for %v", want, d.RetryAfter)
		}
	}
	wantCheck(t, l, "allowed by store api/burst=2 api/quota=99", id, apiPolicy)
}

func testUnknownPolicy(t *testing.T, l *harness.WatchedLimiter, _ *harness.StoreNode, id string) {
	typo := limiter.Policy{Name: "apj"}
	for begun, calls := time.Now(), 0; calls < 5 || time.Since(begun) < 150*time.Millisecond; calls++ { // would open a breaker
		if d := wantCheck(t, l, "failed by fail_closed apj", id, typo); !errors.Is(d.Err, limiter.ErrUnknownPolicy) {
			t.Fatal(d.Err)
		}
	}
	typo.Fallback = []limiter.Limit{{Count: 5, Period: harness.LongPeriod}}
	wantCheck(t, l, "failed by fail_closed apj/fallback", id, typo)
	if d := l.Charge(t.Context(), id, typo, 1); !errors.Is(d.Err, limiter.ErrUnknownPolicy) {
		t.Error(d.Err)
	}
	wantCheck(t, l, "allowed by store api/burst=2 api/quota=99", id, apiPolicy)
	harness.WaitFor(t, "the log has the policy", func() bool { return strings.Contains(l.Logged(), "unknown policy 'apj'") })
}

func testPolicyIdentities(t *testing.T, l *harness.WatchedLimiter, _ *harness.StoreNode, id string) {
	long := strings.Repeat("x", 1024)
	for _, id := range []string{id, "{" + id + "}", id + "}", id + "\r\n", "", "{}", "\xff", long, long + "x", strings.Repeat(long, 99)} {
		wantCheck(t, l, "allowed by store api/burst=2 api/quota=99", id, apiPolicy)
	}
}

func testPolicyOverHTTP(t *testing.T, l *harness.WatchedLimiter, support *harness.StoreNode, id string) {
	limit, err := httplimit.New(l.Limiter, httplimit.Config{
		Key: func(*http.Request) string { return id },
		PoliciesFunc: func(r *http.Request) []limiter.Policy {
			return []limiter.Policy{{Name: "api", Plan: r.FormValue("plan")}, tokensPolicy}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	handler := limit(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		d, _ := httplimit.FromContext(r.Context(), "tokens")
		mustSettle(t, l, d, "tokens", 600)
	}))
	want := func(code int, fields map[string]string) string {
		t.Helper()
		w := httptest.NewRecorder()
		if handler.ServeHTTP(w, httptest.NewRequest("GET", "/?plan=pro", nil)); w.Code != code {
			t.Errorf("status %d, want %d", w.Code, code)
		}
		for name, start := range fields {
			if got := w.Header().Get(name); !strings.HasPrefix(got, start) || start == "" && got != "" {
				t.Errorf("%s: %q, want %q", name, got, start)
			}
		}
		return w.Body.String()
	}
	want(200, map[string]string{
		"RateLimit-Policy": `"api/burst";q=10;w=1576800000, "api/quota";q=100;w=1576800000, "tokens/quota";q=1000;w=1576800000`,
		"RateLimit":        `"api/burst";r=7;t=`, "X-RateLimit-Limit": "8",
	})
	want(200, map[string]string{"X-RateLimit-Remaining": "400"})
	if body := want(429, map[string]string{"Retry-After": "1"}); !strings.Contains(body, `["tokens/quota"]`) {
		t.Error(body)
	}
	bare := map[string]string{"RateLimit-Policy": "", "RateLimit": "", "X-RateLimit-Limit": "", "Retry-After": ""}
	support.Do(t, "CL.ASSIGN", id, "EXEMPT")
	want(200, bare)
	support.Do(t, "CL.RESET", id)
	support.Do(t, "CL.ASSIGN", id, "BLOCK", "EX", 5500)
	bare["Retry-After"] = "5"
	want(429, bare)
	support.Do(t, "CL.UNASSIGN", id, "BLOCK")
	support.Do(t, "CL.ASSIGN", id, "BLOCK")
	bare["Retry-After"] = ""
	if body := want(429, bare); !strings.Contains(body, `["api"]`) {
		t.Error(body)
	}
}

func testPolicyOverGRPC(t *testing.T, l *harness.WatchedLimiter, support *harness.StoreNode, id string) {
	in, err := grpclimit.New(l.Limiter, grpclimit.Config{
		Policies: []limiter.Policy{searchPolicy}, Key: func(context.Context, string) string { return id },
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, message := range []string{"", `rate limit "search/all" exceeded`, `blocked in policy "search"`} {
		if i == 2 {
			support.Do(t, "CL.ASSIGN", id, "BLOCK")
		}
		_, err := in.Unary(t.Context(), nil, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) { return nil, nil })
		if got := status.Convert(err); got.Message() != message || (got.Code() == codes.ResourceExhausted) != (i > 0) {
			t.Errorf("got %v, want %q", err, message)
		}
	}
}

func TestLimiterPoliciesInAnOutage(t *testing.T) {
	t.Parallel()
	n := harness.StartSingleStore(t, limiterPolicyArguments(t)...)[0]
	l := harness.OpenLimiter(t, limiter.Config{URL: n.URL()})
	wantCheck(t, l, "allowed by store api/burst=1 api/quota=98", "plain", limiter.Policy{Name: "api", Cost: 2})
	wantCheck(t, l, "allowed by store search/all=0 login/tries=1", "plain", searchPolicy, loginPolicy)
	before := wantCheck(t, l, "allowed by store tokens/quota=1000", "plain", tokensPolicy)
	mustSettle(t, l, before, "tokens", 700)
	l.Check(t.Context(), "banned", limiter.Policy{Name: "login", Cost: 2})
	wantCheck(t, l, "over by store login/tries=0", "banned", loginPolicy)
	l.Check(t.Context(), "twice", limiter.Policy{Name: "login", Cost: 2})
	wantCheck(t, l, "over by store api/burst=3 api/quota=100 login/tries=0", "twice", apiPolicy, loginPolicy)
	for _, id := range []string{"blocked", "freed"} {
		n.Do(t, "CL.ASSIGN", id, "BLOCK")
		wantCheck(t, l, "blocked by store api", id, apiPolicy)
	}
	n.Do(t, "CL.UNASSIGN", "freed", "BLOCK")
	l.Check(t.Context(), "freed", apiPolicy)
	n.Do(t, "CL.ASSIGN", "exempt", "EXEMPT")
	n.Do(t, "CL.ASSIGN", "raised", "LIMIT", "api", "burst", "50/18250d")
	for _, id := range []string{"exempt", "raised"} { // the last replies must not become everybody's
		l.Check(t.Context(), id, apiPolicy)
	}

	n.Kill()
	// The first call can still be written to the dead connection, and its usage would then be dropped. This one has none.
	wantCheck(t, l, "failed by fail_closed login/tries", "plain", loginPolicy)
	wantCheck(t, l, "allowed by local api/burst=0 api/quota=97", "plain", apiPolicy)
	wantCheck(t, l, "over by local api/burst=0 api/quota=97", "plain", apiPolicy)
	wantCheck(t, l, "allowed by local api/burst=48 api/quota=98", "raised", apiPolicy)
	wantCheck(t, l, "allowed by local api/burst=2 api/quota=99", "new", apiPolicy)
	wantCheck(t, l, "allowed by local api/burst=1 api/quota=98", "new", apiPolicy) // past the shadow limit
	wantCheck(t, l, "allowed by local api/burst=1 api/quota=98", "freed", apiPolicy)
	wantCheck(t, l, "allowed by local", "exempt", apiPolicy)
	wantCheck(t, l, "blocked by local api", "blocked", apiPolicy)
	if d := wantCheck(t, l, "blocked by local login", "banned", loginPolicy); d.RetryAfter.Round(time.Hour) != 100*time.Hour {
		t.Errorf("the ban ends in %v", d.RetryAfter)
	}
	wantCheck(t, l, "blocked by local login", "twice", apiPolicy, loginPolicy)
	wantCheck(t, l, "allowed by local api/burst=2 api/quota=99", "twice", apiPolicy) // a ban is for one policy
	wantCheck(t, l, "allowed by fail_open search/all", "plain", searchPolicy)
	wantCheck(t, l, "failed by fail_closed login/tries", "plain", loginPolicy)

	wantCheck(t, l, "allowed by local api/burst=2 api/quota=99", "newer", proPolicy) // an unheard plan has the policy's own limits
	unheard := limiter.Policy{Name: "budget"}
	wantCheck(t, l, "failed by fail_closed budget", "new", unheard)
	unheard.OnFailure = limiter.FailOpen
	wantCheck(t, l, "allowed by fail_open budget", "new", unheard)
	unheard.Fallback = []limiter.Limit{{Count: 5, Period: time.Hour}}
	wantCheck(t, l, "allowed by local budget/fallback=4", "new", unheard)

	if err := l.Settle(t.Context(), before, "tokens", 750); err == nil {
		t.Error("Settle has no error")
	}
	mustSettle(t, l, wantCheck(t, l, "allowed by local tokens/quota=240", "plain", limiter.Policy{Name: "tokens", Cost: 10}), "tokens", 200)
	wantPolicyOutcome(t, l.Charge(t.Context(), "plain", tokensPolicy, 50), "allowed by local tokens/quota=0")
	wantCheck(t, l, "over by local tokens/quota=0", "plain", tokensPolicy)
	wantPolicyOutcome(t, l.Charge(t.Context(), "plain", tokensPolicy, -20), "allowed by local tokens/quota=20")
	l.Charge(t.Context(), "unheard", proPolicy, 6)
	l.ChargeAgo(t.Context(), "late", limiter.Policy{Name: "budget"}, 9, time.Minute)

	n.Start(t) // without its keys, so it has just the charges that were kept
	awaitCheck(t, l, "allowed by store budget/second=1000 budget/long=991", "late", "budget")
	awaitCheck(t, l, "allowed by store tokens/quota=720", "plain", "tokens")
	awaitCheck(t, l, "over by store api/burst=0 api/quota=94", "unheard", "api")
	if strings.Contains(l.Logged(), "dropping") {
		t.Error("a charge was dropped")
	}
}

// TestLimiterPolicyRepliesLost: a check is repeated once. The store has a charge once, whatever the Limiter does next.
func TestLimiterPolicyRepliesLost(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s, trap := harness.StartSingleStore(t, limiterPolicyArguments(t)...), &harness.ReplyTrap{}
	l := harness.OpenLimiter(t, limiter.Config{URL: "redis://" + harness.StartFaultyProxy(t, s[0].Address, trap.Judge).Address})
	l.Check(t.Context(), "alice", tokensPolicy)
	trap.Arm("CL.CHECK", harness.CutAtReply)
	mustSettle(t, l, wantCheck(t, l, "allowed by store tokens/quota=980", "alice", limiter.Policy{Name: "tokens", Cost: 10}), "tokens", 15)
	awaitCheck(t, l, "allowed by store tokens/quota=975", "alice", "tokens")
	trap.Arm("CL.CHARGE", harness.CutAtReply)
	wantPolicyOutcome(t, l.Charge(t.Context(), "alice", tokensPolicy, 100), "allowed by local tokens/quota=875")
	awaitCheck(t, l, "allowed by store tokens/quota=875", "alice", "tokens")
	l.Close() // sends whatever it has kept
	wantCheck(t, harness.OpenLimiter(t, limiter.Config{URL: s.URL()}), "allowed by store tokens/quota=875", "alice", tokensPolicy)
}

// TestLimiterPolicyInAMovingSlot leaves a slot between two masters, so that calls get ASK.
func TestLimiterPolicyInAMovingSlot(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := harness.StartClusterStore(t, limiterPolicyArguments(t)...)
	source, target, id := s[0], s[1], harness.IdentityOn(0)
	at := slot.Of([]byte(id))
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL()})
	source.Do(t, "CL.ASSIGN", id, "PLAN", "pro")
	wantCheck(t, l, "allowed by store api/burst=7 api/quota=99", id, apiPolicy)
	target.Do(t, "CLUSTER", "SETSLOT", at, "IMPORTING", source.ID(t))
	source.Do(t, "CLUSTER", "SETSLOT", at, "MIGRATING", target.ID(t))
	wantCheck(t, l, "allowed by store api/burst=7 api/quota=99", id, limiter.Policy{Name: "api", Free: true})
	key := source.Client.ClusterGetKeysInSlot(t.Context(), at, 1).Val()[0] // takes the identity's others along
	source.Do(t, "MIGRATE", "127.0.0.1", target.Port, key, 0, harness.Patience.Milliseconds())
	wantCheck(t, l, "allowed by store api/burst=6 api/quota=98", id, apiPolicy)
	wantPolicyOutcome(t, l.Charge(t.Context(), id, apiPolicy, 2), "allowed by store api/burst=4 api/quota=96")
	source.Await(t, "errorstat_ASK", "INFO", "errorstats")
	for _, n := range []*harness.StoreNode{target, source} {
		n.Do(t, "CLUSTER", "SETSLOT", at, "NODE", target.ID(t))
	}
	wantCheck(t, l, "allowed by store api/burst=3 api/quota=95", id, apiPolicy)
	if l.Logged() != "" {
		t.Error("redirections count as failures of a master")
	}
}

func TestLimiterPolicyThroughSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := limiterPolicyArguments(t, harness.PasswordArguments()...)
	master := harness.StartSingleStore(t, arguments...)[0]
	replica := harness.StartSingleStore(t, append(arguments, "--replicaof", fmt.Sprint("127.0.0.1 ", master.Port))...)[0]
	replica.Await(t, "master_link_status:up", "INFO", "replication")
	harness.Store{master, replica}.AddUser(t, limiterPolicyRules)
	master.Do(t, "CONFIG", "SET", "sync-replicas", "1")
	sentinel, _ := harness.StartLoneSentinel(t, master.Port, harness.DownAfter)
	l := harness.OpenLimiter(t, limiter.Config{URL: sentinelURL(t, sentinel, harness.SentinelPassword)})
	master.Do(t, "CL.ASSIGN", "alice", "PLAN", "pro")
	wantCheck(t, l, "allowed by store api/burst=7 api/quota=99", "alice", apiPolicy)

	master.Kill()
	harness.WaitFor(t, "the Limiter does without the master", func() bool {
		l.Check(t.Context(), "bob", tokensPolicy)
		return len(l.HealthReports()) > 0
	})
	l.Charge(t.Context(), "alice", apiPolicy, 2)
	awaitCheck(t, l, "allowed by store api/burst=5 api/quota=97", "alice", "api")
}

func TestLimiterBillingDay(t *testing.T) {
	t.Parallel()
	testenv.AvoidMidnight(t, "Asia/Tokyo")
	s := harness.StartSingleStore(t)
	l := harness.OpenLimiter(t, limiter.Config{URL: s.URL()})
	const day = 15
	lim, err := limiter.ParseRule(fmt.Sprintf("2/month:%d@Asia/Tokyo", day))
	if err != nil {
		t.Fatal(err)
	}
	lim.Name, lim.Key = "plan", "alice"
	l.MustAllow(t, lim, harness.LongLimit(limiter.GCRA, "other", "alice", 5))
	end := time.Now().Add(l.MustAllow(t, lim).Limits[0].ResetAfter).Round(time.Hour).In(lim.Zone)
	if end.Day() != day || end.Hour() != 0 {
		t.Errorf("the month ends on %v, want day %d", end, day)
	}
	if key := fmt.Sprintf("rl:{alice}:plan:w/month:%d@Asia/Tokyo", day); s[0].Do(t, "EXISTS", key) != "1" {
		t.Errorf("there is no key %s", key)
	}
}

func TestLimiterResetsPolicies(t *testing.T) {
	harness.OnBothStores(t, func(t *testing.T, start harness.StoreStarter) {
		l, id := harness.OpenLimiter(t, limiter.Config{URL: start(t, limiterPolicyArguments(t)...).URL()}), harness.NewIdentity()
		l.AwaitStore(t)
		for range 3 {
			l.Check(t.Context(), id, loginPolicy)
		}
		wantCheck(t, l, "blocked by store login", id, loginPolicy)
		wantCheck(t, l, "allowed by store api/burst=7 api/quota=99", id, proPolicy)
		if err := l.ResetPolicies(t.Context(), id, loginPolicy); err != nil {
			t.Error(err)
		}
		wantCheck(t, l, "allowed by store login/tries=1", id, loginPolicy)
		wantCheck(t, l, "allowed by store api/burst=6 api/quota=98", id, proPolicy)
		if err := l.ResetPolicies(t.Context(), id, limiter.Policy{Name: "logni"}); !errors.Is(err, limiter.ErrUnknownPolicy) {
			t.Errorf("a misspelt policy gets %v", err)
		}
	})
}
