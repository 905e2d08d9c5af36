package limiter

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/internal/undo"
)

// clients/testdata/outages.json has the cases that all languages share.

func TestEveryKindOfCallIsChargedAfterAnOutage(t *testing.T) {
	bucket := Limit{Name: "mail", Key: "alice", Count: 100, Period: 1000 * time.Hour, Cost: 7}
	for name, call := range map[string]func(context.Context, *Limiter) Decision{
		"Allow":   func(ctx context.Context, l *Limiter) Decision { return l.Allow(ctx, bucket) },
		"Wait":    func(ctx context.Context, l *Limiter) Decision { return l.Wait(ctx, bucket) },
		"Wait, 2": func(ctx context.Context, l *Limiter) Decision { return l.Wait(ctx, hourly, bucket) },
		"Acquire": func(ctx context.Context, l *Limiter) Decision {
			permit, d := l.Acquire(ctx, exports, bucket)
			permit.Release()
			return d
		},
		"Decide": func(ctx context.Context, l *Limiter) Decision {
			return l.Decide(undo.With(ctx, new(undo.Func)), "alice", hourly, bucket)
		},
		"Reserve": func(ctx context.Context, l *Limiter) Decision {
			r := l.Reserve(ctx, "alice", bucket)
			r.Settle()
			return r.Decision
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, r := f.limiter(t, Config{})
			f.set(func() { f.down = true; f.cutConnections() })
			synctest.Wait()
			d := call(t.Context(), l)
			f.recover()
			time.Sleep(untilFlush)
			if !d.Allowed || f.used(bucket) != 7 || f.used(hourly) != 0 || r.tokensDropped.Load() != 0 {
				t.Errorf("%s is %s, and charged %d and %d, want 7 and 0; %d are dropped",
					name, summary(d), f.used(bucket), f.used(hourly), r.tokensDropped.Load())
			}
		})
	}
}

func TestUndoneCallOfAnOutageIsNotCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.answerAll(storeFails)
		l.Allow(t.Context(), costing(daily, 30))
		var takeBack undo.Func
		l.Decide(undo.With(t.Context(), &takeBack), "alice", costing(daily, 7))
		takeBack()
		f.recover()
		time.Sleep(untilFlush)
		if got := f.used(daily); got != 30 {
			t.Errorf("%d tokens are charged, want 30", got)
		}
	})
}

func TestUsageLeavesRoomForCharges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{MaxLocalBytes: minLocalBytes})
		f.set(func() { f.down = true; f.cutConnections() })
		synctest.Wait()
		for i := 0; r.tokensDropped.Load() == 0; i++ {
			l.Allow(t.Context(), with(daily, func(l *Limit) { l.Key = strconv.Itoa(i) }))
		}
		l.Debit(t.Context(), costing(daily, 30))
		f.recover()
		if got := f.used(daily); got != 30 {
			t.Errorf("%d tokens are charged, want 30", got)
		}
	})
}

// The commands have timed out or still wait when the notice comes, and the next master is there or not.
func TestClosingNoticeLosesNothing(t *testing.T) {
	for _, pause := range []time.Duration{10 * time.Millisecond, time.Second} {
		for _, restarts := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeStore()
				l, r := f.limiter(t, Config{})
				f.stop(fakeAddr)
				go l.Allow(t.Context(), costing(daily, 3))
				go l.Debit(t.Context(), costing(daily, 20))
				time.Sleep(pause)
				f.set(func() { f.down = restarts })
				f.closeAsPlanned()
				f.resume()
				time.Sleep(time.Second)
				f.set(func() { f.down = false })
				time.Sleep(2 * time.Second)
				if f.used(daily) != 23 || r.tokensDropped.Load() != 0 {
					t.Errorf("after %v, restarting %t: %d tokens are charged and %d dropped, want 23 and 0",
						pause, restarts, f.used(daily), r.tokensDropped.Load())
				}
			})
		}
	}
}

func TestDefaultTimeoutLeavesHalfOfADeadline(t *testing.T) {
	for _, c := range []struct{ timeout, deadline, want time.Duration }{
		{0, time.Minute, 100 * time.Millisecond},
		{0, 60 * time.Millisecond, 30 * time.Millisecond},
		{0, 8 * time.Millisecond, 5 * time.Millisecond},
		{50 * time.Millisecond, 60 * time.Millisecond, 50 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, _ := f.limiter(t, Config{Timeout: c.timeout})
			time.Sleep(time.Second)
			f.stop(fakeAddr)
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			start := time.Now()
			d := l.Allow(ctx, hourly)
			if took := time.Since(start).Round(time.Millisecond); !d.Allowed || took != c.want {
				t.Errorf("%+v: the call is %s after %v", c, summary(d), took)
			}
		})
	}
}

func TestFewCallsWaitForAStoreThatHangs(t *testing.T) {
	testenv.SkipUnlessAll(t) // it takes seconds
	const calls = 60_000     // in a minute
	for _, lim := range []LimitOrPolicy{ample, failing(ample, FailClosed), Policy{Name: "api", OnFailure: FailOpen}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, _ := f.limiter(t, Config{})
			f.answerAll(storeFails) // when the test has ended
			f.stop(fakeAddr)
			var slow atomic.Int64
			var running sync.WaitGroup
			for range calls {
				running.Go(func() {
					start := time.Now()
					if l.Decide(t.Context(), "alice", lim); time.Since(start) >= defaultTimeout {
						slow.Add(1)
					}
				})
				time.Sleep(time.Minute / calls)
			}
			running.Wait()
			if t.Logf("%d calls waited", slow.Load()); slow.Load() > calls/100 {
				t.Errorf("that is over 1%% of %d, for %+v", calls, lim)
			}
		})
	}
}

func TestRejectedLogin(t *testing.T) {
	for _, reply := range []string{"WRONGPASS no", "NOAUTH no", "DENIED protected mode", "ERR DB index is out of range"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			f.loginError = reply
			l, r := f.limiter(t, Config{})
			if err := l.LoginError(); !errors.Is(err, ErrLogin) {
				t.Errorf("after %s, LoginError is %v", reply, err)
			}
			if permit, d := l.Acquire(t.Context(), exports); permit != nil || !errors.Is(d.Err, ErrLogin) {
				t.Errorf("after %s, Acquire is %s: %v", reply, summary(d), d.Err)
			}
			wantDecision(t, l.Wait(t.Context(), hourly), "failed by fail_closed, error")
			open := Policy{Name: "api", OnFailure: FailOpen, Fallback: []Limit{hourly}}
			wantDecision(t, l.Check(t.Context(), "alice", open), "allowed by fail_open, error")

			time.Sleep(time.Second)
			f.answerAll("-ERR unknown policy 'api'") // to the charge for the call that has passed
			f.set(func() { f.loginError = "" })
			time.Sleep(time.Second)
			if err := l.LoginError(); err != nil || r.logged("until the login works") != 1 {
				t.Errorf("after %s has ended, LoginError is %v, and the log is %s", reply, err, &r.log)
			}
		})
	}
}

// A cluster's client logs in anew to read the slot map.
func TestLoginThatHasWorkedStaysAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore("a:1", "b:1")
		l, _ := f.limiter(t, Config{})
		f.set(func() { f.loginError = "WRONGPASS no"; f.cutConnections() })
		if d, _ := callFor(l, 3*time.Second, ample); d.Source != SourceLocal || l.LoginError() != nil {
			t.Errorf("got %s, and LoginError is %v", summary(d), l.LoginError())
		}
	})
}

// Each kind of call comes at the instant at which the store is back, long before a flush.
func TestQueuedUsageGoesFirst(t *testing.T) {
	deep := Limit{Name: "deep", Count: 100, Period: 100 * time.Hour}
	for name, call := range map[string]func(*Limiter, Limit) Decision{
		"a check": func(l *Limiter, lim Limit) Decision { return l.Allow(context.Background(), lim) },
		"several": func(l *Limiter, lim Limit) Decision { return l.Allow(context.Background(), ample, lim) },
		"a lease": func(l *Limiter, lim Limit) Decision { lim.Lease = true; return l.Allow(context.Background(), lim) },
		"a wait": func(l *Limiter, lim Limit) Decision {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			return l.Wait(ctx, lim)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, _ := f.limiter(t, Config{})
			f.answerAll("-LOADING")
			wantDecision(t, l.Allow(t.Context(), costing(deep, 100)), "allowed by local, 0 left, error")
			f.answerAll("")
			var calls sync.WaitGroup
			for range 20 {
				calls.Go(func() {
					if d := call(l, deep); d.Allowed {
						t.Errorf("%s: got %s", name, summary(d))
					}
				})
			}
			if calls.Wait(); f.used(deep) != 100 {
				t.Errorf("%s: the store has %d tokens, want 100", name, f.used(deep))
			}
		})
	}
}

// A charge without an ID is lost if it gets no reply, so a check must not send it to a silent store.
func TestCheckRisksNoQueuedCharge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.answerAll("-LOADING")
		l.Debit(t.Context(), costing(daily, 30))
		f.stop(fakeAddr)
		callFor(l, time.Second, failing(daily, FailClosed))
		f.set(f.cutConnections)
		f.resume() // what it has held gets LOADING, which nobody reads
		synctest.Wait()
		f.answerAll("")
		time.Sleep(2 * time.Second)
		if got := f.used(daily); got != 30 {
			t.Errorf("the store has %d tokens, want 30", got)
		}
	})
}
