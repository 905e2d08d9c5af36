package limiter

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var paced = Limit{Name: "pace", Burst: 1, Count: 10, Period: time.Second}

// queueUp starts a Wait for each context, a millisecond apart. The function that it returns waits for
// them, and tells after how many milliseconds each was allowed, or -1.
func queueUp(l *Limiter, lim Limit, contexts ...context.Context) func() []int64 {
	start, times := time.Now(), make([]int64, len(contexts))
	var waiting sync.WaitGroup
	for i, ctx := range contexts {
		waiting.Go(func() {
			if times[i] = -1; l.Wait(ctx, lim).Allowed {
				times[i] = time.Since(start).Milliseconds()
			}
		})
		time.Sleep(time.Millisecond)
	}
	return func() []int64 { waiting.Wait(); return times }
}

func wantTimes(t *testing.T, got []int64, want ...int64) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("allowed after %d ms, want %d", got, want)
	}
}

func TestWaitServesInOrder(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		ctx := t.Context()
		short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		// The third caller's turn would be at its deadline, so it books none.
		wantTimes(t, queueUp(l, paced, ctx, short, short, ctx, ctx)(), 0, 100, -1, 200, 300)
	})
}

func TestCancelledWaitKeepsTheRate(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
		ctx := t.Context()
		leaving, cancel := context.WithCancel(ctx)
		time.AfterFunc(2500*time.Microsecond, cancel)
		wantTimes(t, queueUp(l, paced, ctx, leaving, ctx, ctx)(), 0, -1, 100, 200)

		leaving, cancel = context.WithCancel(ctx)
		time.AfterFunc(30*time.Millisecond, cancel)
		if d := l.Wait(leaving, paced); !d.OverLimit() || d.Err != context.Canceled || d.RetryAfter != 70*time.Millisecond {
			t.Errorf("got %s, %v", summary(d), d.Err)
		}
	})
}

func TestWaitTakesOneCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		queueUp(l, paced, ctx, ctx)()
		const command = "CL.PSCHEDULE rl:{%e}:pace:10/1s 0 10 1000 1 "
		if got := f.received(); !slices.Equal(got, []string{command + "999", command + "998"}) || r.decisions != 2 {
			t.Errorf("sent %q, and observed %d decisions", got, r.decisions)
		}
	})
}

func TestWaitWhileDegraded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newFakeStore(), t.Context()
		l, _ := f.limiter(t, Config{LocalShare: 0.5})
		f.answerAll("-LOADING")
		wantTimes(t, queueUp(l, paced, ctx, ctx, ctx)(), 0, 200, 400)
		wantDecision(t, l.Wait(ctx, paced), "allowed by local, 0 left, error")
		wantDecision(t, l.Wait(ctx, with(paced, func(l *Limit) { l.OnFailure = FailOpen })), "allowed by fail_open, error")
		wantDecision(t, l.Wait(ctx, with(paced, func(l *Limit) { l.OnFailure = FailClosed })), "failed by fail_closed, error")
	})
}

func TestWaitOnOlderStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, asked := newFakeStore(), 0
		f.intercept = func(_ string, args []string) string {
			if args[0] != "CL.PSCHEDULE" {
				return ""
			}
			asked++
			return "-ERR unknown command 'CL.PSCHEDULE'"
		}
		l, r := f.limiter(t, Config{})
		start := time.Now()
		for range 4 {
			wantDecision(t, l.Wait(t.Context(), paced), "allowed by store, 0 left")
		}
		if took := time.Since(start); took != 300*time.Millisecond || asked != 1 || r.logged("lacks CL.PSCHEDULE") != 1 || r.decisions != 4 {
			t.Errorf("took %v, asked %d times, observed %d, logged:\n%s", took, asked, r.decisions, &r.log)
		}
		f.answerAll("")
		time.Sleep(basicInterval)
		f.received()
		l.Wait(t.Context(), paced)
		if got := f.received(); !strings.HasPrefix(got[0], "CL.PSCHEDULE") {
			t.Errorf("after an upgrade, sent %q", got)
		}
	})
}

func TestWaitWithoutQueue(t *testing.T) {
	inEachMode(t, func(t *testing.T, l *Limiter, source string) {
		admitted(l, 3, logins)
		start := time.Now()
		short, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		wantDecision(t, l.Wait(short, logins), "over by "+source+", 0 left, retry in 1m0s, error")
		leaving, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		wantDecision(t, l.Wait(leaving, logins, hourly), "over by "+source+", 0 left, retry in 59s, error")
		wantDecision(t, l.Wait(t.Context(), logins, hourly), "allowed by "+source+", 2 left")
		if took := time.Since(start); took != time.Minute {
			t.Errorf("took %v, want 1m", took)
		}
		wantLeft(t, l, hourly, 4)

		// Waiters of low priority leave the headroom alone.
		high := with(paced, func(l *Limit) { l.Burst = 2 })
		done := queueUp(l, with(high, func(l *Limit) { l.Headroom = 0.5 }), t.Context(), t.Context(), t.Context())
		wantDecision(t, l.Allow(t.Context(), high), "allowed by "+source+", 0 left")
		done()
	})
}
