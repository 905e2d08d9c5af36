package library_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

func startWithPolicies(t *testing.T, text string) *harness.StoreNode {
	file := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, file, text)
	return harness.StartSingleStore(t, "--policy-file", file)[0]
}

// TestLimiterLearnsPoliciesFromAssignedCallers: no reply to the program's own calls shows a policy's own limits.
func TestLimiterLearnsPoliciesFromAssignedCallers(t *testing.T) {
	t.Parallel()
	n := startWithPolicies(t, "tok month 1000/month fail closed\napi month 10000/month\njobs open 1 concurrent\njobs:pro open 9 concurrent\n")
	n.Do(t, "CL.ASSIGN", "acme", "CYCLE", "15")
	n.Do(t, "CL.ASSIGN", "staff", "EXEMPT")
	url := harness.Store{n}.AddUser(t, "~acme ~staff +cl.check +cl.charge +cl.reserve +cl.settle +ping") // for exact names only
	l := harness.OpenLimiter(t, limiter.Config{URL: url})
	tok := limiter.Policy{Name: "tok", Fallback: []limiter.Limit{harness.LongLimit(limiter.GCRA, "", "", 10)}}
	api, jobs := limiter.Policy{Name: "api"}, limiter.Policy{Name: "jobs"}
	l.Check(t.Context(), "acme", tok, api)
	l.Reserve(t.Context(), "staff", jobs).Settle()
	n.Await(t, "cmdstat_cl.charge:calls=2", "INFO", "commandstats")
	n.Await(t, "cmdstat_cl.settle:calls=2", "INFO", "commandstats")
	if stats := n.Do(t, "INFO", "commandstats"); regexp.MustCompile(`cmdstat_cl\..*_calls=[1-9]`).MatchString(stats) {
		t.Errorf("the server has rejected a question: %s", stats)
	}
	if d := l.Charge(t.Context(), "acme:cellserver-nobody", api, 1); d.Err == nil { // its reply comes after theirs
		t.Error("the user may charge tokens to a name that its patterns lack")
	}
	n.Kill()

	harness.WaitFor(t, "tok fails closed", func() bool { return l.Check(t.Context(), "new", tok).Source == limiter.SourceFailClosed })
	harness.WaitFor(t, "api counts locally", func() bool { return l.Check(t.Context(), "new", api).Allowed })
	harness.WaitFor(t, "jobs counts locally", func() bool { return l.Reserve(t.Context(), "new", jobs).Source == limiter.SourceLocal })
}

// TestLimiterSendsQueuedUsageFirst: a caller who has used up a month in an outage gets no call when the server is back.
func TestLimiterSendsQueuedUsageFirst(t *testing.T) {
	t.Parallel()
	testenv.AvoidMidnight(t)
	n := startWithPolicies(t, "api month 10/month\n")
	l := harness.OpenLimiter(t, limiter.Config{URL: n.URL()})
	month, api := limiter.Limit{Name: "month", Algorithm: limiter.Window, Calendar: limiter.Month, Count: 10}, limiter.Policy{Name: "api"}
	calls := []func(id string) limiter.Decision{
		func(id string) limiter.Decision { return l.Check(t.Context(), id, api) },
		func(id string) limiter.Decision { return l.Decide(t.Context(), id, month) },
		func(id string) limiter.Decision { return l.Decide(t.Context(), id, month, api) },
		func(id string) limiter.Decision { r := l.Reserve(t.Context(), id, api); r.Settle(); return r.Decision },
	}
	calls[2]("first")
	n.Kill()
	// Until the Limiter has seen the connection end, a call may have reached the server, and is not charged again.
	harness.WaitFor(t, "the outage is noticed", func() bool { return calls[2]("first").Err != nil && len(l.HealthReports()) > 0 })

	var allowed [4]atomic.Int64
	var callers sync.WaitGroup
	for i, call := range calls {
		for range 10 {
			call(fmt.Sprint("caller", i))
		}
		for range 4 {
			callers.Go(func() {
				for d := (limiter.Decision{}); d.Source != limiter.SourceStore && d.Source != limiter.SourceCache; {
					if d = call(fmt.Sprint("caller", i)); d.Allowed {
						allowed[i].Add(1)
					}
				}
			})
		}
	}
	n.Start(t)
	callers.Wait()
	for i := range allowed {
		if got := allowed[i].Load(); got > 0 {
			t.Errorf("kind %d: %d calls passed beyond the limit", i, got)
		}
	}
}

// TestLoginRecipe follows docs/how-to/logins.md, with logins whose password checks overlap.
func TestLoginRecipe(t *testing.T) {
	t.Parallel()
	policies := regexp.MustCompile("(?s)```conf\n(.*?)```").FindStringSubmatch(harness.ReadText(t, "../../docs/how-to/logins.md"))[1]
	n := startWithPolicies(t, policies)
	l := harness.OpenLimiter(t, limiter.Config{URL: n.URL()})
	byAddress, byAccount := limiter.Policy{Name: "login-address"}, limiter.Policy{Name: "login-account"}
	// atOnce returns how many of so many logins get to the password check.
	atOnce := func(logins int, address, account string, isRight bool) (checked int) {
		for range logins {
			if l.Decide(t.Context(), account, limiter.Policy{Name: byAddress.Name, Key: address}, byAccount).Allowed {
				checked++
			}
		}
		for i := 0; i < checked && isRight; i++ {
			l.Charge(t.Context(), address, byAddress, -1)
			l.ResetPolicies(t.Context(), account, byAccount)
		}
		return checked
	}
	for round := range 4 {
		if got := atOnce(10, "ip:service", "account:service", true); got != 5 || n.Used(t, "ip:service login-address") != 0 {
			t.Fatalf("round %d: %d of 10 right logins pass, want 5 and no failures", round, got)
		}
	}
	for i := range 25 { // more than the address may have at once
		atOnce(1, "ip:office", fmt.Sprint("account:", i), false)
	}
	for range 20 {
		l.Charge(t.Context(), "ip:office", byAddress, -1) // their passwords turn out to be right
	}
	if atOnce(1, "ip:office", "account:late", true) != 1 {
		t.Error("an address is locked out after its logins have succeeded")
	}
	for i, want := range []int{5, 5, 5, 5, 0} {
		if got := atOnce(30, "ip:attacker", fmt.Sprint("account:victim", i), false); got != want {
			t.Errorf("account %d: %d of 30 guesses are checked, want %d", i, got, want)
		}
	}
}
