package gcra

import (
	"math"
	"math/rand/v2"
	"testing"
)

// A booked call is one that a second bucket, asked in the order of the bookings, allows at the
// booked instant and, if it had to wait, not earlier.
func TestScheduleBooksFirstFreeInstant(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		limit := Limit{MaxBurst: random.Int64N(5), Count: 1 + random.Int64N(7), Period: 1 + random.Int64N(100), Unit: Milliseconds}
		now, stored := int64(EarliestTAT), int64(0)
		var acted, lastBooked int64 // the second bucket's TAT, and the time of its last call
		for range 200 {
			now += random.Int64N(limit.Period*nanosPerMilli) * random.Int64N(2)
			quantity, maxWait := 1+random.Int64N(limit.MaxBurst+2), random.Int64N(4*limit.Period)
			var d, then, before Decision
			if err := Schedule(stored, now, &limit, quantity, maxWait, &d); err != nil {
				t.Fatal(err)
			}
			if quantity > limit.MaxBurst+1 {
				if !d.Limited || d.WaitMillis() != -1 || d.Write != Keep {
					t.Fatalf("seed %d: more than the bucket holds: %+v", seed, d)
				}
				continue
			}
			at := now + int64(d.RetryNanos)
			_ = Decide(acted, at, &limit, quantity, &then)
			_ = Decide(acted, at-1, &limit, quantity, &before)
			if at < lastBooked || then.Limited || at > now && !before.Limited || d.Limited != (d.WaitMillis() > maxWait) || d.Limited != (d.Write == Keep) {
				t.Fatalf("seed %d: %d tokens within %d ms under %+v: %+v", seed, quantity, maxWait, limit, d)
			}
			if !d.Limited {
				stored, acted, lastBooked = d.TAT, then.TAT, at
			}
		}
	}
}

func TestScheduleErrors(t *testing.T) {
	const now = EarliestTAT
	bucket := Limit{Count: 1, Period: 1}
	for _, c := range []struct {
		limit                     Limit
		stored, quantity, maxWait int64
		want                      error
	}{
		{Limit{Window: true, Count: 1, Period: 1}, now, 1, 0, ErrScheduleWindow},
		{bucket, now, -1, 0, ErrNegativeQuantity},
		{bucket, now, 1, -1, ErrMaxWait},
		{Limit{Period: 1}, now, 1, 0, ErrZeroRate},
		{bucket, math.MaxInt64 - 1, 1, math.MaxInt64, ErrQuantity},
	} {
		if err := Schedule(c.stored, now, &c.limit, c.quantity, c.maxWait, new(Decision)); err != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestScheduleOfNothingBooksNothing(t *testing.T) {
	var d Decision
	err := Schedule(EarliestTAT+3*nanosPerSecond, EarliestTAT, &Limit{Count: 1, Period: 1}, 0, 5000, &d)
	if err != nil || d.Limited || d.Write != Keep || d.WaitMillis() != 2000 {
		t.Errorf("%+v, %v", d, err)
	}
}
