package limiter

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file settles calls that a failure mode has allowed. The store is owed their whole cost, unless
// it got the call after all and has taken the estimate, as a stopped server does when it goes on.

var errEstimateInDoubt = errors.New("the reply to its call was lost, so the store may or may not have the estimate")

// A verdict says what the store has done with a call's estimate.
type verdict uint8

const (
	notTaken verdict = iota
	taken
	inDoubt
)

// split returns the tokens to send for a call's cost, and those that must be dropped because the
// store may have them.
func (v verdict) split(estimate, cost int64) (send, drop int64) {
	switch v {
	case taken:
		return cost - estimate, 0
	case inDoubt: // a refund could give back what was never taken
		return max(cost-estimate, 0), min(cost, estimate)
	}
	return cost, 0
}

// A lateReply is the reply to a call that was sent, and not answered in time. Nothing waits for it
// unless the call is settled.
type lateReply struct {
	asked   time.Duration
	call    *store.Call // nil if its connection has failed
	once    sync.Once
	verdict verdict
}

// lateReplyTo returns nil if a call that has failed has certainly taken nothing.
func lateReplyTo(call *store.Call, asked time.Duration) *lateReply {
	switch {
	case call.InFlight():
		return &lateReply{asked: asked, call: call, verdict: inDoubt}
	case call.Unanswered():
		return &lateReply{asked: asked, verdict: inDoubt}
	}
	return nil
}

// wait returns once the reply has come or its connection has failed, or ctx has ended.
func (r *lateReply) wait(ctx context.Context) verdict {
	r.once.Do(func() {
		if r.call == nil {
			return
		}
		// Every reply to a decision begins with 0 if the call has passed.
		integers, err := r.call.Wait(ctx, time.Now().Add(lateReplyTimeout))
		if err == nil && len(integers) > 0 && integers[0] == 0 {
			r.verdict = taken
		} else if err == nil || !r.call.Unanswered() {
			r.verdict = notTaken
		}
	})
	return r.verdict
}

// A debt is what a call that the store has not decided owes to one limit or policy.
type debt struct {
	late    *lateReply // nil if the store has not got the call
	settled bool
	cost    int64 // of the last Settle
}

// owe brings a debt up to cost through the backlog. chargeOf returns the charge for some tokens, and
// may be called after owe has returned.
func (r *charger) owe(d *debt, estimate, cost int64, chargeOf func(tokens int64) charge) {
	before := *d
	d.settled, d.cost = true, cost
	pay := func(v verdict) {
		send, drop := v.split(estimate, cost)
		if before.settled {
			sent, dropped := v.split(estimate, before.cost)
			send, drop = send-sent, drop-dropped
		}
		if send != 0 {
			r.backlog.Keep(chargeOf(send))
		}
		if drop > 0 {
			r.dropped(chargeOf(drop), errEstimateInDoubt)
		}
	}
	if before.late == nil {
		pay(notTaken)
	} else {
		r.awaitLate(func() { pay(before.late.wait(r.lifetime)) })
	}
}

// refundLate gives back the estimates of a call that has not passed, if the store takes them after all.
// No work is done for them, and nobody settles such a call. Any cost above 1 may be an estimate.
func (r *request) refundLate() {
	if r.Allowed {
		return
	}
	for i := range r.policies {
		if p := &r.policies[i]; p.debt.late != nil && p.Cost > 1 {
			refund := p.charge(-p.Cost, p.paidAt, r.now(), true)
			r.charges.owe(&p.debt, p.Cost, 0, func(int64) charge { return refund })
		}
	}
	for i := range r.Limits {
		if s := &r.Limits[i]; s.debt.late != nil && s.Cost > 1 {
			s.windowEnd = r.localWindowEnd(s, s.debt.late.asked)
			r.owe(s, charge{Name: s.Name, Rule: r.items[i].rule, Key: string(r.items[i].key)}, 0)
		}
	}
}
