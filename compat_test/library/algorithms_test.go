package library_test

import (
	"context"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/limiter"
)

// TestLimiterAlgorithms uses every algorithm on real servers, as a user with the least ACL rules.
func TestLimiterAlgorithms(t *testing.T) {
	t.Parallel()
	harness.OnBothStores(t, func(t *testing.T, start harness.StoreStarter) {
		s := start(t, harness.PasswordArguments()...)
		config := limiter.Config{URL: s.AddUser(t, limiterClusterRules), DisableDenyCache: true}
		l, other := harness.OpenLimiter(t, config), harness.OpenLimiter(t, config)
		t.Run("mixed", func(t *testing.T) { testMixedAlgorithms(t, l) })
		t.Run("queue", func(t *testing.T) { testQueue(t, l, other) })
		t.Run("permits", func(t *testing.T) { testPermits(t, s, l, other) })
		s.WantNothingRefused(t)
		if l.Logged()+other.Logged() != "" {
			t.Error("a Limiter has logged a failure")
		}
	})
}

func testMixedAlgorithms(t *testing.T, l *harness.WatchedLimiter) {
	id := harness.NewIdentity()
	zone, err := time.LoadLocation("America/Argentina/Buenos_Aires")
	if err != nil {
		t.Fatal(err)
	}
	yearly := harness.LongLimit(limiter.Window, "api", id, 9)
	yearly.Period, yearly.Calendar, yearly.Zone = 0, limiter.Year, zone
	limits := []limiter.Limit{
		harness.LongLimit(limiter.Log, "api", id, 2), harness.LongLimit(limiter.Sliding, "api", id, 3),
		harness.LongLimit(limiter.GCRA, "api", id, 4), harness.LongLimit(limiter.Window, "api", id, 5), yearly,
	}
	l.MustAllow(t, limits...)
	if err := l.Settle(t.Context(), l.MustAllow(t, limits...), "api", 0); err != nil {
		t.Fatal(err)
	}
	l.MustAllow(t, limits...)
	d := l.MustRefuse(t, limits...)
	for _, s := range d.Limits[:4] { // a year may end during the test
		if s.Remaining != s.Count-2 || s.Exceeded != (s.Algorithm == limiter.Log) {
			t.Errorf("got %+v", s)
		}
	}
	before := time.Now()
	reset := l.MustAllow(t, yearly).Limits[0].ResetAfter
	if end := before.Add(reset).Round(time.Hour).In(zone); end.YearDay() != 1 || end.Hour() != 0 {
		t.Errorf("the year ends at %v", end)
	}
}

func testQueue(t *testing.T, l, other *harness.WatchedLimiter) {
	hourly := limiter.Limit{Name: "pace", Key: harness.NewIdentity(), Count: 1, Period: time.Hour, OnFailure: limiter.FailClosed}
	if d := l.Wait(t.Context(), hourly); !d.Allowed {
		t.Fatal(harness.VerdictOf(d))
	}
	leaving, cancel := context.WithCancel(t.Context())
	defer cancel()
	left := make(chan limiter.Decision, 1)
	go func() { left <- l.Wait(leaving, hourly) }()

	short, stop := context.WithTimeout(t.Context(), 30*time.Minute)
	defer stop()
	isThird := func() bool {
		d := other.Wait(short, hourly)
		return d.Err == context.DeadlineExceeded && d.RetryAfter.Round(time.Hour) == 2*time.Hour
	}
	harness.WaitFor(t, "the second call has booked its turn", isThird)
	cancel()
	if d := <-left; d.Allowed || d.Err != context.Canceled || !isThird() {
		t.Errorf("after the second call has left with %s, the next is not third", harness.VerdictOf(d))
	}
}

func testPermits(t *testing.T, s harness.Store, l, other *harness.WatchedLimiter) {
	lim := limiter.Limit{
		Name: "slow", Key: harness.IdentityOn(0), Algorithm: limiter.Concurrency, Count: 1, TTL: time.Hour, OnFailure: limiter.FailClosed,
	}
	first, d := l.Acquire(t.Context(), lim)
	if _, during := other.Acquire(t.Context(), lim); !d.Allowed || !during.OverLimit() {
		t.Fatalf("got %s, and then %s", harness.VerdictOf(d), harness.VerdictOf(during))
	}
	first.Release()
	lim.TTL = 600 * time.Millisecond
	second, d := other.Acquire(t.Context(), lim)
	defer second.Release()
	if !d.Allowed {
		t.Fatalf("after Release: %s", harness.VerdictOf(d))
	}
	s[0].Do(t, "DEL", "rl:{"+lim.Key+"}:slow:c")
	select {
	case <-second.Lost():
	case <-time.After(harness.Patience):
		t.Error("the holder has not learnt that its permit is gone")
	}
}
