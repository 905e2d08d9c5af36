package limiter

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestDenyCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		call := func(want string, change func(*Limit)) {
			t.Helper()
			wantDecision(t, l.Allow(t.Context(), with(hourly, change)), want)
		}
		cost := func(n int64) func(*Limit) { return func(l *Limit) { l.Cost = n } }
		call("allowed by store, 2 left", cost(3))
		call("over by store, 2 left, retry in 12m0s", cost(3))
		f.received()
		time.Sleep(999 * time.Millisecond)
		call("over by cache, 2 left, retry in 11m59.001s", cost(3))
		call("over by cache, 2 left, retry in 23m59.001s", cost(4))
		call("over by cache, 2 left", cost(6))
		call("over by cache, 0 left, retry in 11m59.001s", func(l *Limit) { l.Headroom = 0.4 })
		if d := l.Allow(t.Context(), daily, with(hourly, cost(3))); d.Decisive != 1 || d.Limits[0].Source != SourceNone {
			t.Errorf("got %+v", d)
		}
		if got := f.received(); len(got) != 0 {
			t.Errorf("the store received %q", got)
		}
		call("allowed by store, 1 left", cost(1))
		time.Sleep(time.Millisecond)
		call("over by store, 1 left, retry in 23m59s", cost(3))
		call("allowed by store, 3 left", func(l *Limit) { l.Burst, l.Cost = 10, 3 })
		call("over by store, 0 left, retry in 59m59s", cost(3))
	})
}

func TestDenyCacheEndsWithTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newFakeStore().limiter(t, Config{})
		lim := Limit{Name: "api", Burst: 1, Count: 3, Period: 100 * time.Millisecond}
		admitted(l, 3, lim)
		time.Sleep(100 * time.Millisecond / 3) // the store has rounded this up to 34 ms
		wantDecision(t, l.Allow(t.Context(), lim), "allowed by store, 0 left")
	})
}

func TestRefundAndResetClearTheDenyCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newFakeStore().limiter(t, Config{})
		first := l.Allow(t.Context(), hourly)
		for _, undo := range []func() error{
			func() error { return l.Settle(t.Context(), first, "api", 0) },
			func() error { return l.Reset(t.Context(), hourly) },
		} {
			time.Sleep(time.Millisecond)
			admitted(l, 10, hourly)
			if d := l.Allow(t.Context(), hourly); d.Source != SourceCache {
				t.Fatalf("got %s", summary(d))
			}
			if err := undo(); err != nil || !l.Allow(t.Context(), hourly).Allowed {
				t.Errorf("still refused; error %v", err)
			}
		}
	})
}

func TestDenyCacheRefusesWhileTheStoreIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		admitted(l, 6, failing(hourly, FailOpen))
		f.stop(fakeAddr)
		wantDecision(t, l.Allow(t.Context(), failing(hourly, FailOpen)), "over by cache, 0 left, retry in 12m0s")
	})
}
