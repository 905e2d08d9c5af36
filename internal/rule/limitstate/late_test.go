package limitstate

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

func TestStillCounts(t *testing.T) {
	const second, day = int64(time.Second), int64(24 * time.Hour)
	bucket := &gcra.Limit{MaxBurst: 19, Count: 1, Period: 1}
	hour, month := limitOf(gcra.Fixed, 5, 3_600_000), &gcra.Limit{Window: true, Count: 5, Calendar: &gcra.Calendar{Period: gcra.Month, FirstDay: 31}}
	for _, c := range []struct {
		limit                     *gcra.Limit
		debt, quantity, age, want int64
	}{
		{bucket, 0, 10, 0, 10}, {bucket, 0, 10, 4 * second, 6}, {bucket, 0, 10, 10 * second, 0},
		{bucket, 1, 10, 20 * second, 10}, {bucket, 1, 10, 24 * second, 6}, {bucket, 1, 10, 30 * second, 0},
		{bucket, 1, -5, 15 * second, -5}, {bucket, 1, -5, 18 * second, -2}, {bucket, 1, -5, 20 * second, 0},
		{bucket, 1, -100, 30 * second, -70}, {bucket, 1, math.MinInt64, 0, -math.MaxInt64}, {bucket, 1, math.MaxInt64, 0, math.MaxInt64},
		{bucket, 1, 10, math.MaxInt64, 0},
		{hour, 0, -3, 0, -3}, {hour, 0, -3, 1, 0}, {hour, 0, 3, math.MaxInt64, 0},
		{month, 0, 3, day + day/2, 3}, {month, 0, 3, day + day/2 + 1, 0},
	} {
		if got := StillCounts(noon+c.debt, noon, c.limit, c.quantity, c.age); got != c.want {
			t.Errorf("%+v with a debt of %d ns takes %d of %d after %d ns, want %d", c.limit, c.debt, got, c.quantity, c.age, c.want)
		}
	}
}

// A counter that gets estimates, and their corrections later, ends as one that got the true costs at once.
func TestDebitLateEqualsTrueCost(t *testing.T) {
	type call struct{ at, missing int64 }
	for _, kind := range []gcra.WindowKind{gcra.Sliding, gcra.Log} {
		random, limit, now := rand.New(rand.NewPCG(50, uint64(kind))), limitOf(kind, 40, 10_000), noon
		var estimated, exact key
		for round := range 500 {
			var calls []call
			for range 1 + random.IntN(5) {
				estimate, cost := random.Int64N(9), random.Int64N(9)
				estimated.decide(t, Debit, now, limit, estimate)
				exact.decide(t, Debit, now, limit, cost)
				calls = append(calls, call{now, cost - estimate})
				now += random.Int64N(int64(6 * time.Second))
			}
			var got gcra.Decision
			for _, i := range random.Perm(len(calls)) {
				var change Change
				if err := DebitLate(estimated.at(now), now, limit, calls[i].missing, now-calls[i].at, &got, &change); err != nil {
					t.Fatal(err)
				}
				estimated.apply(&change)
			}
			if want := exact.decide(t, Debit, now, limit, 0); got.Remaining != want.Remaining || got.TAT != want.TAT || got.Limited != want.Limited {
				t.Fatalf("%v, round %d: %+v, want %+v", kind, round, got, want)
			}
		}
	}
}
