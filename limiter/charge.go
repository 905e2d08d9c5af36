package limiter

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/backlog"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file sends the costs that are known afterwards, and refunds. Each reaches the store at most
// once. One that certainly has not goes to the backlog.

type charge = backlog.Charge

const (
	refundMargin = backlog.RefundMargin

	// lateReplyTimeout is longer than the connection waits for any reply.
	lateReplyTimeout = 24 * time.Hour
)

var errNoReply = errors.New("its reply was lost, so the store may or may not have it")

// A charger sends a Limiter's charges.
type charger struct {
	*remote
	backlog     *backlog.Backlog
	settlements *backlog.Settlements
	longTimeout time.Duration
	refunded    func(charge) // is told of each refund to a key
	observer    ChargeObserver

	mu      sync.Mutex
	closing bool
	late    sync.WaitGroup // of the goroutines that wait for late replies
}

func newCharger(l *Limiter) *charger {
	r := &charger{remote: l.remote, longTimeout: l.longTimeout()}
	r.backlog = backlog.New(l.epoch, l.config.backlogBytes(), r.dropped)
	r.settlements = backlog.NewSettlements(l.epoch, r.dropped)
	r.refunded = func(c charge) { l.refunded(l.hash([]byte(c.Key)), c.Rule) }
	r.observer, _ = l.config.Observer.(ChargeObserver)
	return r
}

// dropped reports a charge that the Limiter has given up.
func (r *charger) dropped(c charge, cause error) {
	if c.Tokens == 0 {
		return
	}
	r.log.dropped(r.now(), c.Name, c.Tokens, cause)
	if r.observer != nil {
		r.observer.ObserveChargeDropped(c.Name, c.Tokens)
	}
}

// forget removes the charges that match from all that is kept.
func (r *charger) forget(match func(*charge) bool) {
	r.settlements.Forget(match)
	r.backlog.Forget(match)
}

// chargeCommand returns a call that charges so many tokens in place of the charge's own.
func (r *remote) chargeCommand(c charge, tokens int64) *store.Call {
	if c.Policy == "" {
		return r.limitCommand("CL.PDEBIT", []byte(c.Key), c.Rule, tokens)
	}
	call := r.policyCommand("CL.CHARGE", c.Key)
	if call.Args = append(call.Args, c.Policy, strconv.FormatInt(tokens, 10)); c.Late && tokens != 0 {
		appendAge(call, r.now()-c.At)
	}
	return call
}

// waitForCharge is wait for a call from chargeCommand.
func (r *remote) waitForCharge(ctx context.Context, call *store.Call, deadline time.Duration) ([]int64, error) {
	if call.Policy {
		return r.wait(ctx, call, deadline, store.PolicyIntegers)
	}
	return r.wait(ctx, call, deadline, replyIntegers)
}

// start queues a charge of at most c.MaxTokens, for finish or await.
func (r *charger) start(c charge) *store.Call {
	call := r.chargeCommand(c, c.Tokens)
	call.Keep = c.SendBy == 0 // else it is not sent if it is still queued when its window ends
	if c.WasKept() {
		call.Admission = store.Always
	} else if c.Name != "" {
		call.Admission = store.IfClosed
	}
	call.Start()
	return call
}

// finish returns the store's reply to a charge to a key, which is zero if its window ended first.
func (r *charger) finish(c charge, call *store.Call, deadline time.Duration) (answer reply, err error) {
	err = r.await(c, call, deadline, func(_ *store.Call, integers []int64) {
		answer = parseReply(integers, time.Millisecond)
	})
	return answer, err
}

// await passes the store's reply to a charge to read, unless there is an error or its window
// ends first. It releases the call.
func (r *charger) await(c charge, call *store.Call, deadline time.Duration, read func(*store.Call, []int64)) error {
	ctx := r.lifetime
	if c.SendBy != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.epoch.Add(c.SendBy))
		defer cancel()
	}
	integers, err := r.waitForCharge(ctx, call, deadline)
	if c.Tokens < 0 && c.Policy == "" {
		r.refunded(c)
	}
	switch {
	case call.InFlight():
		r.awaitLate(func() {
			_, err := r.waitForCharge(r.lifetime, call, r.now()+lateReplyTimeout)
			r.accountFor(c, call, err)
		})
	case lacksAge(call, err):
		call.Release()
		c = r.withoutAge(c)
		return r.await(c, r.start(c), deadline, read)
	case isSaturated(err):
		call.Release()
		probe := r.chargeCommand(c, 0)
		defer probe.Release()
		probe.Start()
		if integers, err = r.waitForCharge(ctx, probe, deadline); err == nil {
			read(probe, integers)
		}
		return err
	default:
		defer call.Release()
		r.accountFor(c, call, err)
	}
	switch {
	case err == nil:
		read(call, integers)
	case err == ctx.Err() && r.lifetime.Err() == nil:
		return nil
	}
	return err
}

// accountFor keeps or drops a charge whose call has ended with an error.
func (r *charger) accountFor(c charge, call *store.Call, err error) {
	switch {
	case err == nil || c.Name == "" || isSaturated(err):
	case lacksAge(call, err): // nobody waits to send it again
		r.backlog.Keep(c)
	case call.Unanswered():
		r.dropped(c, errNoReply)
	default:
		r.keepUnlessRejected(c, err)
	}
}

func (r *charger) keepUnlessRejected(c charge, err error) {
	if store.Permanent(err) {
		r.dropped(c, err)
	} else {
		r.backlog.Keep(c)
	}
}

// isSaturated reports whether the store says that a key's debt is as large as it can record.
func isSaturated(err error) bool {
	return store.Replied(err, gcra.ErrQuantity.Error()) || store.Replied(err, gcra.ErrWindowQuantity.Error())
}

// correct charges or refunds tokens for a call whose window lasts at least until windowEnd. It drops
// a refund if that window has ended, since it would credit the next one. The reply is then zero.
func (r *charger) correct(c charge, windowEnd, deadline time.Duration) (reply, error) {
	if c.Tokens < 0 && c.Rule.Window {
		var err error
		if c.SendBy, err = r.refundBy(c, windowEnd, deadline); c.SendBy == 0 {
			return reply{}, err
		}
	}
	return r.finish(c, r.start(c), deadline)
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
	nextEnd := windowEnd + c.Rule.Period()
	if asked >= nextEnd || c.Rule.Kind == gcra.Log { // a log's windowEnd is not rounded
		return 0, nil
	}
	current, err := r.do(r.lifetime, r.limitCommand("CL.PPROBE", []byte(c.Key), c.Rule, 0), deadline)
	now := r.now()
	windowEnd = current.windowEnd(c.Rule, asked)
	if err != nil || now+current.windowLeft(c.Rule) >= nextEnd || now+refundMargin >= windowEnd {
		return 0, err
	}
	return windowEnd, nil
}
