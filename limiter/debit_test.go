package limiter

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func costing(lim Limit, cost int64) Limit {
	lim.Cost, lim.Free = cost, cost == 0
	return lim
}

func TestBudgetChargedAfterwards(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		look := costing(daily, 0)
		wantDecision(t, l.Allow(t.Context(), look), "allowed by "+source+", 100 left")
		wantDecision(t, l.Debit(ended, costing(daily, 70)), "allowed by "+source+", 30 left")
		wantDecision(t, l.Debit(t.Context(), costing(daily, 30)), "allowed by "+source+", 0 left")
		wantDecision(t, l.Allow(t.Context(), look), "allowed by "+source+", 0 left")

		over := "over by " + source + ", 0 left, retry in 24h0m0s"
		wantDecision(t, l.Debit(t.Context(), costing(daily, 40), hourly), over)
		wantDecision(t, l.Allow(t.Context(), look, hourly), over)
		wantDecision(t, l.Allow(t.Context(), costing(hourly, 0)), "allowed by "+source+", 4 left")

		wantDecision(t, l.Credit(t.Context(), costing(daily, 39)), over)
		wantDecision(t, l.Credit(t.Context(), costing(daily, 11)), "allowed by "+source+", 10 left")
		wantDecision(t, l.Allow(t.Context(), look), "allowed by "+source+", 10 left")
		wantDecision(t, l.Credit(t.Context(), costing(daily, math.MaxInt64)), "allowed by "+source+", 100 left")
		wantDecision(t, l.Debit(t.Context(), costing(daily, math.MaxInt64)), over)
	})
}

func TestDebtOfABucketDrains(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		wantDecision(t, l.Debit(t.Context(), costing(hourly, 7)), "over by "+source+", 0 left, retry in 36m0s")
		wantDecision(t, l.Allow(t.Context(), costing(hourly, 0)), "over by "+source+", 0 left, retry in 24m0s")
		time.Sleep(24 * time.Minute)
		d := l.Allow(t.Context(), costing(hourly, 0))
		wantDecision(t, d, "allowed by "+source+", 0 left")
		settle(t, l, d, hourly.Name, 1)
		wantDecision(t, l.Allow(t.Context(), costing(hourly, 0)), "over by "+source+", 0 left, retry in 12m0s")
	})
}

func TestDebitFollowsTheFailureMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{LocalShare: 0.5})
		f.stop(fakeAddr)
		for mode, want := range map[FailureMode]Source{
			FailLocal: SourceLocal, FailOpen: SourceFailOpen, FailClosed: SourceFailClosed,
		} {
			lim := with(costing(daily, 60), func(l *Limit) { l.OnFailure = mode })
			if d := l.Debit(t.Context(), lim); d.Source != want || d.Err == nil ||
				d.Allowed != (mode == FailOpen) || d.OverLimit() != (mode == FailLocal) {
				t.Errorf("mode %d: %s", mode, summary(d))
			}
		}
		if d := l.Allow(t.Context(), costing(daily, 0)); !d.OverLimit() {
			t.Errorf("the local debt does not refuse: %s", summary(d))
		}
	})
}

func TestFreeCallWithACostIsInvalid(t *testing.T) {
	lim := with(daily, func(l *Limit) { l.Free, l.Cost = true, 1 })
	if d := inProcess(t, Config{}).Debit(t.Context(), lim); d.Allowed || !errors.Is(d.Err, ErrInvalidLimit) {
		t.Errorf("got %s", summary(d))
	}
}
