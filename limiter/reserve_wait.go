package limiter

import (
	"context"
	"slices"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/placeline"
	"github.com/cellserver/cellserver/limiter/internal/waitline"
)

// ReserveWait is [Limiter.Reserve], but waits for its places and tokens until ctx ends:
//
//	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
//	defer cancel()
//	r := l.ReserveWait(ctx, org, limiter.Policy{Name: "exports"})
//	defer r.Settle()
//
// This Limiter serves its calls in order, and processes that want the same places share them over time. A
// call that needs places in several limits may be overtaken. It holds nothing while it waits, and its
// attempts start no ban.
//
// If ctx ends first, the call is OverLimit, and Err is the error of ctx. As with [Limiter.Wait], it is refused
// at once if waiting cannot help, or if its tokens would come after the deadline.
func (l *Limiter) ReserveWait(ctx context.Context, id string, limits ...LimitOrPolicy) *Reservation {
	w := &waitingReservation{waiting: waiting{Limiter: l}, call: l.newMixedCall(id, limits)}
	if !w.prepare(ctx) {
		return l.Reserve(ctx, id, limits...) // which says why
	}
	defer w.call.all.release()
	timeout := min(longestWait(ctx), 2*maxRefill)
	w.place, w.forPlace = l.lines.Arrive(w.names, w.costs, l.now()+timeout), l.placeLines.Arrive(timeout)
	r := w.run(ctx)
	w.forPlace.Leave(w.placesOf(r)...)
	w.place.Leave(0)
	l.observe(ctx, r.Decision, w.elapsed)
	return r
}

// A waitingReservation waits for tokens as a call of Wait does that books no turn, and for places in a
// line of another kind. Its names and costs are by position in the call.
type waitingReservation struct {
	waiting
	call     *mixedCall // prepared, and never asked
	forPlace *placeline.Waiter
}

func (w *waitingReservation) prepare(ctx context.Context) (valid bool) {
	c := w.call
	c.reserving = true
	r := c.newRequest(w.now())
	if c.prepare(ctx) != nil {
		return false
	}
	w.names, w.costs = make([]string, len(c.isPolicy)), make([]int64, len(c.isPolicy))
	for i, s := range r.Limits {
		w.names[s.position], w.costs[s.position] = string(r.items[i].wholeKey), s.Cost
	}
	for _, p := range r.policies {
		w.names[p.position], w.costs[p.position] = p.placeKey(), p.Cost
	}
	return true
}

func (w *waitingReservation) run(ctx context.Context) *Reservation {
	var refusal *Reservation
	for {
		state, err := w.sleep(ctx)
		line := w.place.Line()
		if err == nil {
			line, err = w.awaitPlace(ctx)
		}
		if err != nil {
			return w.interrupted(refusal, line, err)
		}
		r := w.ask(ctx)
		switch {
		case !r.Allowed && !r.OverLimit() && ctx.Err() != nil:
			return w.interrupted(refusal, line, ctx.Err())
		case r.RetryAfter == 0:
			return r
		}
		refusal = r
		s := &r.Limits[r.Decisive]
		switch {
		case s.Algorithm == Concurrency && r.RetryAfter <= permitRetryAfter: // a longer wait is a ban's
			w.place.Leave(0)
			w.retryAt = 0
			w.forPlace.Refused(w.names[s.position])
		case r.RetryAfter > longestWait(ctx) || state == waitline.Late:
			r.Err = context.DeadlineExceeded
			return r
		default:
			w.forPlace.Leave()
			w.retryAt = w.now() + r.RetryAfter
			w.place.Refused(w.names[s.position], w.costs[s.position], w.retryAt)
		}
	}
}

// awaitPlace returns when it is time to ask for a place, with the name of the line in which the call stands.
func (w *waitingReservation) awaitPlace(ctx context.Context) (line string, err error) {
	line, called := w.forPlace.Stand(w.names)
	if called == nil {
		return line, nil
	}
	w.place.Leave(0) // it must not hold up calls that need only its tokens
	select {
	case <-called:
		return line, nil
	case <-ctx.Done():
		return line, ctx.Err()
	case <-w.stop:
		return line, ErrClosed
	}
}

// ask tries once. If ctx is cancelled meanwhile, it gives back what it has got.
func (w *waitingReservation) ask(ctx context.Context) *Reservation {
	attempt, start := *w.call, w.now()
	attempt.timeout, attempt.waits = w.waitTimeout(ctx), true
	asking, done := withGrace(ctx)
	defer done()
	r := attempt.reserve(asking, start, func() error {
		if ctx.Err() == context.Canceled {
			return context.Canceled
		}
		return nil
	})
	w.elapsed = w.since(start)
	return r
}

// interrupted returns the last refusal with an error, or one by the limit of its line if there was none.
func (w *waitingReservation) interrupted(refusal *Reservation, line string, cause error) *Reservation {
	if refusal != nil {
		refusal.Err = cause
		return refusal
	}
	r, position := w.call.all, uint8(max(slices.Index(w.names, line), 0))
	r.Decisive = slices.IndexFunc(r.Limits, func(s Status) bool { return s.position == position })
	for i := range r.policies {
		if p := &r.policies[i]; p.position == position {
			r.reportOnly(p)
		}
	}
	if line != "" {
		s := &r.Limits[r.Decisive]
		s.Exceeded, s.RetryAfter, r.RetryAfter = true, time.Second, time.Second
	}
	r.Err = cause
	return &Reservation{Decision: w.call.inOrder(r.Decision)}
}

func (w *waitingReservation) placesOf(r *Reservation) (places []placeline.Place) {
	if r.held == nil {
		return nil
	}
	for _, s := range r.Limits {
		if s.Algorithm != Concurrency {
			continue
		}
		if last := len(places) - 1; last >= 0 && places[last].Name == w.names[s.position] { // of the same policy
			places[last].Free = min(places[last].Free, s.Remaining)
			continue
		}
		step := r.held.steps[slices.IndexFunc(r.held.steps, func(step *step) bool { return step.has(s.position) })]
		place := placeline.Place{Name: w.names[s.position], Holder: step.permit, Free: s.Remaining, Shared: s.Source == SourceStore}
		if s.Source == SourceFailOpen {
			place.Free = unlimited
		}
		places = append(places, place)
	}
	return places
}
