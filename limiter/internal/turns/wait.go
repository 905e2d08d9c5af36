package turns

import (
	"context"
	"errors"
	"sync"
	"time"
)

// ErrStopped is the error of a call whose Stop channel was closed.
var ErrStopped = errors.New("stopped")

// forever is longer than any wait, and leaves room for sums.
const forever = 120 * 365 * 24 * time.Hour

// A Bucket is a stored key and its rule.
type Bucket struct {
	Key          string
	Burst, Count int64
	Period       time.Duration
}

func (b *Bucket) timeFor(tokens int64) time.Duration {
	return time.Duration(min(float64(tokens)*float64(b.Period)/float64(b.Count), float64(forever)))
}

// An Outcome is what has become of a booking.
type Outcome uint8

const (
	// Booked means that the call has a turn in the future.
	Booked Outcome = iota
	// TooFar means that the next turn is further away than the booking allowed.
	TooFar
	// Passed means that the bucket had the tokens.
	Passed
	// Decided means that something other than the bucket has allowed or refused the call.
	Decided
)

// A Call waits for tokens. Its functions run on the goroutine of Wait.
type Call struct {
	Bucket
	Cost  int64
	Since time.Time // when it began to wait, which may have been for another limit
	Stop  <-chan struct{}

	// Book asks for a turn within maxWait. It calls sent as soon as no later booking can overtake it.
	Book func(maxWait time.Duration, sent func()) (outcome Outcome, turn time.Time)

	// Expect is told the earliest time at which the call is likely to pass.
	Expect func(time.Time)
}

// Queues are safe for concurrent use, and the zero value is empty.
type Queues struct {
	mu       sync.Mutex
	arrivals uint64
	queues   map[Bucket]*queue
}

// Wait returns nil when the call has its tokens or is Decided. It returns context.DeadlineExceeded as
// soon as the call is not expected to pass before the deadline of ctx.
func (qs *Queues) Wait(ctx context.Context, call Call) error {
	q, w := qs.join(ctx, &call)
	for {
		var next state
		var maxWait time.Duration
		var expected time.Time
		q.locked(func() { next, maxWait, expected = w.state, w.maxWait, w.expected })
		switch next {
		case served:
			return nil
		case probing, booking:
			outcome, turn := call.Book(maxWait, func() { q.update(func(time.Time) { q.sent(w) }) })
			q.update(func(now time.Time) { q.answer(w, outcome, turn, now) })
			continue
		}
		call.Expect(expected)
		if next == late {
			return context.DeadlineExceeded
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
		case <-call.Stop:
			return q.cancel(w, ErrStopped)
		}
		if ctx.Err() != nil {
			return q.cancel(w, ctx.Err())
		}
	}
}

func (qs *Queues) join(ctx context.Context, call *Call) (*queue, *waiter) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.queues == nil {
		qs.queues = map[Bucket]*queue{}
	}
	q := qs.queues[call.Bucket]
	if q == nil {
		q = &queue{Bucket: call.Bucket, all: qs}
		qs.queues[call.Bucket] = q
	}
	qs.arrivals++
	now := time.Now()
	w := &waiter{arrival: qs.arrivals, since: call.Since, deadline: now.Add(forever), cost: call.Cost, wake: make(chan struct{}, 1)}
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(w.deadline) {
		w.deadline = deadline
	}
	q.add(w, now)
	return q, w
}

// cancel returns cause, or nil if the call has just been served.
func (q *queue) cancel(w *waiter, cause error) (err error) {
	q.update(func(now time.Time) {
		if w.state != served {
			err, q.cancelledAfter = cause, now.Sub(w.since)
			q.move(w, late)
			if now.Before(q.cautiousUntil) {
				q.cautiousUntil = now.Add(cautionTime)
			}
		}
	})
	return err
}

func (q *queue) locked(read func()) {
	q.all.mu.Lock()
	defer q.all.mu.Unlock()
	read()
}

// update makes a change, does what is then due, and sets the timer for what is due next.
func (q *queue) update(change func(now time.Time)) {
	q.all.mu.Lock()
	defer q.all.mu.Unlock()
	now := time.Now()
	change(now)
	next := q.advance(now)
	switch {
	case !next.IsZero() && q.timer == nil:
		q.timer = time.AfterFunc(next.Sub(now), func() { q.update(func(time.Time) {}) })
	case !next.IsZero():
		q.timer.Reset(next.Sub(now))
	case q.isEmpty() && q.all.queues[q.Bucket] == q:
		delete(q.all.queues, q.Bucket)
	}
}
