package limiter

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSharedCounterIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, r := newFakeStore().limiter(t, Config{})
		for _, lim := range []Limit{
			daily, daily, with(daily, func(l *Limit) { l.Key, l.Count = "bob", 1 }),
			hourly, with(hourly, func(l *Limit) { l.Count = 1 }), // a bucket's key has its count
		} {
			l.Allow(t.Context(), lim)
		}
		if r.logged("share a counter") != 0 {
			t.Errorf("the log is %s", &r.log)
		}
		for range 2 {
			l.Allow(t.Context(), daily)
			l.Allow(t.Context(), with(daily, func(l *Limit) { l.Count = 1 }))
		}
		if r.logged("share a counter") != 1 || r.logged("limit=quota") != 1 {
			t.Errorf("the log is %s", &r.log)
		}
	})
}

func TestDistantStoreIsToldFromASilentOne(t *testing.T) {
	for latency, want := range map[time.Duration]int{time.Millisecond: 0, 160 * time.Millisecond: 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			f.latency = latency
			l, r := f.limiter(t, Config{})
			if want == 0 {
				f.stop(fakeAddr)
			}
			callFor(l, time.Second, ample)
			r.wantHealth(t, "a:1 false")
			if r.logged("timeout of 100ms: a round trip to this server takes 160ms, so raise the timeout") != want || r.logged("raise") != want {
				t.Errorf("%v away, the log is %s", latency, &r.log)
			}
		})
	}
}
