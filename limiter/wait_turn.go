package limiter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/turns"
)

// This file books the turns of Wait in a bucket. Package turns says when.

// takeTurn sleeps until a call with one GCRA limit may go ahead, and tells expect how long that is likely to
// take. If the turn is too late or the sleep ends early, d is a refusal with the error that it returns.
func (l *Limiter) takeTurn(ctx context.Context, lim Limit, began time.Time, expect func(time.Duration)) (d Decision, elapsed time.Duration, err error) {
	r := l.newRequest(l.now(), 1)
	defer r.release()
	r.Err = r.prepare(ctx, []Limit{lim})
	if r.Err != nil {
		return r.Decision, 0, nil
	}
	s, unasked, timeout := &r.Limits[0], r.Limits[0], r.timeout
	rule := s.storeRule(s.part)
	var outcome turns.Outcome
	var turn, expected time.Time
	err = l.queues.Wait(ctx, turns.Call{
		Bucket: turns.Bucket{Key: string(r.items[0].key), Burst: rule.Capacity(), Count: rule.Count, Period: rule.Period()},
		Cost:   s.Cost,
		Since:  began,
		Stop:   l.stop,
		Book: func(maxWait time.Duration, sent func()) (turns.Outcome, time.Time) {
			*s, r.Decisive, r.Err, r.inLocal = unasked, 0, nil, r.inLocal[:0]
			r.start, r.timeout = l.now(), max(timeout, l.waitTimeout(ctx))
			outcome, turn = r.book(ctx, maxWait, sent)
			elapsed = l.since(r.start)
			return outcome, turn
		},
		Expect: func(at time.Time) {
			expected = at
			expect(time.Until(at))
		},
	})
	if err == turns.ErrStopped {
		err = ErrClosed
	}
	switch {
	case err != nil:
		s.Exceeded, s.RetryAfter, r.Err = true, max(time.Millisecond, roundUp(time.Until(expected))), err
	case outcome != turns.Decided:
		s.Exceeded = false
		s.account.Record(l.counterOf(s), s.Cost, account.Period{At: r.start})
	case s.Source == SourceNone:
		return r.Decision, elapsed, nil
	}
	r.conclude()
	r.oweUsage()
	return r.Decision, elapsed, err
}

// book asks for a turn within maxWait. It leaves the Source unset if ctx ends, or the store lacks the command.
func (r *request) book(ctx context.Context, maxWait time.Duration, sent func()) (turns.Outcome, time.Time) {
	if r.remote == nil {
		return r.bookLocally(maxWait)
	}
	asking, done := withGrace(ctx)
	defer done()
	refused, wait, err := r.bookInStore(asking, maxWait, sent)
	switch {
	case err == nil: // counting from the reply makes the call late by the reply's way, and never early
		return r.Limits[0].noteBooking(SourceStore, refused, wait), time.Now().Add(wait)
	case err == asking.Err():
		r.Err = ctx.Err()
	case errors.Is(err, ErrUnsupported):
		r.Err = err
	default:
		r.items[0].group = 0
		if r.fail(0, err); len(r.inLocal) > 0 {
			return r.bookLocally(max(maxWait-(r.now()-r.start), 0))
		}
	}
	return turns.Decided, time.Time{}
}

func (r *request) bookInStore(ctx context.Context, maxWait time.Duration, sent func()) (refused bool, wait time.Duration, err error) {
	s, it := &r.Limits[0], &r.items[0]
	call := r.remote.limitCommand("CL.PSCHEDULE", it.key, it.rule, s.Cost)
	defer call.Release()
	call.Args, call.Optional = append(call.Args, millis(maxWait)), true
	sendOwedFirst(ctx, r, call, it.key)
	r.startCall(ctx, call)
	sent()
	integers, err := r.remote.wait(ctx, call, r.deadline(), 2) // refused, wait in ms or -1 for never
	if err != nil {
		s.account.RecordFailure(outbox.DoubtAbout(call, r.start))
		return false, 0, err
	}
	wait = time.Duration(min(max(integers[1], 0), 2*maxRefill.Milliseconds())) * time.Millisecond
	if wait > 0 { // the bucket is empty until then
		debt := wait + it.rule.TimeFor(it.rule.Capacity()-s.Cost*min(integers[0], 1))
		r.remember(it.wholeHash, &s.Limit, it.rule, reply{resetAfter: debt}, s.Cost, r.start)
	}
	if integers[0] != 0 && wait <= maxWait.Truncate(time.Millisecond) { // asking again would not help
		wait = 0
	}
	return integers[0] != 0, wait, nil
}

func (r *request) bookLocally(maxWait time.Duration) (turns.Outcome, time.Time) {
	s := &r.Limits[0]
	r.resume(r.items[0].wholeKey, &s.Limit)
	limit := s.localRule(r.config.LocalShare).InMilliseconds()
	g, at, err := r.local.Schedule(r.unixNanos(r.now()), r.items[0].wholeKey, limit, s.Cost, maxWait.Milliseconds())
	if err != nil { // as in askLocal
		r.Err, s.Source = fmt.Errorf("limiter: %w", err), SourceFailClosed
		return turns.Decided, time.Time{}
	}
	wait := time.Duration(g.RetryNanos)
	if g.Limited { // as the store does, so that the turn is beyond maxWait
		wait = roundUp(wait)
	}
	return s.noteBooking(SourceLocal, g.Limited, wait), r.epoch.Add(time.Duration(at-r.unixNanos(0)) + wait)
}

func (s *Status) noteBooking(source Source, refused bool, wait time.Duration) turns.Outcome {
	s.Source, s.Exceeded = source, refused
	switch {
	case refused && wait > 0:
		return turns.TooFar
	case refused: // it costs more than the bucket holds
		return turns.Decided
	case wait > 0:
		return turns.Booked
	}
	return turns.Passed
}
