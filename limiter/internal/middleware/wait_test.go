package middleware

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func overLimit(wait time.Duration) limiter.Decision {
	return limiter.Decision{RetryAfter: wait, Limits: []limiter.Status{{
		Limit:  limiter.Limit{Name: "a", Count: 1, Burst: 1, Cost: 1, Period: time.Hour},
		Source: limiter.SourceStore, Exceeded: true, RetryAfter: wait, ResetAfter: wait,
	}}}
}

func TestRetryAfterRange(t *testing.T) {
	for _, test := range []struct {
		wait        time.Duration
		least, most int64
	}{
		{0, 0, 0},
		{500 * time.Millisecond, 1, 2},
		{2500 * time.Millisecond, 3, 4},
		{49500 * time.Millisecond, 50, 60},
		{30*24*time.Hour + 500*time.Millisecond, 2_592_001, 2_592_031},
	} {
		// The rarest value has a chance of over 1%, so this many draws do not miss it.
		least, most := int64(math.MaxInt64), int64(0)
		for range 5000 {
			got := RetryAfter(overLimit(test.wait))
			least, most = min(least, got), max(most, got)
		}
		if least != test.least || most != test.most {
			t.Errorf("wait %v: got %d to %d, want %d to %d", test.wait, least, most, test.least, test.most)
		}
	}
	if got := RetryAfter(overLimit(math.MaxInt64)); got < Seconds(maxWait) {
		t.Errorf("the longest wait overflowed to %d", got)
	}
}

func TestRetryAfterCoversRoundedLimits(t *testing.T) {
	d := overLimit(time.Millisecond)
	d.Limits = append(d.Limits, overLimit(3*time.Second).Limits...)
	if got := RetryAfter(d); got != 3 {
		t.Errorf("got %d, want the other limit's t of 3", got)
	}
}

// The Limiter is the oracle: Remaining has grown after t, and had not shortly before.
func TestUntilMoreQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, err := limiter.New(limiter.Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		random := rand.New(rand.NewPCG(1, 2))
		for i := range 2000 {
			lim := limiter.Limit{
				Name: "a", Key: strconv.Itoa(i),
				Count: 1 + random.Int64N(20), Period: time.Duration(1+random.IntN(90)) * time.Second,
				Headroom: []float64{0, 0, 0.07, 0.5}[random.IntN(4)], Cost: 1 + random.Int64N(3),
			}
			if random.IntN(4) == 0 {
				lim.Algorithm = limiter.Window
			} else {
				lim.Burst = 1 + random.Int64N(30)
			}
			var s limiter.Status
			for range 1 + random.IntN(15) {
				time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
				s = l.Allow(t.Context(), lim).Limits[0]
			}
			wait := untilMoreQuota(&s)
			if (wait == 0) != (s.ResetAfter == 0) {
				t.Fatalf("%+v: got %v", s, wait)
			}
			const rounding = 2 * time.Millisecond
			if wait < rounding {
				continue
			}
			lim.Cost = 1000 // can never pass, so it only reads
			time.Sleep(wait - rounding)
			before := l.Allow(t.Context(), lim).Limits[0].Remaining
			time.Sleep(rounding + time.Microsecond)
			after := l.Allow(t.Context(), lim).Limits[0].Remaining
			if before != s.Remaining || after <= s.Remaining {
				t.Fatalf("%+v: %d tokens just before %v, and %d then", s, before, wait, after)
			}
		}
	})
}
