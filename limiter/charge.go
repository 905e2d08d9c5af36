package limiter

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file sends the costs that are known afterwards, and refunds. Each reaches the store at most
// once. One that certainly has not goes to the backlog.

// A charge is tokens for one stored key, or for an identity in a policy. They are given back if they
// are negative.
type charge struct {
	name   string // of the limit or policy; empty if the charge is not worth keeping
	key    string // with a policy, the identity
	policy string // with its plan, if any
	rule   rule
	tokens int64
	sendBy time.Duration // the end of the window that it belongs to; 0 for any
	kept   *keptCharge   // if it comes from the backlog
}

const (
	// refundMargin is the time that a refund is allowed for reaching the store before its window ends.
	refundMargin = 5 * time.Millisecond

	// lateReplyTimeout is longer than the connection waits for any reply.
	lateReplyTimeout = 24 * time.Hour
)

var errNoReply = errors.New("its reply was lost, so the store may or may not have it")

// maxTokens is the largest charge that can be sent.
func (c *charge) maxTokens() int64 {
	if c.policy != "" {
		return maxTokens
	}
	return c.rule.maxDebit()
}

// command returns a call that charges so many tokens in place of the charge's own.
func (c *charge) command(r *remote, tokens int64) *store.Call {
	if c.policy == "" {
		return r.limitCommand("CL.PDEBIT", []byte(c.key), c.rule, tokens)
	}
	call := r.policyCommand("CL.CHARGE", c.key)
	call.Args = append(call.Args, c.policy, strconv.FormatInt(tokens, 10))
	return call
}

// waitForCharge is wait for a call from charge.command.
func (r *remote) waitForCharge(ctx context.Context, call *store.Call, deadline time.Duration) ([]int64, error) {
	if call.Policy {
		return r.wait(ctx, call, deadline, store.PolicyIntegers)
	}
	return r.wait(ctx, call, deadline, replyIntegers)
}

// startCharge queues a charge of at most c.maxTokens, for finishCharge or awaitCharge.
func (l *Limiter) startCharge(c charge) *store.Call {
	call := c.command(l.remote, c.tokens)
	call.Keep = c.sendBy == 0 // else it is not sent if it is still queued when its window ends
	if c.kept != nil {
		call.Admission = store.Always
	} else if c.name != "" {
		call.Admission = store.IfClosed
	}
	call.Start()
	return call
}

// finishCharge returns the store's reply to a charge to a key, which is zero if its window ended first.
func (l *Limiter) finishCharge(c charge, call *store.Call, deadline time.Duration) (answer reply, err error) {
	err = l.awaitCharge(c, call, deadline, func(_ *store.Call, integers []int64) {
		answer = parseReply(integers, time.Millisecond)
	})
	return answer, err
}

// awaitCharge passes the store's reply to a charge to read, unless there is an error or its window
// ends first. It releases the call.
func (l *Limiter) awaitCharge(c charge, call *store.Call, deadline time.Duration, read func(*store.Call, []int64)) error {
	ctx := context.Background()
	if c.sendBy != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, l.epoch.Add(c.sendBy))
		defer cancel()
	}
	integers, err := l.remote.waitForCharge(ctx, call, deadline)
	if c.tokens < 0 && c.policy == "" {
		l.refunded(l.hash([]byte(c.key)), c.rule)
	}
	switch {
	case call.InFlight():
		go func() {
			_, err := l.remote.waitForCharge(context.Background(), call, l.now()+lateReplyTimeout)
			l.accountFor(c, call, err)
		}()
	case isSaturated(err):
		call.Release()
		probe := c.command(l.remote, 0)
		defer probe.Release()
		probe.Start()
		if integers, err = l.remote.waitForCharge(ctx, probe, deadline); err == nil {
			read(probe, integers)
		}
		return err
	default:
		defer call.Release()
		l.accountFor(c, call, err)
	}
	switch {
	case err == nil:
		read(call, integers)
	case err == ctx.Err():
		return nil
	}
	return err
}

// accountFor keeps or drops a charge whose call has ended with an error.
func (l *Limiter) accountFor(c charge, call *store.Call, err error) {
	switch {
	case err == nil || c.name == "" || isSaturated(err):
	case call.Unanswered():
		l.dropped(c, errNoReply)
	default:
		l.keepUnlessRejected(c, err)
	}
}

func (l *Limiter) keepUnlessRejected(c charge, err error) {
	if store.Permanent(err) {
		l.dropped(c, err)
	} else {
		l.keep(c)
	}
}

// isSaturated reports whether the store says that a key's debt is as large as it can record.
func isSaturated(err error) bool { return store.Replied(err, "ERR quantity is out of range") }

// correct charges or refunds tokens for a call whose window lasts at least until windowEnd. It drops
// a refund if that window has ended, since it would credit the next one. The reply is then zero.
func (l *Limiter) correct(c charge, windowEnd, deadline time.Duration) (reply, error) {
	if c.tokens < 0 && c.rule.window {
		var err error
		if c.sendBy, err = l.remote.refundBy(c, windowEnd, deadline); c.sendBy == 0 {
			return reply{}, err
		}
	}
	return l.finishCharge(c, l.startCharge(c), deadline)
}

// refundBy returns the instant until which a refund reaches the window that was charged, or 0 if it
// is too late.
func (r *remote) refundBy(c charge, windowEnd, deadline time.Duration) (time.Duration, error) {
	asked := r.now()
	if asked+refundMargin < windowEnd {
		return windowEnd, nil
	}
	// windowEnd may be up to a second early, so ask when the current window ends. The next one would
	// end a whole period after windowEnd, or later.
	nextEnd := windowEnd + c.rule.period()
	if asked >= nextEnd || c.rule.kind == gcra.Log { // a log's windowEnd is not rounded
		return 0, nil
	}
	current, err := r.do(context.Background(), r.limitCommand("CL.PPROBE", []byte(c.key), c.rule, 0), deadline)
	now := r.now()
	windowEnd = current.windowEnd(c.rule, asked)
	if err != nil || now+current.windowLeft(c.rule) >= nextEnd || now+refundMargin >= windowEnd {
		return 0, err
	}
	return windowEnd, nil
}
