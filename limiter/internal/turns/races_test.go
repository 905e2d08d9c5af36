package turns

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Each test here puts two events into the order that their goroutines rarely produce.

func joinOne(t *testing.T, process *Queues) (*queue, *waiter) {
	return process.join(t.Context(), &Call{Bucket: thousandASecond, Cost: 1, Since: time.Now()})
}

func TestCallCancelledJustAfterItsTurnHasPassed(t *testing.T) {
	q, w := joinOne(t, new(Queues))
	q.update(func(now time.Time) { q.answer(w, Passed, now, now) })
	if err := q.cancel(w, context.Canceled); err != nil || w.state != served {
		t.Errorf("a call that has its tokens gets %v, and is in state %d", err, w.state)
	}
}

func TestLateTimerOfAForgottenQueueSparesItsSuccessor(t *testing.T) {
	process := new(Queues)
	old, w := joinOne(t, process)
	old.update(func(now time.Time) { old.answer(w, Passed, now, now) })
	successor, _ := joinOne(t, process)
	old.update(func(time.Time) {})
	if successor == old || process.queues[thousandASecond] != successor {
		t.Errorf("the bucket has the queue %p, want %p after %p", process.queues[thousandASecond], successor, old)
	}
}

func TestAnswerToAnEarlierBookingLetsNoCallOvertake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		process := new(Queues)
		q, first := joinOne(t, process)
		q.update(func(time.Time) { q.sent(first) })
		_, second := joinOne(t, process)
		q.update(func(now time.Time) { q.answer(first, Passed, now, now) })
		if _, third := joinOne(t, process); second.state != booking || third.state != probing {
			t.Errorf("before the second booking is sent, its call is in state %d and the third in %d", second.state, third.state)
		}
	})
}

// The store may be about to give tokens to a call whose probe or booking is in flight.
func TestCallInFlightGetsNoSpareTokensAndNoSecondBooking(t *testing.T) {
	for name, cautious := range map[string]bool{"in order": false, "cautious": true} {
		process, now := new(Queues), time.Now()
		q, booker := joinOne(t, process)
		_, prober := joinOne(t, process)
		q.sent(booker)
		if cautious {
			// A call without its probe in flight is first, so only the search for one that stays sees the prober.
			early := &waiter{since: now.Add(-time.Hour), deadline: now.Add(forever), cost: 2, state: queued}
			q.unbooked.insert(early)
			q.wanted += early.cost
			q.bookedUntil, q.cancelledAfter = now, time.Hour
			q.noteLoss(now)
		}
		q.bookNext(now)
		q.handOn(&turn{at: now, tokens: 1}, now)
		if booker.state != booking || prober.state != probing {
			t.Errorf("%s: the booking call is in state %d, and the probing one in %d", name, booker.state, prober.state)
		}
	}
}
