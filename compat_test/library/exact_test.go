package library_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// openTwenty returns twenty Limiters, as twenty instances of a service would have.
func openTwenty(t testing.TB, url string) (limiters []*harness.WatchedLimiter) {
	t.Helper()
	for i := range 20 {
		limiters = append(limiters, harness.OpenLimiter(t, limiter.Config{URL: url, DisableDenyCache: i%2 == 0}))
	}
	return limiters
}

// offerCalls divides calls among the Limiters, which make them all at once. It returns how many
// were allowed, and how many of those by a lease.
func offerCalls(t testing.TB, limiters []*harness.WatchedLimiter, calls int64, limits ...limiter.Limit) (allowed, leased int64) {
	var callers sync.WaitGroup
	const callersEach = 2
	for i := range callersEach * len(limiters) {
		callers.Go(func() {
			for range calls / int64(callersEach*len(limiters)) {
				d := limiters[i/callersEach].Allow(t.Context(), limits...)
				if d.Err != nil {
					t.Error(harness.VerdictOf(d))
					return
				}
				if d.Allowed {
					atomic.AddInt64(&allowed, 1)
				}
				if d.Allowed && d.Source == limiter.SourceLease {
					atomic.AddInt64(&leased, 1)
				}
			}
		})
	}
	callers.Wait()
	return allowed, leased
}

// TestLimiterAdmitsExactly: twenty Limiters on one key admit the limit, no more and no less.
func TestLimiterAdmitsExactly(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	harness.OnBothStores(t, func(t *testing.T, start harness.StoreStarter) {
		s := start(t)
		limiters := openTwenty(t, s.URL())
		for algorithm, name := range harness.AlgorithmNames {
			t.Run(name, func(t *testing.T) { testAdmitsExactly(t, s, limiters, algorithm) })
		}
	})
}

func testAdmitsExactly(t *testing.T, s harness.Store, limiters []*harness.WatchedLimiter, algorithm limiter.Algorithm) {
	count := testenv.Size[int64](500, 20_000)
	admits := func(t *testing.T, want int64, limits ...limiter.Limit) {
		t.Helper()
		if got, _ := offerCalls(t, limiters, 3*count, limits...); got != want {
			t.Errorf("%d calls are allowed, want %d", got, want)
		}
	}
	t.Run("one limit", func(t *testing.T) {
		lim := harness.LongLimit(algorithm, "api", harness.NewIdentity(), count)
		admits(t, count, lim)
		s.WantCharged(t, lim, count)
	})
	t.Run("costs", func(t *testing.T) {
		lim := harness.LongLimit(algorithm, "api", harness.NewIdentity(), count)
		lim.Cost = 7
		admits(t, count/7, lim)
		lim.Cost = 1 // a cached refusal of the larger cost must not keep the rest from being used
		admits(t, count%7, lim)
	})
	t.Run("headroom", func(t *testing.T) {
		lim := harness.LongLimit(algorithm, "api", harness.NewIdentity(), count)
		lim.Headroom = 0.2
		admits(t, count*4/5, lim)
		lim.Headroom = 0
		admits(t, count/5, lim)
	})
	t.Run("split", func(t *testing.T) {
		lim := harness.LongLimit(algorithm, "api", harness.NewIdentity(), count)
		lim.Split = 7 // does not divide the count
		admits(t, count, lim)
	})
	t.Run("several limits", func(t *testing.T) {
		id := harness.IdentityOn(0)
		tight := harness.LongLimit(algorithm, "tight", id, count)
		bucket := harness.LongLimit(limiter.GCRA, "bucket", id, 100*count)
		tenant := harness.LongLimit(limiter.Window, "tenant", harness.IdentityOn(1), 100*count)
		tenant.Cost = 3
		admits(t, count, bucket, tenant, tight)
		s.WantCharged(t, bucket, count)
		s.WantCharged(t, tenant, 3*count)
	})
}
