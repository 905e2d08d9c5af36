package limiter

import (
	"testing"
	"testing/synctest"
	"time"
)

// clients/testdata/outages.json has the cases that all languages share.

func TestLateReplySettlesEachLimitOfACall(t *testing.T) {
	forEachAlgorithm(t, func(t *testing.T, f *fakeStore, lim Limit) {
		l, r := f.limiter(t, Config{})
		lim = costing(lim, 5)
		other := with(costing(daily, 30), func(l *Limit) { l.OnFailure = FailOpen })
		f.stop(fakeAddr)
		d := l.Allow(t.Context(), lim, other)
		settle(t, l, d, lim.Name, 9)
		settle(t, l, d, other.Name, 50)
		f.recover()
		settle(t, l, d, other.Name, 20)
		time.Sleep(untilFlush)
		if f.used(lim) != 9 || f.used(other) != 20 || r.tokensDropped.Load() != 0 {
			t.Errorf("%d and %d tokens are charged, and %d dropped", f.used(lim), f.used(other), r.tokensDropped.Load())
		}
	})
}

func TestCloseWaitsForLateReplies(t *testing.T) {
	for latency, want := range map[time.Duration]struct{ used, dropped int64 }{
		160 * time.Millisecond: {50, 0},
		30 * time.Second:       {0, 50},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, r := f.limiter(t, Config{})
			f.set(func() { f.latency = latency })
			settle(t, l, l.Allow(t.Context(), costing(daily, 30)), daily.Name, 50)
			l.Close()
			if f.used(daily) != want.used || r.tokensDropped.Load() != want.dropped {
				t.Errorf("%v away, %d tokens are charged and %d dropped", latency, f.used(daily), r.tokensDropped.Load())
			}
		})
	}
}
