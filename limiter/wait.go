package limiter

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/outbox"
)

// Wait is like Allow, but sleeps until the call may go ahead. It returns at once if waiting cannot
// help: the call costs more than a limit ever holds, a limit is invalid or fails closed, or the wait
// would outlast the deadline of ctx. In that last case Err is [context.DeadlineExceeded].
//
// A call with one GCRA limit books its turn in one round trip, so callers in all processes are served
// in the order of their calls, or with Split in that order within each part. It does not use a Lease,
// and its Status has no Remaining or ResetAfter. The queue is as long as the callers' deadlines allow.
// A turn whose context ends is not given back, because the next caller would then get the same turn
// as the last one in the queue. So give ctx a deadline if callers may give up.
//
// A call with further limits books its turn in the same way, and takes from the others at that turn. If
// one of them refuses then, the call waits for that limit and books again.
//
// On any other limit, this Limiter serves its own callers in order: another algorithm, Headroom or Free,
// or a store without CL.PSCHEDULE. Such a call takes nothing until it passes.
func (l *Limiter) Wait(ctx context.Context, limits ...Limit) Decision {
	if l.canSchedule(limits) {
		if d, supported := l.waitInQueue(ctx, limits); supported {
			return d
		}
	}
	return l.waitInLine(ctx, limits)
}

// canSchedule leaves out calls with Headroom, since their queue would use up the tokens that they
// must leave to others.
func (l *Limiter) canSchedule(limits []Limit) bool {
	return len(limits) == 1 && limits[0].Algorithm == GCRA && limits[0].Headroom == 0 && !limits[0].Free &&
		!limits[0].Unlimited && !limits[0].isZero() && (l.remote == nil || int64(l.now()) >= l.remote.noScheduleUntil.Load())
}

// waitInQueue books a turn and sleeps until then. It does nothing if the store lacks the command.
func (l *Limiter) waitInQueue(ctx context.Context, limits []Limit) (d Decision, supported bool) {
	start := l.now()
	d, turn := l.schedule(ctx, start, limits)
	if errors.Is(d.Err, ErrUnsupported) {
		return d, false
	}
	elapsed := l.since(start)
	_ = l.sleepUntilTurn(ctx, &d, turn) // d has the error
	l.observe(ctx, d, elapsed)
	return d, true
}

// sleepUntilTurn follows schedule. If the turn is too late or the sleep ends early, d is a refusal with
// the error that it returns.
func (l *Limiter) sleepUntilTurn(ctx context.Context, d *Decision, turn time.Duration) error {
	if d.RetryAfter > 0 {
		d.Err = context.DeadlineExceeded
		return d.Err
	}
	err := l.sleepUntil(ctx, turn)
	if err != nil {
		s := &d.Limits[0]
		s.Exceeded, s.RetryAfter = true, max(time.Millisecond, roundUp(turn-l.now()))
		d.Allowed, d.RetryAfter, d.Err = false, s.RetryAfter, err
	}
	return err
}

// longestWait returns the longest sleep that ends before the deadline of ctx.
func longestWait(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return max(time.Until(deadline), 1) - 1
	}
	return math.MaxInt64
}

// sleepUntil returns an error if ctx ends or the Limiter is closed before that instant.
func (l *Limiter) sleepUntil(ctx context.Context, instant time.Duration) error {
	wait := instant - l.now()
	if wait <= 0 {
		return nil
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.stop:
		return ErrClosed
	}
}

// schedule decides on a call with one GCRA limit. If it is allowed, it may go ahead at turn.
func (l *Limiter) schedule(ctx context.Context, start time.Duration, limits []Limit) (d Decision, turn time.Duration) {
	r := l.newRequest(start, len(limits))
	defer r.release()
	if r.Err = r.prepare(ctx, limits); r.Err != nil {
		return r.Decision, 0
	}
	r.Decisive = 0
	if l.remote == nil {
		r.decideAllLocally()
	} else {
		var err error
		if turn, err = r.scheduleInStore(ctx); err != nil {
			if err == ctx.Err() || errors.Is(err, ErrUnsupported) {
				r.Err = err
				return r.Decision, 0
			}
			r.items[0].group = 0
			r.fail(0, err)
		}
	}
	if len(r.inLocal) > 0 {
		turn = r.scheduleLocally(ctx)
	}
	r.conclude()
	return r.Decision, turn
}

func (r *request) scheduleInStore(ctx context.Context) (turn time.Duration, err error) {
	s, it := &r.Limits[0], &r.items[0]
	call := r.remote.limitCommand("CL.PSCHEDULE", it.key, it.rule, s.Cost)
	defer call.Release()
	call.Args = append(call.Args, strconv.FormatInt(longestWait(ctx).Milliseconds(), 10))
	call.Optional = true
	r.startCall(call)
	integers, err := r.remote.wait(ctx, call, r.deadline(), 2) // refused, wait in ms or -1 for never
	if err != nil {
		s.debt.Late = outbox.LateReplyTo(call, r.start)
		return 0, err
	}
	wait := time.Duration(min(max(integers[1], 0), 2*maxRefill.Milliseconds())) * time.Millisecond
	if wait > 0 { // the bucket is empty until then
		debt := wait + it.rule.TimeFor(it.rule.Capacity()-s.Cost*min(integers[0], 1))
		r.remember(it.wholeHash, &s.Limit, it.rule, reply{resetAfter: debt}, s.Cost, r.start)
	}
	// Counting from the reply makes the call late by the reply's way, and never early.
	return s.setTurn(SourceStore, integers[0] != 0, r.now(), wait), nil
}

func (r *request) scheduleLocally(ctx context.Context) (turn time.Duration) {
	s := &r.Limits[0]
	r.resume(r.items[0].wholeKey, &s.Limit)
	limit := s.localRule(r.config.LocalShare).InMilliseconds()
	g, at, err := r.local.Schedule(r.unixNanos(r.now()), r.items[0].wholeKey, limit, s.Cost, longestWait(ctx).Milliseconds())
	if err != nil { // as in askLocal
		r.Err, s.Source = fmt.Errorf("limiter: %w", err), SourceFailClosed
		return 0
	}
	return s.setTurn(SourceLocal, g.Limited, time.Duration(at-r.unixNanos(0)), time.Duration(g.RetryNanos))
}

// setTurn records the outcome of booking at now, and returns the call's turn, or 0 if it has none.
func (s *Status) setTurn(source Source, refused bool, now, wait time.Duration) (turn time.Duration) {
	if s.Source, s.Exceeded = source, refused; refused {
		s.RetryAfter = roundUp(wait)
		return 0
	}
	s.charged = s.Cost
	return now + wait
}
