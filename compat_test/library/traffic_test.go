package library_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/limiter"
)

// limiterTraffic is a stream of calls that each have keys of their own, so that the store shows
// what every single call was charged.
type limiterTraffic struct {
	stop func()

	mu        sync.Mutex
	decisions []limiter.Decision
	allowed   int
}

// startTraffic calls in the background, for the identities that next returns. They may repeat.
func startTraffic(t testing.TB, l *harness.WatchedLimiter, next func() string) *limiterTraffic {
	running, cancel := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	traffic := &limiterTraffic{stop: func() { cancel(); callers.Wait() }}
	t.Cleanup(traffic.stop)
	for caller := range 8 {
		callers.Go(func() {
			for ; running.Err() == nil; time.Sleep(4 * time.Millisecond) {
				name, id := harness.NewIdentity(), next()
				bucket := harness.LongLimit(limiter.GCRA, name, id, 10)
				window := harness.LongLimit(limiter.Window, name, id, 10)
				other := harness.LongLimit(limiter.Window, name+"-other", next(), 10)
				calls := [][]limiter.Limit{{bucket}, {window}, {bucket, window}, {bucket, other}}
				traffic.record(l.Allow(t.Context(), calls[caller%len(calls)]...))
			}
		})
	}
	return traffic
}

func (tr *limiterTraffic) record(d limiter.Decision) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.decisions = append(tr.decisions, d)
	if d.Allowed {
		tr.allowed++
	}
}

func (tr *limiterTraffic) allowedSoFar() int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.allowed
}

// flows waits until the store has allowed some more calls.
func (tr *limiterTraffic) flows(t testing.TB) {
	t.Helper()
	want := tr.allowedSoFar() + 100
	harness.Eventually(t, "calls are allowed", harness.FailoverPatience, func() bool { return tr.allowedSoFar() >= want })
}

// wantChargedOnce ends the traffic. No call may be charged twice, and the store must remember each
// that it allowed. It returns the calls that failed.
func (tr *limiterTraffic) wantChargedOnce(t testing.TB, s harness.Store) (failed []limiter.Decision) {
	t.Helper()
	failed, _ = tr.wantChargedAtMost(t, s, 1)
	return failed
}

// wantChargedAtMost also counts the limits that were charged more than once.
func (tr *limiterTraffic) wantChargedAtMost(t testing.TB, s harness.Store, times int64) (failed []limiter.Decision, repeated int) {
	t.Helper()
	tr.stop()
	var limits []limiter.Limit
	for _, d := range tr.decisions {
		for _, status := range d.Limits {
			limits = append(limits, status.Limit)
		}
	}
	charged := s.Charged(t, limits...)
	for _, d := range tr.decisions {
		for i, tokens := range charged[:len(d.Limits)] {
			if tokens > 1 {
				repeated++
			}
			if tokens > times || d.Allowed && tokens == 0 {
				t.Fatalf("%s is charged %d times by a call with %s", harness.StoredKeyOf(d.Limits[i].Limit), tokens, harness.VerdictOf(d))
			}
		}
		charged = charged[len(d.Limits):]
		if !d.Allowed {
			failed = append(failed, d)
		}
		if !d.Allowed && (d.Err == nil || d.Source != limiter.SourceFailClosed) {
			t.Fatalf("a call within its limits has %s", harness.VerdictOf(d))
		}
	}
	t.Logf("%d of %d calls failed", len(failed), len(tr.decisions))
	return failed, repeated
}

// wantAllChargedOnce is wantChargedOnce for events that callers should not notice.
func (tr *limiterTraffic) wantAllChargedOnce(t testing.TB, s harness.Store) {
	t.Helper()
	if failed := tr.wantChargedOnce(t, s); len(failed) > 0 {
		t.Errorf("%d calls failed, the first with %v", len(failed), failed[0].Err)
	}
}
