package turns

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A store books turns in one bucket, as CL.PSCHEDULE does.
type store struct {
	Bucket
	roundTrip time.Duration

	mu     sync.Mutex
	fullAt time.Time
}

func (s *store) take(cost int64, maxWait time.Duration) (Outcome, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	debt := max(time.Until(s.fullAt), 0) + s.timeFor(cost)
	wait := debt - s.timeFor(s.Burst)
	if wait > maxWait {
		return TooFar, wait
	}
	s.fullAt = time.Now().Add(debt)
	if wait <= 0 {
		return Passed, 0
	}
	return Booked, wait
}

// wait makes a call that is cancelled after a while, and reports whether it has passed.
func (s *store) wait(process *Queues, cost int64, cancelAfter time.Duration) bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer time.AfterFunc(cancelAfter, cancel).Stop()
	book := func(maxWait time.Duration, sent func()) (Outcome, time.Time) {
		outcome, wait := s.take(cost, maxWait)
		sent()
		time.Sleep(s.roundTrip)
		return outcome, time.Now().Add(wait)
	}
	return process.Wait(ctx, Call{Bucket: s.Bucket, Cost: cost, Since: time.Now(), Book: book, Expect: func(time.Time) {}}) == nil
}

// A load is one process, whose calls arrive at random.
type load struct {
	every, cancelAfter time.Duration
	costs              []int64
}

// run returns the share of the rate that each load gets. Together they must keep the limit.
func run(t *testing.T, bucket Bucket, span time.Duration, loads ...load) (shares []float64, total float64) {
	shares = make([]float64, len(loads))
	synctest.Test(t, func(t *testing.T) {
		s, audit, end := &store{Bucket: bucket, roundTrip: time.Millisecond}, &store{Bucket: bucket}, time.Now().Add(span)
		s.take(bucket.Burst, 0)
		var mu sync.Mutex
		var calls sync.WaitGroup
		for i, l := range loads {
			var process Queues
			call := func(cost int64) {
				if !s.wait(&process, cost, l.cancelAfter) || time.Now().After(end) {
					return
				}
				if outcome, early := audit.take(cost, 2*s.roundTrip); outcome == TooFar {
					t.Errorf("a call of %d tokens has passed %v early", cost, early)
				}
				mu.Lock()
				defer mu.Unlock()
				share := float64(bucket.timeFor(cost)) / float64(span)
				shares[i], total = shares[i]+share, total+share
			}
			calls.Go(func() {
				for random := rand.New(rand.NewPCG(1, uint64(i))); time.Now().Before(end); {
					time.Sleep(time.Duration(random.Int64N(int64(2 * l.every))))
					cost := l.costs[random.IntN(len(l.costs))]
					calls.Go(func() { call(cost) })
				}
			})
		}
		calls.Wait()
	})
	return shares, total
}

var (
	thousandASecond = Bucket{Burst: 500, Count: 1000, Period: time.Second}
	unequalCosts    = [][]int64{{10, 75, 140, 205, 270, 335, 400}, {10, 50, 100, 400}, {10, 400}, {150, 250, 400}}
)

func TestCancelledCallsOfUnequalCostsUseTheRate(t *testing.T) {
	for _, costs := range unequalCosts {
		for _, every := range []time.Duration{75 * time.Millisecond, 250 * time.Millisecond} {
			each := load{every, time.Second, costs}
			if shares, total := run(t, thousandASecond, time.Minute, each, each, each); total < 0.95 || slices.Min(shares) < 0.25 {
				t.Errorf("%v: the processes get %.2f of the rate", each, shares)
			}
		}
	}
}

// The other processes book the bucket for longer than the first one's calls stay.
func TestCautiousProcessIsNotStarved(t *testing.T) {
	for _, costs := range unequalCosts {
		other := load{300 * time.Millisecond, time.Hour, costs}
		shares, total := run(t, thousandASecond, time.Minute, load{150 * time.Millisecond, time.Second, costs}, other, other, other, other)
		if shares[0] < 0.06 || total < 0.9 {
			t.Errorf("%v: the processes get %.2f of the rate", costs, shares)
		}
	}
}
