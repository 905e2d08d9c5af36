package turns

import (
	"cmp"
	"slices"
	"time"
)

const (
	// bookAhead is how much of a bucket's time a process may hold before it stops booking.
	bookAhead = 250 * time.Millisecond

	// cautionTime is how long a process expects cancellations after the last, once it has lost tokens.
	cautionTime = time.Minute

	// resetMargin is more than a reply can be late. If the store offers a turn so much earlier than one
	// that it has granted, the bucket was reset or refunded.
	resetMargin = time.Second

	// maxSkipped bounds the search for a call that spare tokens suffice for, or that will stay.
	maxSkipped = 100
)

type state uint8

const (
	probing state = iota // it may not book yet, and asks whether it has to wait at all
	queued               // it waits for its time to book
	booking
	holding // it has a turn
	served
	late // or cancelled
)

type waiter struct {
	arrival         uint64
	since, deadline time.Time
	cost            int64
	wake            chan struct{}

	state    state
	ahead    int64         // while it probes, the tokens that earlier calls have yet to book
	maxWait  time.Duration // of its booking
	expected time.Time
	turn     *turn
}

type turn struct {
	at     time.Time
	tokens int64
	weight int64   // as which it counts in booked and spare: its tokens, or 0 after a reset
	holder *waiter // nil if it is spare
}

// A queue is what a process has of one bucket. Its methods in this file need the lock.
type queue struct {
	Bucket
	all   *Queues
	timer *time.Timer

	holders, unbooked waiters // those that are booking or holding, and the others
	sending           *waiter // the next booking waits for this one to be sent
	turns             []*turn // to come, by time
	leftOver          []*turn // spare turns that have come

	wanted int64 // tokens of the unbooked
	booked int64 // tokens of turns, and of bookings in flight
	spare  int64 // tokens of spare turns to come

	bookedUntil    time.Time // by all processes, as of the latest reply
	stuckSince     time.Time // when the queue was last empty, became cautious or got a turn in time
	cancelledAfter time.Duration
	cautiousUntil  time.Time
}

func (q *queue) isEmpty() bool { return len(q.holders)+len(q.unbooked) == 0 }

func (q *queue) add(w *waiter, now time.Time) {
	if q.isEmpty() {
		q.stuckSince = now
	}
	w.state, w.ahead = queued, q.wanted
	q.wanted += w.cost
	q.unbooked.insert(w)
	q.bookNext(now)
	if w.state == queued {
		w.state = probing
	}
}

// move changes the state of a waiter that has not ended, and keeps the lists and sums right.
func (q *queue) move(w *waiter, to state) {
	switch w.state {
	case probing, queued:
		q.wanted -= w.cost
	case booking:
		q.booked -= w.cost
		q.sent(w)
	case holding:
		q.spare += w.turn.weight
		w.turn.holder = nil
	}
	switch to {
	case queued:
		q.wanted += w.cost
	case booking:
		q.booked += w.cost
	}
	if from, into := q.listOf(w.state), q.listOf(to); from != into {
		from.remove(w)
		if into != nil {
			into.insert(w)
		}
	}
	w.state = to
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (q *queue) listOf(s state) *waiters {
	switch s {
	case probing, queued:
		return &q.unbooked
	case booking, holding:
		return &q.holders
	}
	return nil
}

func (q *queue) sent(w *waiter) {
	if q.sending == w {
		q.sending = nil
	}
}

// answer takes the outcome of a probe or a booking.
func (q *queue) answer(w *waiter, outcome Outcome, at, now time.Time) {
	if outcome != Decided {
		q.discountAfter(at.Add(resetMargin))
	}
	switch outcome {
	case Booked:
		q.bookedUntil = at
	case TooFar:
		q.bookedUntil = at.Add(-q.timeFor(w.cost))
	default:
		q.bookedUntil = time.Time{}
	}
	if outcome != TooFar && at.Before(now.Add(q.cancelledAfter)) {
		q.stuckSince = now
	}
	w.expected, w.ahead = at.Add(q.timeFor(w.ahead)-q.timeFor(q.spare)), 0
	switch {
	case outcome == Booked:
		q.move(w, holding)
		w.turn = &turn{at: at, tokens: w.cost, weight: w.cost, holder: w}
		i := len(q.turns)
		for i > 0 && q.turns[i-1].at.After(at) {
			i--
		}
		q.turns = slices.Insert(q.turns, i, w.turn)
		q.booked += w.cost
	case outcome != TooFar:
		q.move(w, served)
	case w.expected.Before(w.deadline):
		q.move(w, queued)
	default:
		q.move(w, late)
	}
}

// discountAfter keeps the turns from before a reset from holding up new bookings.
func (q *queue) discountAfter(at time.Time) {
	for i := len(q.turns) - 1; i >= 0 && q.turns[i].at.After(at); i-- {
		q.discount(q.turns[i])
	}
}

func (q *queue) discount(t *turn) {
	if t.holder == nil {
		q.spare -= t.weight
	}
	q.booked -= t.weight
	t.weight = 0
}

// advance serves the turns that have come, and lets the next call book. It returns when there is more to
// do, or the zero time.
func (q *queue) advance(now time.Time) (next time.Time) {
	for len(q.turns) > 0 && !q.turns[0].at.After(now) {
		t := q.turns[0]
		q.turns = q.turns[1:]
		q.discount(t)
		switch {
		case t.holder != nil:
			q.move(t.holder, served)
		case q.isEmpty():
			q.noteLoss(now)
		default:
			q.handOn(t, now)
		}
	}
	next = q.bookNext(now)
	if len(q.turns) > 0 && (next.IsZero() || q.turns[0].at.Before(next)) {
		return q.turns[0].at
	}
	if q.isEmpty() && q.cautiousUntil.After(now) {
		return q.cautiousUntil
	}
	return next
}

// handOn gives a spare turn that has come, and what is left of earlier ones, to the first calls that fit.
func (q *queue) handOn(spare *turn, now time.Time) {
	expired := func(t *turn) bool { return t.tokens == 0 || now.After(t.at.Add(q.timeFor(q.Burst-t.tokens))) }
	q.leftOver = append(slices.DeleteFunc(q.leftOver, expired), spare)
	var tokens, used int64
	for _, t := range q.leftOver {
		tokens += t.tokens
	}
	for _, list := range []*waiters{&q.holders, &q.unbooked} {
		for i := 0; i < min(len(*list), maxSkipped) && used < tokens; {
			if w := (*list)[i]; used+w.cost <= tokens && (w.state == holding || w.state == queued) {
				used += w.cost
				q.move(w, served)
			} else {
				i++
			}
		}
	}
	for _, t := range q.leftOver {
		part := min(t.tokens, used)
		t.tokens, used = t.tokens-part, used-part
	}
	if spare.tokens > 0 {
		q.noteLoss(now)
	}
}

// bookNext lets the first unbooked call book, if it may. If only time keeps it from that, it returns when.
func (q *queue) bookNext(now time.Time) (retryAt time.Time) {
	if q.wanted <= q.spare || q.sending != nil || q.timeFor(q.booked) >= bookAhead || q.unbooked[0].state != queued {
		return time.Time{}
	}
	w := q.unbooked[0]
	proven := earlier(w.since.Add(2*q.cancelledAfter), q.stuckSince.Add(10*q.cancelledAfter))
	if !now.Before(earlier(q.cautiousUntil, proven)) {
		q.book(w, forever, now)
		return time.Time{}
	}
	retryAt = proven
	equalCosts := true
	for _, next := range q.unbooked[max(len(q.unbooked)-maxSkipped, 0):] {
		equalCosts = equalCosts && next.cost == w.cost
		at := q.bookedUntil.Add(q.timeFor(next.cost))
		timeLeft := max(next.since.Add(q.cancelledAfter/10*9).Sub(now), 0)
		if at.Sub(now) > timeLeft {
			retryAt = earlier(retryAt, at)
			continue
		}
		if !equalCosts { // or else the first call keeps its place, since its turn would fit the next
			w = next
		}
		if w.state == queued { // or else the answer to its probe is still to come
			q.book(w, timeLeft, now)
		}
		return time.Time{}
	}
	return retryAt
}

func (q *queue) book(w *waiter, maxWait time.Duration, now time.Time) {
	latest := w.deadline.Add(q.timeFor(q.spare) - 1) // spare turns will serve it before its own
	q.move(w, booking)
	q.sending, w.maxWait = w, max(min(latest.Sub(now), maxWait), 0)
}

// noteLoss makes the process cautious, since spare tokens have found no call.
func (q *queue) noteLoss(now time.Time) {
	if !now.Before(q.cautiousUntil) {
		q.stuckSince = now
	}
	q.cautiousUntil = now.Add(cautionTime)
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// waiters are in the order of their arrival.
type waiters []*waiter

func (ws *waiters) indexOf(w *waiter) int {
	i, _ := slices.BinarySearchFunc(*ws, w, func(a, b *waiter) int { return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.arrival, b.arrival)) })
	return i
}

func (ws *waiters) insert(w *waiter) { *ws = slices.Insert(*ws, ws.indexOf(w), w) }

func (ws *waiters) remove(w *waiter) {
	if i := ws.indexOf(w); i == 0 {
		*ws = (*ws)[1:]
	} else {
		*ws = slices.Delete(*ws, i, i+1)
	}
}
