package limiter

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestRejectedPolicyIsReportedAndCostsNoRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 10 * time.Millisecond
		f := newTicketStore()
		f.latency, f.intercept = roundTrip, func(addr string, args []string) string {
			if slices.Contains(args, "typo") {
				return "-ERR unknown policy 'typo'"
			}
			return f.answerTriples(addr, args)
		}
		l, r := f.limiter(t, Config{})
		decide := func() Decision {
			return l.Decide(t.Context(), "alice", Policy{Name: "Typo", OnFailure: FailOpen}, orgTokens)
		}
		decide()
		for range 50 {
			time.Sleep(700 * time.Millisecond)
			start := time.Now()
			if wantOwners(t, decide(), "typo@alice:fail_open *tokens/all@acme:store"); time.Since(start) >= 2*roundTrip {
				t.Fatalf("a call takes %v", time.Since(start))
			}
		}
		r.wantHealth(t, "policy typo false")
		f.serve()
		time.Sleep(time.Second)
		decide()
		time.Sleep(roundTrip)
		wantOwners(t, decide(), "*typo/all@alice:store tokens/all@acme:store")
		r.wantHealth(t, "policy typo false", "policy typo true")
	})
}

func TestSingleTimeoutIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		f.stop(fakeAddr)
		l.Allow(t.Context(), hourly)
		f.resume()
		time.Sleep(2 * time.Second)
		r.wantHealth(t, "some calls false")
		time.Sleep(5 * time.Second)
		r.wantHealth(t, "some calls false", "some calls true")
	})
}

// Plain rules time out at such distances, and open the breaker.
func TestDistantStoreDecidesPolicies(t *testing.T) {
	testenv.DefaultCases(t, "80")
	for _, c := range []struct{ roundTripMs, timeoutMs int }{{2, 0}, {10, 0}, {40, 0}, {80, 0}, {1200, 5000}} {
		testenv.Run(t, fmt.Sprint(c.roundTripMs), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTicketStore()
				f.latency, f.refused = time.Duration(c.roundTripMs)*time.Millisecond, []string{"acme"}
				l, _ := f.limiter(t, Config{Timeout: time.Duration(c.timeoutMs) * time.Millisecond})
				budget := Policy{Name: "tokens", OnFailure: FailOpen}
				var calls sync.WaitGroup
				for range 1000 {
					calls.Go(func() { l.Allow(t.Context(), ample) })
					calls.Go(func() {
						checked, reserved := l.Decide(t.Context(), "acme", budget), l.Reserve(t.Context(), "acme", budget)
						if (checked.Source != SourceStore || reserved.Source != SourceStore) && !t.Failed() {
							t.Errorf("the store has not decided: %v, %v", checked.Err, reserved.Err)
						}
					})
					time.Sleep(500 * time.Microsecond)
				}
				calls.Wait()
			})
		})
	}
}

func TestPolicyLeavesTimeForItsFailureMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTicketStore()
		l, _ := f.limiter(t, Config{})
		f.stop(fakeAddr)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		defer cancel()
		wantDecision(t, l.Decide(ctx, "acme", Policy{Name: "api", OnFailure: FailOpen}), "allowed by fail_open, error")
	})
}
