package turns

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSpareTokensLastUntilTheBucketWouldOverflow(t *testing.T) {
	for age, wantServed := range map[time.Duration]bool{0: true, 3 * time.Second: true, 3*time.Second + 1: false, time.Hour: false} {
		q, now := &queue{Bucket: Bucket{Burst: 4, Count: 1, Period: time.Second}}, time.Now()
		w := &waiter{since: now, deadline: now.Add(forever), cost: 2}
		q.add(w, now)
		q.answer(w, Booked, now.Add(2*time.Hour), now)
		q.handOn(&turn{at: now, tokens: 1}, now)
		q.handOn(&turn{at: now.Add(age), tokens: 1}, now.Add(age))
		if (w.state == served) != wantServed {
			t.Errorf("with a token of %v ago and a new one, a call of cost 2 is in state %d", age, w.state)
		}
	}
}

func TestCautiousProcessBooksForACallThatStays(t *testing.T) {
	const none = -1
	for name, c := range map[string]struct {
		agesMs, costs [2]int64
		want          int
	}{
		"the first stays":                           {[2]int64{100, 0}, [2]int64{200, 100}, 0},
		"only the second stays":                     {[2]int64{800, 0}, [2]int64{200, 100}, 1},
		"the first one's turn would fit the second": {[2]int64{800, 0}, [2]int64{200, 200}, 0},
		"neither stays":                             {[2]int64{800, 700}, [2]int64{200, 100}, none},
		"the first is not cancelled after all":      {[2]int64{2000, 0}, [2]int64{200, 100}, 0},
	} {
		now := time.Now()
		q := &queue{Bucket: thousandASecond, bookedUntil: now.Add(500 * time.Millisecond), cancelledAfter: time.Second}
		q.noteLoss(now)
		for i, cost := range c.costs {
			since := now.Add(-time.Duration(c.agesMs[i]) * time.Millisecond)
			q.unbooked.insert(&waiter{arrival: uint64(i), since: since, deadline: now.Add(forever), cost: cost, state: queued})
			q.wanted += cost
		}
		got := none
		if retryAt := q.bookNext(now); !retryAt.After(now) {
			got = int(q.sending.arrival)
		}
		if got != c.want {
			t.Errorf("%s: call %d books, want %d", name, got, c.want)
		}
	}
}

func TestQueueIsForgottenOnceItsCautionHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, process := &store{Bucket: thousandASecond}, &Queues{}
		if !s.wait(process, 500, time.Hour) || s.wait(process, 500, time.Millisecond) {
			t.Fatal("want the first call to pass, and the second to be cancelled")
		}
		for _, want := range []int{1, 0} {
			time.Sleep(cautionTime)
			process.mu.Lock()
			if len(process.queues) != want {
				t.Errorf("there are %d queues, want %d", len(process.queues), want)
			}
			process.mu.Unlock()
		}
	})
}
