package outbox

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file settles calls that a failure mode has allowed. The store is owed their whole cost, unless
// it got the call after all and has taken the estimate, as a stopped server does when it goes on.

func errInDoubt(estimate, cost int64) error {
	return fmt.Errorf("the request cost %d, and it is unknown whether the store took the estimate of %d", cost, estimate)
}

// A verdict says what the store has done with a call's estimate.
type verdict uint8

const (
	notTaken verdict = iota
	taken
	inDoubt
)

// split returns the tokens to send for a call's cost, and those by which the store may then be wrong.
func (v verdict) split(estimate, cost int64) (send, drop int64) {
	switch {
	case v == notTaken:
		return cost, 0
	case v == taken:
		return cost - estimate, 0
	case cost < estimate: // a refund could give back what was never taken
		return 0, cost - estimate
	}
	return cost - estimate, estimate
}

// A LateReply is the reply to a call that was sent, and not answered in time. Nothing waits for it
// unless the call is settled.
type LateReply struct {
	Asked   time.Duration
	call    *store.Call // nil if its connection has failed
	once    sync.Once
	verdict verdict
}

// LateReplyTo returns nil if a call that has failed has certainly taken nothing.
func LateReplyTo(call *store.Call, asked time.Duration) *LateReply {
	switch {
	case call.InFlight():
		return &LateReply{Asked: asked, call: call, verdict: inDoubt}
	case call.Unanswered():
		return &LateReply{Asked: asked, verdict: inDoubt}
	}
	return nil
}

// wait returns once the reply has come or its connection has failed, or ctx has ended.
func (r *LateReply) wait(ctx context.Context) verdict {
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

// A Balance is what a call that the store has not decided owes to one limit or policy.
type Balance struct {
	Late    *LateReply // nil if the store has not got the call
	settled bool
	Cost    int64 // of the last Owe
}

// Owe brings a balance up to cost by kept charges. chargeOf returns the charge for some tokens, and
// may be called after Owe has returned.
func (o *Outbox) Owe(b *Balance, estimate, cost int64, chargeOf func(tokens int64) Charge) {
	before := *b
	b.settled, b.Cost = true, cost
	pay := func(v verdict) {
		send, drop := v.split(estimate, cost)
		if before.settled {
			sent, dropped := v.split(estimate, before.Cost)
			send, drop = send-sent, drop-dropped
		}
		if send != 0 {
			o.Keep(chargeOf(send))
		}
		if drop != 0 {
			o.Drop(chargeOf(drop), errInDoubt(estimate, cost))
		}
	}
	if before.Late == nil {
		pay(notTaken)
	} else {
		o.inBackground(func() { pay(before.Late.wait(o.config.Lifetime)) })
	}
}
