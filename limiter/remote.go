package limiter

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/store"
	"github.com/cellserver/cellserver/limiter/internal/undecided"
)

// basicInterval is how long CL.THROTTLE is used once a store has not known CL.PTHROTTLE. After that
// the Limiter tries again, so it notices when redis-cell has been replaced.
const basicInterval = 10 * time.Second

// A remote speaks the CL.* commands to the store. Instants are on the Limiter's clock.
type remote struct {
	client     *store.Client
	epoch      time.Time
	log        *logger
	basicUntil atomic.Int64

	noScheduleUntil atomic.Int64 // the store is believed not to know CL.PSCHEDULE

	noTriplesUntil atomic.Int64 // nor CL.MCHECK, CL.RESERVE and CL.SETTLE

	rejected    undecided.Policies
	failedCalls undecided.Calls
	mistakes    undecided.Mistakes

	// lifetime ends when Close has run out of time. It bounds the waits that no caller's context does.
	lifetime context.Context
	abort    context.CancelFunc
}

// A reply is the five integers that the store answers for one limit.
type reply struct {
	first      int64 // whether the call was refused or, from CL.PTAKE, the tokens taken
	remaining  int64
	retryAfter time.Duration // 0 if the call passed or never can
	resetAfter time.Duration
	unit       time.Duration // to which both times were rounded up
}

const replyIntegers = 5

func parseReply(integers []int64, unit time.Duration) reply {
	r := reply{first: integers[0], remaining: max(0, integers[2]), retryAfter: waitOf(integers[3], unit), unit: unit}
	r.resetAfter = time.Duration(min(max(integers[4], 0), int64(2*maxRefill/unit))) * unit
	return r
}

// waitOf converts the wait in a reply. The store's -1, for none, becomes 0, so its 0 must not.
func waitOf(n int64, unit time.Duration) time.Duration {
	if n < 0 {
		return 0
	}
	return time.Duration(min(max(n, 1), int64(2*maxRefill/unit))) * unit
}

// windowEnd returns an instant before which the window of a call made at asked does not end.
// rule.WindowEndAt says what that window is.
func (r reply) windowEnd(rule rule, asked time.Duration) time.Duration {
	if rule.Kind == gcra.Log {
		return asked + rule.Period()
	}
	return asked + r.windowLeft(rule) - r.unit
}

// period is that of the tokens which a call made at asked has taken.
func (r reply) period(rule rule, asked time.Duration) account.Period {
	return account.Period{At: asked, WindowEnd: r.windowEnd(rule, asked)}
}

// windowLeft returns the time until the current window ends, rounded up. It is not above 0 if the
// window has no tokens.
func (r reply) windowLeft(rule rule) time.Duration {
	if rule.Kind == gcra.Sliding { // its tokens count through the next window too
		return r.resetAfter - rule.Period()
	}
	return r.resetAfter
}

func (r *remote) now() time.Duration { return time.Since(r.epoch) }

// basic reports whether the store is believed to know only CL.THROTTLE.
func (r *remote) basic(now time.Duration) bool { return int64(now) < r.basicUntil.Load() }

// lacksTriples reports whether the store is believed to refuse CL.MCHECK, CL.RESERVE or CL.SETTLE.
func (r *remote) lacksTriples() bool { return int64(r.now()) < r.noTriplesUntil.Load() }

// command returns a call that needs only its limits.
func (r *remote) command(name string) *store.Call { return r.client.NewCall(name) }

// wait returns the reply to a call that was started, which must have so many integers.
func (r *remote) wait(ctx context.Context, call *store.Call, deadline time.Duration, want int) ([]int64, error) {
	integers, err := call.Wait(ctx, r.epoch.Add(deadline))
	switch {
	case err == nil && len(integers) == want:
	case err == nil:
		err = fmt.Errorf("limiter: the store answers %s with %d integers, not %d", call.Args[0], len(integers), want)
		r.log.rejected(r.now(), err)
	case call.Triples > 0 && errors.Is(err, ErrUnsupported):
		r.noTriplesUntil.Store(int64(r.now() + basicInterval))
		r.log.lacksTriples(err)
	case store.Replied(err, "CROSSSLOT"): // the caller splits the command
	case call.Args[0] == "CL.PSCHEDULE" && errors.Is(err, ErrUnsupported):
		r.noScheduleUntil.Store(int64(r.now() + basicInterval))
		r.log.lacksSchedule(err)
	case call.Args[0] == "CL.PTHROTTLE" && errors.Is(err, ErrUnsupported):
		// The caller may get by with an older command.
	case outbox.Handles(call, err):
	case store.NoRoom(err):
		r.log.noRoom(r.now(), err)
	case store.Rejected(err):
		r.rejected.Note(policyError(err), r.now())
		r.log.rejected(r.now(), err)
	}
	return integers, err
}

// limitCommand returns a call of one of the commands that take a limit in milliseconds.
func (r *remote) limitCommand(name string, key []byte, rule rule, quantity int64) *store.Call {
	call := r.command(name)
	call.Args = keyrule.AppendArguments(call.Args, key, rule.InMilliseconds(), quantity)
	return call
}

// do sends a call from limitCommand, and releases it.
func (r *remote) do(ctx context.Context, call *store.Call, deadline time.Duration) (reply, error) {
	defer call.Release()
	call.Start()
	integers, err := r.wait(ctx, call, deadline, replyIntegers)
	if err != nil {
		return reply{}, err
	}
	return parseReply(integers, time.Millisecond), nil
}

// doEach sends commands whose reply is one integer, and returns the first error. They may be for
// different slots.
func (r *remote) doEach(ctx context.Context, commands [][]string, deadline time.Duration) (err error) {
	calls := make([]*store.Call, len(commands))
	for i, words := range commands {
		calls[i] = r.command(words[0])
		calls[i].Args = append(calls[i].Args, words[1:]...)
		calls[i].Start()
	}
	for _, call := range calls {
		if _, failure := r.wait(ctx, call, deadline, 1); err == nil {
			err = failure
		}
		call.Release()
	}
	return err
}
