package limiter

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file sends the costs that are known afterwards, and refunds. Each reaches the store at most
// once. One that certainly has not goes to the backlog.

// A charge is tokens for one stored key. They are given back if they are negative.
type charge struct {
	name   string // of the limit; empty if the charge is not worth keeping
	key    string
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

// startCharge queues a charge of at most rule.maxDebit tokens, for finishCharge.
func (l *Limiter) startCharge(c charge) *store.Call {
	call := l.remote.limitCommand("CL.PDEBIT", []byte(c.key), c.rule, c.tokens)
	call.Keep = c.sendBy == 0 // else it is not sent if it is still queued when its window ends
	if c.kept != nil {
		call.Admission = store.Always
	} else if c.name != "" {
		call.Admission = store.IfClosed
	}
	call.Start()
	return call
}

// finishCharge returns the store's reply to a charge, which is zero if its window ended first.
func (l *Limiter) finishCharge(c charge, call *store.Call, deadline time.Duration) (reply, error) {
	ctx := context.Background()
	if c.sendBy != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, l.epoch.Add(c.sendBy))
		defer cancel()
	}
	integers, err := l.remote.wait(ctx, call, deadline, replyIntegers)
	if c.tokens < 0 {
		l.refunded(l.hash([]byte(c.key)), c.rule)
	}
	switch {
	case call.InFlight():
		go func() {
			_, err := l.remote.wait(context.Background(), call, l.now()+lateReplyTimeout, replyIntegers)
			l.accountFor(c, call, err)
		}()
	case isSaturated(err):
		call.Release()
		return l.remote.do(ctx, l.remote.limitCommand("CL.PDEBIT", []byte(c.key), c.rule, 0), deadline)
	default:
		defer call.Release()
		l.accountFor(c, call, err)
	}
	switch {
	case err == nil:
		return parseReply(integers, time.Millisecond), nil
	case err == ctx.Err():
		return reply{}, nil
	}
	return reply{}, err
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
func isSaturated(err error) bool {
	reply, _ := errors.AsType[store.ReplyError](err)
	return strings.HasPrefix(string(reply), "ERR quantity is out of range")
}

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
