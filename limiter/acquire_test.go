package limiter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var exports = Limit{Name: "export", Key: "alice", Count: 2, Algorithm: Concurrency, TTL: 3 * time.Second}

func wantPermit(t *testing.T, l *Limiter, want string, limits ...Limit) *Permit {
	t.Helper()
	permit, d := l.Acquire(t.Context(), limits...)
	if wantDecision(t, d, want); (permit != nil) != d.Allowed {
		t.Errorf("%s, with the permit %v", summary(d), permit)
	}
	return permit
}

func isLost(p *Permit) bool {
	synctest.Wait()
	select {
	case <-p.Lost():
		return true
	default:
		return false
	}
}

// wantHeld checks the places of exports that are taken in the store.
func (f *fakeStore) wantHeld(t *testing.T, want int64) {
	t.Helper()
	synctest.Wait()
	f.set(func() {
		f.engine.Advance(time.Now().UnixNano())
		key := f.key("rl:{alice}:export:c")
		if s, err := f.engine.PermitStanding(&key, 1000); err != nil || 1000-s.Remaining != want {
			t.Errorf("the store has %d places taken, want %d (%v)", 1000-s.Remaining, want, err)
		}
	})
}

func TestPermitLastsUntilReleased(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		ctx, cancel := context.WithCancel(t.Context())
		first, _ := l.Acquire(ctx, exports)
		cancel()
		second := wantPermit(t, l, "allowed by "+source+", 0 left", exports)
		time.Sleep(10 * exports.TTL)
		wantPermit(t, l, "over by "+source+", 0 left, retry in 1s", exports).Release()
		first.Release()
		third := wantPermit(t, l, "allowed by "+source+", 0 left", exports)
		first.Release()
		wantPermit(t, l, "over by "+source+", 0 left, retry in 1s", exports)
		second.Release()
		wantPermit(t, l, "over by "+source+", 0 left, retry in 1s", with(exports, func(l *Limit) { l.Headroom = 0.5 }))
		wantPermit(t, l, "over by "+source+", 0 left", with(exports, func(l *Limit) { l.Headroom = 0.9 }))
		third.Release()
		if isLost(first) || isLost(second) || isLost(nil) || len(l.permits.all)+len(l.permits.held) != 0 {
			t.Errorf("a permit was lost, or these are left: %v", l.permits.held)
		}
		l.permits.running.Wait() // no goroutine is left
	})
}

func TestPermitsAndTokensAreAllOrNothing(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		team := with(exports, func(l *Limit) { l.Key, l.Count = "team", 1 })
		held := wantPermit(t, l, "allowed by "+source+", 2 left", logins, exports, team) // the places are not decisive
		wantPermit(t, l, "over by "+source+", 0 left, retry in 1s", logins, exports, team)
		wantLeft(t, l, logins, 2)
		held.Release()
		admitted(l, 2, logins)
		if permit, d := l.Acquire(t.Context(), exports, logins); permit != nil || d.Decisive != 1 || d.Limits[0].Remaining != 2 {
			t.Errorf("got %+v", d)
		}
		wantPermit(t, l, "allowed by "+source+", 1 left", exports).Release()
		if permit, d := l.Acquire(t.Context(), hourly); permit != nil || !d.Allowed {
			t.Errorf("without a Concurrency limit: %s", summary(d))
		}
	})
}

func TestPermitsNeverExceedTheLimit(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		var inFlight, passed atomic.Int64
		var callers sync.WaitGroup
		for caller := range 8 {
			callers.Go(func() {
				for call := range 20 {
					permit, d := l.Acquire(t.Context(), exports)
					if d.Allowed {
						if passed.Add(1); inFlight.Add(1) > exports.Count {
							t.Error("too many calls are in flight")
						}
					}
					time.Sleep(time.Duration((caller+call)%5) * time.Second)
					if d.Allowed {
						inFlight.Add(-1)
					}
					permit.Release()
				}
			})
		}
		if callers.Wait(); passed.Load() < 10 {
			t.Errorf("only %d calls passed", passed.Load())
		}
	})
}

func TestPermitIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		permit := wantPermit(t, l, "allowed by store, 1 left", exports)
		f.answerAll("-LOADING")
		time.Sleep(2 * time.Second)
		f.answerAll("")
		time.Sleep(5 * time.Second)
		if f.wantHeld(t, 1); isLost(permit) {
			t.Error("lost in an outage that was shorter than the TTL")
		}
		f.set(func() { f.engine.Flush(0) })
		if time.Sleep(time.Second); !isLost(permit) {
			t.Error("not lost, though the store has forgotten it")
		}
		permit.Release()

		permit = wantPermit(t, l, "allowed by store, 1 left", exports)
		f.stop(fakeAddr)
		if time.Sleep(exports.TTL - time.Millisecond); isLost(permit) {
			t.Error("lost before the TTL has passed")
		}
		if time.Sleep(time.Millisecond); !isLost(permit) {
			t.Error("not lost when the TTL has passed")
		}
		start := time.Now()
		if permit.Release(); time.Since(start) > l.config.Timeout {
			t.Errorf("Release took %v", time.Since(start))
		}
		l.permits.running.Wait() // it gives up
		if held, lost := r.permitsHeld.Load(), r.permitsLost.Load(); held != 0 || lost != 2 {
			t.Errorf("the Observer counts %d places as held and %d as lost, want 0 and 2", held, lost)
		}
	})
}

func TestUnansweredAcquireIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.set(func() { f.latency = 200 * time.Millisecond })
		ending, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if permit, d := l.Acquire(ending, exports); permit != nil || d.Allowed || d.Err != context.DeadlineExceeded {
			t.Errorf("got %s, %v", summary(d), d.Err)
		}
		permit := wantPermit(t, l, "allowed by local, 1 left, error", exports)
		time.Sleep(time.Second)
		f.wantHeld(t, 0)
		if got := fmt.Sprint(f.received()); strings.Count(got, "CL.ACQUIRE") != 2 || strings.Count(got, "CL.RELEASE") != 2 {
			t.Errorf("sent %s", got)
		}
		time.Sleep(exports.TTL)
		if permit.Release(); len(f.received()) != 0 {
			t.Error("a local permit was renewed or released in the store")
		}
	})
}

func TestFailedReleaseIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		permit := wantPermit(t, l, "allowed by store, 1 left", exports)
		f.answerAll("-LOADING")
		permit.Release()
		time.Sleep(500 * time.Millisecond)
		f.wantHeld(t, 1)
		f.answerAll("")
		time.Sleep(500 * time.Millisecond)
		f.wantHeld(t, 0)
	})
}

func TestPermitsWhileDegraded(t *testing.T) {
	for _, reply := range []string{"-LOADING", "-ERR unknown command 'CL.ACQUIRE'"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, _ := f.limiter(t, Config{LocalShare: 0.5})
			lim := with(exports, func(l *Limit) { l.Count = 4 })
			wantPermit(t, l, "allowed by store, 3 left", lim)
			f.answerAll(reply)
			local := wantPermit(t, l, "allowed by local, 0 left, error", lim)
			wantPermit(t, l, "over by local, 0 left, retry in 1s, error", lim)
			wantPermit(t, l, "allowed by fail_open, error", with(lim, func(l *Limit) { l.OnFailure = FailOpen })).Release()
			wantPermit(t, l, "failed by fail_closed, error", with(lim, func(l *Limit) { l.OnFailure = FailClosed }))
			local.Release()
			wantPermit(t, l, "allowed by local, 0 left, error", lim)
			if got := fmt.Sprint(f.received()); strings.Contains(got, "CL.RELEASE") {
				t.Errorf("places that the store has not granted were released: %s", got)
			}
		})
	}
}

func TestCloseEndsPermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		onStore, _ := f.limiter(t, Config{})
		for source, l := range map[string]*Limiter{"store": onStore, "local": inProcess(t, Config{})} {
			permit := wantPermit(t, l, "allowed by "+source+", 1 left", exports)
			if l.Close(); !isLost(permit) {
				t.Errorf("%s: the holder is not told", source)
			}
			permit.Release()
			wantPermit(t, l, "failed by none, error", exports)
		}
		f.wantHeld(t, 0)
	})
}

func TestInvalidConcurrency(t *testing.T) {
	for want, changes := range map[string][]func(*Limit){
		"1 to 1000": {func(l *Limit) { l.Count = 0 }, func(l *Limit) { l.Count = 1001 }},
		"no Period": {func(l *Limit) { l.Period = time.Second }},
		"TTL must": {
			func(l *Limit) { l.TTL = minTTL - time.Millisecond }, func(l *Limit) { l.TTL = maxTTL + time.Millisecond },
			func(l *Limit) { l.TTL++ },
		},
		"has a TTL":      {func(l *Limit) { l.Algorithm, l.Period = Log, time.Second }},
		"one place":      {func(l *Limit) { l.Cost = 2 }, func(l *Limit) { l.Free = true }},
		"Lease or Split": {func(l *Limit) { l.Lease = true }, func(l *Limit) { l.Split = 2 }},
		"no Burst":       {func(l *Limit) { l.Burst = 3 }},
		"Calendar":       {func(l *Limit) { l.Calendar = Day }},
	} {
		for _, change := range changes {
			if err := Validate(with(exports, change)); !errors.Is(err, ErrInvalidLimit) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error about %q", err, want)
			}
		}
	}
	l, ctx := inProcess(t, Config{}), t.Context()
	for _, ttl := range []time.Duration{0, minTTL, maxTTL} {
		wantPermit(t, l, "allowed by local, 999 left", with(exports, func(l *Limit) { l.Count, l.TTL = 1000, ttl })).Release()
	}
	for _, err := range []error{
		l.Allow(ctx, exports).Err, l.Wait(ctx, exports).Err, l.Debit(ctx, exports).Err, l.Credit(ctx, exports).Err, l.Reset(ctx, exports),
	} {
		if !errors.Is(err, ErrInvalidLimit) || !strings.Contains(err.Error(), "only Acquire") {
			t.Errorf("got %v", err)
		}
	}
	if _, d := l.Acquire(ctx, exports); l.Settle(ctx, d, exports.Name, 1) == nil {
		t.Error("a Concurrency limit was settled")
	}
}
