package limiter

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func settle(t *testing.T, l *Limiter, d Decision, name string, cost int64) {
	t.Helper()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.Settle(ended, d, name, cost); err != nil {
		t.Fatal(err)
	}
}

func TestSettle(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		estimate := with(daily, func(l *Limit) { l.Cost = 30 })
		d := l.Allow(t.Context(), hourly, estimate)
		settle(t, l, d, "quota", 10)
		wantDecision(t, l.Allow(t.Context(), daily), "allowed by "+source+", 89 left")
		settle(t, l, d, "quota", 50) // a later total
		wantDecision(t, l.Allow(t.Context(), daily), "allowed by "+source+", 48 left")
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by "+source+", 3 left")

		settle(t, l, d, "api", 9)
		refused := l.Allow(t.Context(), hourly, estimate)
		wantDecision(t, refused, "over by "+source+", 0 left, retry in 1h12m0s")
		settle(t, l, refused, "quota", 0)
		settle(t, l, refused, "quota", 40)
		wantDecision(t, l.Allow(t.Context(), daily), "allowed by "+source+", 47 left")

		if l.Settle(t.Context(), d, "other", 1) == nil || l.Settle(t.Context(), d, "api", -1) == nil {
			t.Error("an unknown name or a negative cost was accepted")
		}
	})
}

func TestSettleDropsARefundToAnEndedWindow(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		perSecond := Limit{Name: "second", Key: "alice", Count: 10, Period: time.Second, Algorithm: Window, Cost: 4}
		for _, limits := range [][]Limit{{perSecond}, {perSecond, daily}} {
			time.Sleep(700 * time.Millisecond)
			inTime, late := l.Allow(t.Context(), limits...), l.Allow(t.Context(), limits...)
			time.Sleep(290 * time.Millisecond)
			settle(t, l, inTime, "second", 0)
			wantDecision(t, l.Allow(t.Context(), perSecond), "allowed by "+source+", 2 left")

			time.Sleep(10 * time.Millisecond)
			wantDecision(t, l.Allow(t.Context(), perSecond), "allowed by "+source+", 6 left")
			settle(t, l, late, "second", 0)
			settle(t, l, inTime, "second", 1) // a charge goes to the current window
			wantDecision(t, l.Allow(t.Context(), perSecond), "allowed by "+source+", 1 left")
			time.Sleep(time.Second)
		}
	})
}

func TestRefundThatIsStillQueuedAtTheWindowsEndIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{Timeout: 8 * time.Second})
		lim := with(daily, func(l *Limit) { l.Period = 10 * time.Second })
		d := l.Allow(t.Context(), lim)
		time.Sleep(9900 * time.Millisecond)
		f.stop(fakeAddr)
		go l.Allow(t.Context(), ample) // the refund waits for this batch
		synctest.Wait()
		f.received()
		settle(t, l, d, "quota", 0)
		f.resume()
		time.Sleep(time.Second)
		if got := f.received(); len(got) != 1 {
			t.Errorf("the store received %q", got)
		}
	})
}

func TestSettleWhileTheStoreIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{Timeout: 5 * time.Millisecond}) // so that the breaker stays closed
		byStore := l.Allow(t.Context(), daily)
		f.stop(fakeAddr)
		byLocal := l.Allow(t.Context(), daily)
		byNobody := l.Allow(t.Context(), failing(hourly, FailOpen))
		admitted(l, 14, ample) // no further batch can be in flight
		settle(t, l, byLocal, "quota", 10)
		settle(t, l, byNobody, "api", 5)
		if l.Settle(t.Context(), byStore, "quota", 21) == nil {
			t.Error("no error from a stopped store")
		}
		wantDecision(t, l.Allow(t.Context(), daily), "allowed by local, 68 left, error")

		f.resume()
		synctest.Wait()
		settle(t, l, byStore, "quota", 21)
		if got := f.used(daily); got != 22 { // 21, and the call that was sent before it timed out
			t.Errorf("the store has charged %d, want 22", got)
		}
		time.Sleep(time.Second)
		if got := f.used(daily); got != 32 { // the rest of that call's cost, and the call that was never sent
			t.Errorf("the store has charged %d, want 32", got)
		}
	})
}

func TestResetReportsFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		admitted(l, 2, hourly)
		if l.Reset(t.Context(), hourly, Limit{}) == nil || f.used(hourly) != 2 {
			t.Error("a Reset with an invalid limit took effect")
		}
		f.answerAll("-READONLY")
		admitted(l, 5, hourly)
		if l.Reset(t.Context(), hourly) == nil {
			t.Error("no error from a replica")
		}
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by local, 4 left, error")
	})
}
