package limiter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/rule/notation"
)

func TestDecideIsOneCommandOnOneServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newTicketStore(), t.Context()
		l, r := f.limiter(t, Config{})
		d := l.Decide(ctx, "alice", orgTokens, perUser, Policy{Name: "Tokens", Free: true})
		f.want(t, "CL.MCHECK acme tokens 20 rl:{alice}:calls:5/1h 5/1h 1 alice tokens 0")
		wantOwners(t, d, "*tokens/all@acme:store calls@alice:store tokens/all@alice:store")

		settle(t, l, d, "tokens", 25)
		f.want(t, "CL.CHARGE acme tokens 5", "CL.CHARGE alice tokens 25")

		// One caller and one kind need no new command.
		l.Decide(ctx, "alice", perUser)
		l.Decide(ctx, "alice", orgTokens)
		l.Check(ctx, "alice", apiPolicy, orgTokens)
		f.want(t, "CL.PTHROTTLE rl:{alice}:calls:5/1h 4 5 3600000 1", "CL.CHECK acme tokens 20", "CL.MCHECK alice api 1 acme tokens 20")
		if r.decisions != 4 {
			t.Errorf("%d decisions are observed, want 4", r.decisions)
		}

		l.Decide(ctx, "alice", Policy{Name: "5/1h"}, orgTokens)
		f.want(t, "CL.MCHECK alice 5 1h 1 acme tokens 20") // a policy, and no rule on the key alice
	})
}

func TestStepsStopAtTheFirstRefusal(t *testing.T) {
	for name, masters := range map[string][]string{"cluster": {"a:1", "b:1"}, "not known to be one": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTicketStore(masters...)
				f.bySlot = true
				l, _ := f.limiter(t, Config{})
				decide := func(refused ...string) Decision {
					f.set(func() { f.refused = refused })
					return l.Decide(t.Context(), "alice", apiPolicy, orgTokens, perUser)
				}
				const user = " alice api 1 rl:{alice}:calls:5/1h 5/1h 1"
				wantOwners(t, decide(), "*api/all@alice:store tokens/all@acme:store calls@alice:store")
				f.want(t, "CL.RESERVE A 5000"+user, "CL.CHECK acme tokens 20")

				wantOwners(t, decide("alice"), "*api/all@alice:store calls@alice:store")
				f.want(t, "CL.RESERVE B 5000"+user)

				d := decide("acme")
				wantOwners(t, d, "api/all@alice:store *tokens/all@acme:store calls@alice:store")
				f.want(t, "CL.RESERVE C 5000"+user, "CL.CHECK acme tokens 20", "CL.SETTLE C 120000 0"+strings.ReplaceAll(user, " 1", " 0"))
				if !d.OverLimit() || d.RetryAfter != 30*time.Second || d.Limits[0].Remaining != 51 {
					t.Errorf("got %+v", d)
				}
			})
		})
	}
}

func TestRefusedUserNeverHoldsTheOrganisationsTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore("a:1", "b:1")
		l, _ := f.limiter(t, Config{DisableDenyCache: true})
		user, org := f.limitAt("a:1", hourly), f.limitAt("b:1", daily)
		admitted(l, 5, user)
		for _, outage := range []bool{false, true} {
			if f.received(); outage {
				f.stop("a:1")
			}
			if admitted(l, 3, user, org) != 0 || slices.ContainsFunc(f.received(), func(c string) bool { return strings.Contains(c, org.Name) }) {
				t.Errorf("outage %t: the organisation's limit was asked", outage)
			}
		}
	})
}

func TestLimitsThatNeedNoTripleOrCannotHaveOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newTicketStore(), t.Context()
		l, _ := f.limiter(t, Config{})
		zero := Limit{Name: "zero", MayBeZero: true, Period: time.Hour}
		wantOwners(t, l.Decide(ctx, "alice", orgTokens, perUser, zero), "calls@alice:none *zero@alice:local")
		f.want(t)

		unlimited := Limit{Name: "all", Unlimited: true, Algorithm: Window, Period: time.Second}
		wantOwners(t, l.Decide(ctx, "alice", unlimited, orgTokens, perUser), "all@alice:none *tokens/all@acme:store calls@alice:store")
		f.want(t, "CL.MCHECK acme tokens 20 rl:{alice}:calls:5/1h 5/1h 1", "CL.PDEBIT rl:{alice}:all:w/1s WINDOW 1000000000 1000 1")

		f.set(func() { f.refused = []string{"rl:{alice}:calls:5/1h"} })
		wantOwners(t, l.Decide(ctx, "alice", unlimited, orgTokens, perUser), "all@alice:none tokens/all@acme:store *calls@alice:store")
		wantOwners(t, l.Decide(ctx, "alice", orgTokens, perUser), "*calls@alice:cache")
		f.want(t, "CL.MCHECK acme tokens 20 rl:{alice}:calls:5/1h 5/1h 1")

		f.set(func() { f.refused = []string{"acme"} })
		withLease := with(daily, func(l *Limit) { l.Lease = true })
		if d := l.Decide(ctx, "alice", withLease, orgTokens); !d.OverLimit() || d.Decisive != 1 || f.used(daily) != 0 {
			t.Errorf("%s, and %d tokens stay charged", owners(d), f.used(daily))
		}
	})
}

func TestNotationMeansTheRuleOfAllow(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, lim := range []Limit{
		{Count: 3, Burst: 7, Period: 1500 * time.Millisecond}, {Count: 100, Period: 24 * time.Hour, Headroom: 0.25},
		{Count: maxTokens, Period: maxRefill}, {Count: 9, Period: 7 * 24 * time.Hour, Algorithm: Window, Headroom: 0.5},
		{Count: 9, Period: time.Minute, Algorithm: Sliding}, {Count: 9, Period: time.Minute, Algorithm: Log},
		{Count: 9, Algorithm: Window, Calendar: Month, FirstDay: 15, Zone: berlin}, {Count: 9, Algorithm: Window, Calendar: Day},
	} {
		lim.setDefaults()
		rule := lim.storeRule(whole)
		parsed, err := notation.Parse(notationOf(rule))
		got, want := parsed.Limit(), rule.InMilliseconds()
		if want.Window { // these play no part
			got.MaxBurst = 0
		}
		if want.Calendar != nil {
			got.Period = want.Period
		}
		if err != nil || got != want {
			t.Errorf("%s is %+v, want %+v; %v", notationOf(rule), got, want, err)
		}
	}
}

func TestDecideOnAStoreWithoutTriples(t *testing.T) {
	for _, refusal := range []string{"-ERR unknown command 'CL.MCHECK'", "-NOPERM User app has no permissions to run the 'cl.mcheck' command"} {
		synctest.Test(t, func(t *testing.T) {
			f := newTicketStore()
			f.refused = []string{"acme"}
			f.intercept = func(addr string, args []string) string {
				if args[0] == "CL.MCHECK" {
					return refusal
				}
				return f.answerTriples(addr, args)
			}
			l, r := f.limiter(t, Config{})
			for range 20 {
				wantDecision(t, l.Decide(t.Context(), "alice", apiPolicy, hourly, orgTokens), "over by store, 0 left, retry in 30s")
				f.want(t, "CL.CHECK alice api 1", "CL.PTHROTTLE rl:{alice}:api:5/1h 4 5 3600000 1", "CL.CHECK acme tokens 20",
					"CL.CHARGE alice api -1 AGO 0", "CL.PDEBIT rl:{alice}:api:5/1h 4 5 3600000 -1")
				time.Sleep(time.Second)
			}
			tries := len(slices.DeleteFunc(f.received(), func(c string) bool { return !strings.HasPrefix(c, "CL.MCHECK") }))
			if r.wantHealth(t); tries != 2 || r.logged("\n") != 1 || r.logged("plain checks") != 1 {
				t.Errorf("CL.MCHECK is tried %d times, and the log is:\n%s", tries, &r.log)
			}
		})
	}
}

func TestDecideInAnOutageIsAllOrNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, masters := range [][]string{nil, {"a:1", "b:1"}} {
			f := newFakeStore(masters...)
			failing, _ := f.limiter(t, Config{})
			f.answerAll(storeFails)
			for _, l := range []*Limiter{failing, inProcess(t, Config{})} {
				org := orgTokens
				org.Fallback = []Limit{{Count: 50, Period: 1000 * time.Hour}}
				for _, want := range []bool{true, true, false, false} {
					if d := l.Decide(t.Context(), "alice", perUser, org); d.Allowed != want || d.Source != SourceLocal {
						t.Errorf("got %s, want allowed %t", summary(d), want)
					}
				}
				if left := l.Decide(t.Context(), "alice", perUser).Limits[0].Remaining; left != 2 {
					t.Errorf("%d calls are left, want 2", left)
				}

				// A cost of 0 passes a rule that is used up, and no such policy.
				l.Decide(t.Context(), "alice", costing(perUser, 2), Policy{Name: "tokens", Key: "acme", Cost: 9, Fallback: org.Fallback})
				org.Cost, org.Free = 0, true
				if d := l.Decide(t.Context(), "alice", costing(perUser, 0), org); !d.Allowed {
					t.Errorf("got %s", owners(d))
				}
			}
		}
	})
}

func TestBlockOfOneOfSeveralCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newTicketStore(), t.Context()
		f.blocked = []string{"alice"}
		l, _ := f.limiter(t, Config{})
		call := []LimitOrPolicy{perUser, orgTokens, apiPolicy}
		if d := l.Decide(ctx, "alice", call...); !d.Blocked || !d.OverLimit() || owners(d) != "calls@alice:none *api@alice:store" {
			t.Errorf("got %s", owners(d))
		}
		f.answerAll(storeFails)
		if !l.Decide(ctx, "alice", call...).Blocked || !l.Decide(ctx, "bob", call...).Allowed || !l.Check(ctx, "acme", orgTokens).Allowed {
			t.Error("in an outage, want Alice blocked and not her organisation")
		}
		f.set(func() { f.blocked = nil })
		f.serve()
		time.Sleep(time.Second)
		l.Decide(ctx, "alice", call...)
		if f.answerAll(storeFails); l.Decide(ctx, "alice", call...).Blocked {
			t.Error("a block that was lifted is still in force")
		}
	})
}

func TestInvalidMixedCalls(t *testing.T) {
	l := inProcess(t, Config{})
	many := []LimitOrPolicy{perUser}
	for i := range 64 {
		many = append(many, Policy{Name: fmt.Sprint("p", i), OnFailure: FailOpen})
	}
	if d := l.Decide(t.Context(), "alice", many[:64]...); !d.Allowed || len(d.Limits) != 64 {
		t.Errorf("64 of them: %s", summary(d))
	}
	for fault, test := range map[string]struct {
		call     []LimitOrPolicy
		decisive string
	}{
		"only 64":        {many, "calls"},
		"Name is empty":  {[]LimitOrPolicy{apiPolicy, perUser, nil}, ""},
		"policy twice":   {[]LimitOrPolicy{apiPolicy, Policy{Name: "API", Key: "alice"}, perUser}, "api"},
		"has it twice":   {[]LimitOrPolicy{perUser, apiPolicy, with(perUser, func(l *Limit) { l.Key = "alice" })}, "calls"},
		"without spaces": {[]LimitOrPolicy{Policy{Name: "a b"}, perUser}, "a b"},
	} {
		for _, d := range []Decision{l.Decide(t.Context(), "alice", test.call...), l.Reserve(t.Context(), "alice", test.call...).Decision} {
			if d.Allowed || !errors.Is(d.Err, ErrInvalidLimit) || !strings.Contains(d.Err.Error(), fault) || d.Limits[d.Decisive].Name != test.decisive {
				t.Errorf("%s: got %s, %v", fault, owners(d), d.Err)
			}
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if d := l.Decide(ended, "alice", apiPolicy, orgTokens); d.Allowed || d.Err != context.Canceled || d.Decisive != 0 {
		t.Errorf("got %+v", d)
	}
}

func TestUnknownPolicyLeavesOtherCallersToTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		f.intercept = func(addr string, args []string) string {
			if slices.Contains(args, "typo") {
				return "-ERR unknown policy 'typo'"
			}
			return f.answerTriples(addr, args)
		}
		l, _ := f.limiter(t, Config{})
		d := l.Decide(t.Context(), "alice", perUser, Policy{Name: "typo", OnFailure: FailOpen}, orgTokens)
		wantOwners(t, d, "*calls@alice:store typo@alice:fail_open tokens/all@acme:store")
		if !d.Allowed || !errors.Is(d.Err, ErrUnknownPolicy) {
			t.Errorf("got %s, %v", summary(d), d.Err)
		}
	})
}

// An earlier step is a CL.RESERVE, which unlike CL.MCHECK grants a place.
func TestDecideInAClusterHoldsNoPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		f.bySlot = true
		l, _ := f.limiter(t, Config{})
		if d := l.Decide(t.Context(), "alice", streamsFor, orgTokens); d.Allowed || !errors.Is(d.Err, ErrUnknownPolicy) {
			t.Errorf("got %s, %v", summary(d), d.Err)
		}
		f.want(t, "CL.RESERVE A 5000 alice streams 1", "CL.SETTLE A 120000 0 alice streams 0")
	})
}
