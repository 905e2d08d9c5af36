package limiter

import (
	"context"
	"errors"
	"math"
	"time"
)

// Wait is like Allow, but sleeps until the call may go ahead. It returns at once if waiting cannot
// help: the call costs more than a limit ever holds, a limit is invalid or fails closed, or the wait
// would outlast the deadline of ctx. In that last case Err is [context.DeadlineExceeded].
//
// A call with one GCRA limit books its turn in the store, so callers in all processes are served in the
// order of their calls, or with Split in that order within each part. A process books at most a quarter
// second of the rate ahead, so processes with longer queues alternate. The turn of a cancelled call goes
// to the next call in its process. Such a call does not use a Lease, and its Status has no Remaining or
// ResetAfter. The queue is as long as the callers' deadlines allow.
//
// A call with further limits books its turn in the same way, and takes from the others at that turn. If
// one of them refuses then, the call waits for that limit and books again.
//
// On any other limit, this Limiter serves its own callers in order: another algorithm, Headroom or Free,
// or a store without CL.PSCHEDULE. Such a call takes nothing until it passes.
//
// Unless [Config.Timeout] is set, the store gets half of the time until the deadline, from 100 to 500 ms.
// If ctx ends while the store is being asked, Wait reads the reply for up to 100 ms more, and may allow
// the call.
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
	d, elapsed, _ := l.takeTurn(ctx, limits[0], time.Now(), func(time.Duration) {}) // d has the error
	if errors.Is(d.Err, ErrUnsupported) {
		return d, false
	}
	l.observe(ctx, d, elapsed)
	return d, true
}

// waitTimeout is the timeout of a call that is willing to wait.
func (l *Limiter) waitTimeout(ctx context.Context) time.Duration {
	return max(l.config.PolicyTimeout, min(l.closedTimeout, longestWait(ctx)/2))
}

// replyGrace is how long a waiting call whose context has ended still waits for a reply. Under overload
// the first in line is always about to end, and the tokens in its reply would be lost.
const replyGrace = 100 * time.Millisecond

// withGrace returns a context for one attempt, which ends replyGrace after ctx.
func withGrace(ctx context.Context) (asking context.Context, done func()) {
	if ctx.Done() == nil {
		return ctx, func() {}
	}
	asking, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(replyGrace, cancel) })
	return asking, func() { stop(); cancel() }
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
