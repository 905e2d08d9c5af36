package limiter

import (
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file hands the charges and refunds of rules to the outbox.

type (
	charge     = outbox.Charge
	settlement = outbox.Settlement
	triple     = outbox.Triple
)

const refundMargin = outbox.RefundMargin

func (l *Limiter) newOutbox() *outbox.Outbox {
	return outbox.New(outbox.Config{
		Client: l.remote.client, Wait: l.remote.wait, Epoch: l.epoch, Lifetime: l.remote.lifetime,
		Timeout: l.longTimeout(), MaxBytes: l.config.outboxBytes(), Dropped: l.dropped,
		Refunded: func(c charge) { l.refunded(l.hash([]byte(c.Key)), c.Rule) },
	})
}

// dropped reports tokens that the Limiter has given up.
func (l *Limiter) dropped(name string, tokens int64, cause error) {
	l.log.dropped(l.now(), name, tokens, cause)
	if o, ok := l.config.Observer.(ChargeObserver); ok {
		o.ObserveChargeDropped(name, tokens)
	}
}

// replyTo returns the store's reply to a charge to a key, which is zero if its window ended first.
func replyTo(sending outbox.Sending, deadline time.Duration) (answer reply, err error) {
	err = sending.Await(deadline, func(_ *store.Call, integers []int64) {
		answer = parseReply(integers, time.Millisecond)
	})
	return answer, err
}

// correct charges or refunds tokens for a call whose window lasts at least until windowEnd. It drops
// a refund if that window has ended, since it would credit the next one. The reply is then zero.
func (l *Limiter) correct(c charge, windowEnd, deadline time.Duration) (reply, error) {
	if c.Tokens < 0 && c.Rule.Window {
		var err error
		if c.SendBy, err = l.remote.refundBy(c, windowEnd, deadline); c.SendBy == 0 {
			return reply{}, err
		}
	}
	return replyTo(l.outbox.Send(c), deadline)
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

// refundLate gives back the estimates of a call that has not passed, if the store takes them after all.
// No work is done for them, and nobody settles such a call.
func (r *request) refundLate() {
	if r.Allowed {
		return
	}
	for i := range r.policies {
		p := &r.policies[i]
		if c := p.account.Abandon(p.Cost); c.Keep.Doubt != nil {
			_ = r.perform(c, policyPayee{l: r.Limiter, policy: p}) // keeping cannot fail
		}
	}
	for i := range r.Limits {
		s := &r.Limits[i]
		if c := s.account.Abandon(s.Cost); c.Keep.Doubt != nil {
			_ = r.perform(c, rulePayee{l: r.Limiter, s: s})
		}
	}
}
