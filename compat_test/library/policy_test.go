package compat_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// No token of these policies comes back during a test: 18250d is longPeriod.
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
	writeText(t, path, limiterPolicies)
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

func (l *watchedLimiter) wantCheck(t testing.TB, want, id string, policies ...limiter.Policy) limiter.Decision {
	t.Helper()
	return wantPolicyOutcome(t, l.Check(t.Context(), id, policies...), want)
}

func (l *watchedLimiter) mustSettle(t testing.TB, d limiter.Decision, name string, cost int64) {
	t.Helper()
	if err := l.Settle(t.Context(), d, name, cost); err != nil {
		t.Error(err)
	}
}

// awaitCheck repeats a Free call until it has an outcome.
func (l *watchedLimiter) awaitCheck(t testing.TB, want, id, policy string) {
	t.Helper()
	eventually(t, want, failoverPatience, func() bool {
		return policyOutcome(l.Check(t.Context(), id, limiter.Policy{Name: policy, Free: true})) == want
	})
}

func TestLimiterPolicies(t *testing.T) {
	t.Parallel()
	onBothStores(t, func(t *testing.T, start storeStarter) {
		if strings.HasSuffix(t.Name(), "cluster") {
			testenv.SkipUnlessAll(t)
		}
		s, rules := start(t, limiterPolicyArguments(t)...), limiterPolicyRules
		if len(s) > 1 {
			rules += " +cluster|slots +asking"
		}
		l, support := openLimiter(t, limiter.Config{URL: s.addUser(t, rules)}), s[len(s)-1]
		for name, test := range map[string]func(*testing.T, *watchedLimiter, *storeNode, string){
			"limits": testPolicyLimits, "assignments": testPolicyAssignments, "costs": testPolicyCosts,
			"ages": testPolicyAges, "ban": testPolicyBan, "unknown": testUnknownPolicy, "identities": testPolicyIdentities,
			"HTTP": testPolicyOverHTTP, "gRPC": testPolicyOverGRPC,
		} {
			t.Run(name, func(t *testing.T) { test(t, l, support, identityOn(len(s)-1)) })
		}
		s.wantNothingRefused(t)
		if reports := l.healthReports(); len(reports) > 0 {
			t.Errorf("the store counts as failing: %v", reports)
		}
	})
}

func testPolicyLimits(t *testing.T, l *watchedLimiter, _ *storeNode, id string) {
	d := l.wantCheck(t, "allowed by store api/burst=2 api/quota=99", id, apiPolicy)
	want := limiter.Limit{Name: "api/burst", Key: id, Count: 10, Burst: 3, Period: longPeriod, Cost: 1}
	if s := d.Limits[d.Decisive]; s.Limit != want || s.Policy != "api" || s.Rule != "10/18250d burst 3" {
		t.Errorf("the decisive limit is %+v", s)
	}
	l.wantCheck(t, "allowed by store api/burst=0 api/quota=97", id, limiter.Policy{Name: "api", Cost: 2})
	d = l.wantCheck(t, "over by store tokens/quota=1000 api/burst=0 api/quota=97", id, limiter.Policy{Name: "tokens"}, apiPolicy)
	if d.Decisive != 1 || d.RetryAfter.Round(24*time.Hour) != longPeriod/10 {
		t.Errorf("limit %d refuses for %v", d.Decisive, d.RetryAfter)
	}
	l.wantCheck(t, "allowed by store api/burst=4 api/quota=96", id, proPolicy)
	l.wantCheck(t, "over by store api/burst=0 api/quota=96", id, limiter.Policy{Name: "api", Plan: strings.Repeat("\r\n:", 1e5)})
}

func testPolicyAssignments(t *testing.T, l *watchedLimiter, support *storeNode, id string) {
	support.do(t, "CL.ASSIGN", id, "PLAN", "pro")
	l.wantCheck(t, "allowed by store api/burst=7 api/quota=99", id, apiPolicy)
	support.do(t, "CL.ASSIGN", id, "LIMIT", "api", "quota", "1/18250d window")
	l.wantCheck(t, "over by store api/burst=7 api/quota=0", id, apiPolicy)
	support.do(t, "CL.ASSIGN", id, "LIMIT", "api", "quota", "50/month:15@Europe/Berlin")
	quota := l.wantCheck(t, "allowed by store api/burst=6 api/quota=49", id, apiPolicy).Limits[1]
	if quota.Calendar != limiter.Month || quota.FirstDay != 15 || quota.Zone.String() != "Europe/Berlin" {
		t.Errorf("the override is %+v", quota)
	}
	support.do(t, "CL.ASSIGN", id, "EXEMPT")
	l.mustSettle(t, l.wantCheck(t, "allowed by store", id, apiPolicy), "api", 5)
	support.do(t, "CL.ASSIGN", id, "BLOCK")
	if d := l.wantCheck(t, "blocked by store api", id, apiPolicy); d.RetryAfter != 0 {
		t.Errorf("a lasting block ends in %v", d.RetryAfter)
	}
}

func testPolicyCosts(t *testing.T, l *watchedLimiter, _ *storeNode, id string) {
	d := l.wantCheck(t, "allowed by store tokens/quota=900", id, limiter.Policy{Name: "tokens", Cost: 100})
	l.mustSettle(t, d, "tokens", 300)
	l.mustSettle(t, d, "tokens", 40)
	l.mustSettle(t, l.wantCheck(t, "allowed by store tokens/quota=960", id, tokensPolicy), "tokens", 60)
	wantPolicyOutcome(t, l.Charge(t.Context(), id, tokensPolicy, 900), "allowed by store tokens/quota=0")
	l.mustSettle(t, l.wantCheck(t, "over by store tokens/quota=0", id, tokensPolicy), "tokens", 60)
	wantPolicyOutcome(t, l.Charge(t.Context(), id, tokensPolicy, 50), "over by store tokens/quota=0")
	wantPolicyOutcome(t, l.Charge(t.Context(), id, tokensPolicy, -60), "allowed by store tokens/quota=10")
	// A cost beyond what a key can record must not come free.
	wantPolicyOutcome(t, l.Charge(t.Context(), id, apiPolicy, 1<<62), "over by store api/burst=0 api/quota=0")
}

func testPolicyAges(t *testing.T, l *watchedLimiter, _ *storeNode, id string) {
	budget := limiter.Policy{Name: "budget"}
	wantPolicyOutcome(t, l.ChargeAgo(t.Context(), id, budget, 300, time.Minute), "allowed by store budget/second=1000 budget/long=700")
	wantPolicyOutcome(t, l.ChargeAgo(t.Context(), id, budget, -100, time.Minute), "allowed by store budget/second=1000 budget/long=800")
}

func testPolicyBan(t *testing.T, l *watchedLimiter, _ *storeNode, id string) {
	l.wantCheck(t, "allowed by store login/tries=0", id, limiter.Policy{Name: "login", Cost: 2})
	for _, want := range []string{"over by store api/burst=3 api/quota=100 login/tries=0", "blocked by store login"} {
		if d := l.wantCheck(t, want, id, apiPolicy, loginPolicy); d.RetryAfter.Round(time.Hour) != 100*time.Hour {
			t.Errorf("%s for %v", want, d.RetryAfter)
		}
	}
	l.wantCheck(t, "allowed by store api/burst=2 api/quota=99", id, apiPolicy)
}

func testUnknownPolicy(t *testing.T, l *watchedLimiter, _ *storeNode, id string) {
	typo := limiter.Policy{Name: "apj"}
	for begun, calls := time.Now(), 0; calls < 5 || time.Since(begun) < 150*time.Millisecond; calls++ { // would open a breaker
		if d := l.wantCheck(t, "failed by fail_closed apj", id, typo); !errors.Is(d.Err, limiter.ErrUnknownPolicy) {
			t.Fatal(d.Err)
		}
	}
	typo.Fallback = []limiter.Limit{{Count: 5, Period: longPeriod}}
	l.wantCheck(t, "allowed by local apj/fallback=4", id, typo)
	if d := l.Charge(t.Context(), id, typo, 1); !errors.Is(d.Err, limiter.ErrUnknownPolicy) {
		t.Error(d.Err)
	}
	l.wantCheck(t, "allowed by store api/burst=2 api/quota=99", id, apiPolicy)
	waitFor(t, "the log has the policy", func() bool { return strings.Contains(l.logged(), "unknown policy 'apj'") })
}

func testPolicyIdentities(t *testing.T, l *watchedLimiter, _ *storeNode, id string) {
	long := strings.Repeat("x", 1024)
	for _, id := range []string{id, "{" + id + "}", id + "}", id + "\r\n", "", "{}", "\xff", long, long + "x", strings.Repeat(long, 99)} {
		l.wantCheck(t, "allowed by store api/burst=2 api/quota=99", id, apiPolicy)
	}
}

func testPolicyOverHTTP(t *testing.T, l *watchedLimiter, support *storeNode, id string) {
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
		l.mustSettle(t, d, "tokens", 600)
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
	support.do(t, "CL.ASSIGN", id, "EXEMPT")
	want(200, bare)
	support.do(t, "CL.RESET", id)
	support.do(t, "CL.ASSIGN", id, "BLOCK", "EX", 5500)
	bare["Retry-After"] = "5"
	want(429, bare)
	support.do(t, "CL.UNASSIGN", id, "BLOCK")
	support.do(t, "CL.ASSIGN", id, "BLOCK")
	bare["Retry-After"] = ""
	if body := want(429, bare); !strings.Contains(body, `["api"]`) {
		t.Error(body)
	}
}

func testPolicyOverGRPC(t *testing.T, l *watchedLimiter, support *storeNode, id string) {
	in, err := grpclimit.New(l.Limiter, grpclimit.Config{
		Policies: []limiter.Policy{searchPolicy}, Key: func(context.Context, string) string { return id },
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, message := range []string{"", `rate limit "search/all" exceeded`, `blocked in policy "search"`} {
		if i == 2 {
			support.do(t, "CL.ASSIGN", id, "BLOCK")
		}
		_, err := in.Unary(t.Context(), nil, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) { return nil, nil })
		if got := status.Convert(err); got.Message() != message || (got.Code() == codes.ResourceExhausted) != (i > 0) {
			t.Errorf("got %v, want %q", err, message)
		}
	}
}

func TestLimiterPoliciesInAnOutage(t *testing.T) {
	t.Parallel()
	n := startSingleStore(t, limiterPolicyArguments(t)...)[0]
	l := openLimiter(t, limiter.Config{URL: n.url()})
	l.wantCheck(t, "allowed by store api/burst=1 api/quota=98", "plain", limiter.Policy{Name: "api", Cost: 2})
	l.wantCheck(t, "allowed by store search/all=0 login/tries=1", "plain", searchPolicy, loginPolicy)
	before := l.wantCheck(t, "allowed by store tokens/quota=1000", "plain", tokensPolicy)
	l.mustSettle(t, before, "tokens", 700)
	l.Check(t.Context(), "banned", limiter.Policy{Name: "login", Cost: 2})
	l.wantCheck(t, "over by store login/tries=0", "banned", loginPolicy)
	l.Check(t.Context(), "twice", limiter.Policy{Name: "login", Cost: 2})
	l.wantCheck(t, "over by store api/burst=3 api/quota=100 login/tries=0", "twice", apiPolicy, loginPolicy)
	for _, id := range []string{"blocked", "freed"} {
		n.do(t, "CL.ASSIGN", id, "BLOCK")
		l.wantCheck(t, "blocked by store api", id, apiPolicy)
	}
	n.do(t, "CL.UNASSIGN", "freed", "BLOCK")
	l.Check(t.Context(), "freed", apiPolicy)
	n.do(t, "CL.ASSIGN", "exempt", "EXEMPT")
	n.do(t, "CL.ASSIGN", "raised", "LIMIT", "api", "burst", "50/18250d")
	for _, id := range []string{"exempt", "raised"} { // the last replies must not become everybody's
		l.Check(t.Context(), id, apiPolicy)
	}

	n.kill()
	l.wantCheck(t, "allowed by local api/burst=0 api/quota=97", "plain", apiPolicy)
	l.wantCheck(t, "over by local api/burst=0 api/quota=97", "plain", apiPolicy)
	l.wantCheck(t, "allowed by local api/burst=48 api/quota=98", "raised", apiPolicy)
	l.wantCheck(t, "allowed by local api/burst=2 api/quota=99", "new", apiPolicy)
	l.wantCheck(t, "allowed by local api/burst=1 api/quota=98", "new", apiPolicy) // past the shadow limit
	l.wantCheck(t, "allowed by local api/burst=1 api/quota=98", "freed", apiPolicy)
	l.wantCheck(t, "allowed by local", "exempt", apiPolicy)
	l.wantCheck(t, "blocked by local api", "blocked", apiPolicy)
	if d := l.wantCheck(t, "blocked by local login", "banned", loginPolicy); d.RetryAfter.Round(time.Hour) != 100*time.Hour {
		t.Errorf("the ban ends in %v", d.RetryAfter)
	}
	l.wantCheck(t, "blocked by local login", "twice", apiPolicy, loginPolicy)
	l.wantCheck(t, "allowed by local api/burst=2 api/quota=99", "twice", apiPolicy) // a ban is for one policy
	l.wantCheck(t, "allowed by fail_open search/all", "plain", searchPolicy)
	l.wantCheck(t, "failed by fail_closed login/tries", "plain", loginPolicy)

	unheard := proPolicy
	l.wantCheck(t, "failed by fail_closed api", "new", unheard)
	unheard.OnFailure = limiter.FailOpen
	l.wantCheck(t, "allowed by fail_open api", "new", unheard)
	unheard.Fallback = []limiter.Limit{{Count: 5, Period: time.Hour}}
	l.wantCheck(t, "allowed by local api/fallback=4", "new", unheard)

	if err := l.Settle(t.Context(), before, "tokens", 750); err == nil {
		t.Error("Settle has no error")
	}
	l.mustSettle(t, l.wantCheck(t, "allowed by local tokens/quota=240", "plain", limiter.Policy{Name: "tokens", Cost: 10}), "tokens", 200)
	wantPolicyOutcome(t, l.Charge(t.Context(), "plain", tokensPolicy, 50), "allowed by local tokens/quota=0")
	l.wantCheck(t, "over by local tokens/quota=0", "plain", tokensPolicy)
	wantPolicyOutcome(t, l.Charge(t.Context(), "plain", tokensPolicy, -20), "allowed by local tokens/quota=20")
	l.Charge(t.Context(), "unheard", proPolicy, 6)
	l.ChargeAgo(t.Context(), "late", limiter.Policy{Name: "budget"}, 9, time.Minute)

	n.start(t) // without its keys, so it has just the charges that were kept
	l.awaitCheck(t, "allowed by store budget/second=1000 budget/long=991", "late", "budget")
	l.awaitCheck(t, "allowed by store tokens/quota=720", "plain", "tokens")
	l.awaitCheck(t, "over by store api/burst=0 api/quota=94", "unheard", "api")
	if strings.Contains(l.logged(), "dropping") {
		t.Error("a charge was dropped")
	}
}

// TestLimiterPolicyRepliesLost: the store has a charge once, whatever the Limiter does next.
func TestLimiterPolicyRepliesLost(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s, trap := startSingleStore(t, limiterPolicyArguments(t)...), &replyTrap{}
	l := openLimiter(t, limiter.Config{URL: "redis://" + startFaultyProxy(t, s[0].address, trap.judge).address})
	l.Check(t.Context(), "alice", tokensPolicy)
	trap.arm("CL.CHECK", cutAtReply)
	l.mustSettle(t, l.wantCheck(t, "allowed by local tokens/quota=990", "alice", limiter.Policy{Name: "tokens", Cost: 10}), "tokens", 15)
	l.awaitCheck(t, "allowed by store tokens/quota=985", "alice", "tokens")
	trap.arm("CL.CHARGE", cutAtReply)
	wantPolicyOutcome(t, l.Charge(t.Context(), "alice", tokensPolicy, 100), "allowed by local tokens/quota=885")
	l.awaitCheck(t, "allowed by store tokens/quota=885", "alice", "tokens")
	l.Close() // sends whatever it has kept
	openLimiter(t, limiter.Config{URL: s.url()}).wantCheck(t, "allowed by store tokens/quota=885", "alice", tokensPolicy)
}

// TestLimiterPolicyInAMovingSlot leaves a slot between two masters, so that calls get ASK.
func TestLimiterPolicyInAMovingSlot(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startClusterStore(t, limiterPolicyArguments(t)...)
	source, target, id := s[0], s[1], identityOn(0)
	at := slot.Of([]byte(id))
	l := openLimiter(t, limiter.Config{URL: s.url()})
	source.do(t, "CL.ASSIGN", id, "PLAN", "pro")
	l.wantCheck(t, "allowed by store api/burst=7 api/quota=99", id, apiPolicy)
	target.do(t, "CLUSTER", "SETSLOT", at, "IMPORTING", source.id(t))
	source.do(t, "CLUSTER", "SETSLOT", at, "MIGRATING", target.id(t))
	l.wantCheck(t, "allowed by store api/burst=7 api/quota=99", id, limiter.Policy{Name: "api", Free: true})
	key := source.client.ClusterGetKeysInSlot(t.Context(), at, 1).Val()[0] // takes the identity's others along
	source.do(t, "MIGRATE", "127.0.0.1", target.port, key, 0, patience.Milliseconds())
	l.wantCheck(t, "allowed by store api/burst=6 api/quota=98", id, apiPolicy)
	wantPolicyOutcome(t, l.Charge(t.Context(), id, apiPolicy, 2), "allowed by store api/burst=4 api/quota=96")
	source.await(t, "errorstat_ASK", "INFO", "errorstats")
	for _, n := range []*storeNode{target, source} {
		n.do(t, "CLUSTER", "SETSLOT", at, "NODE", target.id(t))
	}
	l.wantCheck(t, "allowed by store api/burst=3 api/quota=95", id, apiPolicy)
	if l.logged() != "" {
		t.Error("redirections count as failures of a master")
	}
}

func TestLimiterPolicyThroughSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := limiterPolicyArguments(t, passwordArguments()...)
	master := startSingleStore(t, arguments...)[0]
	replica := startSingleStore(t, append(arguments, "--replicaof", fmt.Sprint("127.0.0.1 ", master.port))...)[0]
	replica.await(t, "master_link_status:up", "INFO", "replication")
	limiterStore{master, replica}.addUser(t, limiterPolicyRules)
	master.do(t, "CONFIG", "SET", "sync-replicas", "1")
	sentinel, _ := startLoneSentinel(t, master.port, downAfter)
	l := openLimiter(t, limiter.Config{URL: sentinelURL(t, sentinel, sentinelPassword)})
	master.do(t, "CL.ASSIGN", "alice", "PLAN", "pro")
	l.wantCheck(t, "allowed by store api/burst=7 api/quota=99", "alice", apiPolicy)

	master.kill()
	waitFor(t, "the Limiter does without the master", func() bool {
		l.Check(t.Context(), "bob", tokensPolicy)
		return len(l.healthReports()) > 0
	})
	l.Charge(t.Context(), "alice", apiPolicy, 2)
	l.awaitCheck(t, "allowed by store api/burst=5 api/quota=97", "alice", "api")
}

func TestLimiterBillingDay(t *testing.T) {
	t.Parallel()
	s := startSingleStore(t)
	l := openLimiter(t, limiter.Config{URL: s.url()})
	// A fortnight from now, so that no month ends during the test.
	day := min(time.Now().UTC().AddDate(0, 0, 14).Day(), 27) + 1
	lim, err := limiter.ParseRule(fmt.Sprintf("2/month:%d@Asia/Tokyo", day))
	if err != nil {
		t.Fatal(err)
	}
	lim.Name, lim.Key = "plan", "alice"
	l.mustAllow(t, lim, longLimit(limiter.GCRA, "other", "alice", 5))
	end := time.Now().Add(l.mustAllow(t, lim).Limits[0].ResetAfter).Round(time.Hour).In(lim.Zone)
	if end.Day() != day || end.Hour() != 0 {
		t.Errorf("the month ends on %v, want day %d", end, day)
	}
	if key := fmt.Sprintf("rl:{alice}:plan:w/month:%d@Asia/Tokyo", day); s[0].do(t, "EXISTS", key) != "1" {
		t.Errorf("there is no key %s", key)
	}
}

func TestLimiterResetsPolicies(t *testing.T) {
	onBothStores(t, func(t *testing.T, start storeStarter) {
		l, id := openLimiter(t, limiter.Config{URL: start(t, limiterPolicyArguments(t)...).url()}), newIdentity()
		l.awaitStore(t)
		for range 3 {
			l.Check(t.Context(), id, loginPolicy)
		}
		l.wantCheck(t, "blocked by store login", id, loginPolicy)
		l.wantCheck(t, "allowed by store api/burst=7 api/quota=99", id, proPolicy)
		if err := l.ResetPolicies(t.Context(), id, loginPolicy); err != nil {
			t.Error(err)
		}
		l.wantCheck(t, "allowed by store login/tries=1", id, loginPolicy)
		l.wantCheck(t, "allowed by store api/burst=6 api/quota=98", id, proPolicy)
		if err := l.ResetPolicies(t.Context(), id, limiter.Policy{Name: "logni"}); !errors.Is(err, limiter.ErrUnknownPolicy) {
			t.Errorf("a misspelt policy gets %v", err)
		}
	})
}
