package outbox

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file settles calls that a failure mode has allowed. The store is owed their whole cost, unless
// it got the call after all and has taken the estimate, as a stopped server does when it goes on.

func errInDoubt(estimate, cost int64) error {
	if cost == estimate { // as for a plain check
		return errNoReply
	}
	return fmt.Errorf("the request cost %d, and it is unknown whether the store took the estimate of %d", cost, estimate)
}

// DoubtAbout returns nil if a call that has failed has certainly taken nothing. Nothing waits for a late
// reply unless the call is settled.
func DoubtAbout(call *store.Call, asked time.Duration) *account.Doubt {
	switch {
	case call.InFlight():
		var awaited atomic.Bool
		var verdict account.Verdict
		known := make(chan struct{})
		return &account.Doubt{Asked: asked, Await: func(ctx context.Context) account.Verdict {
			if !awaited.Swap(true) {
				verdict = lateVerdict(ctx, call)
				close(known)
			}
			<-known
			return verdict
		}}
	case call.Unanswered():
		return &account.Doubt{Asked: asked, Await: func(context.Context) account.Verdict { return account.Unknown }}
	}
	return nil
}

// lateVerdict returns once the reply has come or its connection has failed, or ctx has ended.
func lateVerdict(ctx context.Context, call *store.Call) account.Verdict {
	// Every reply to a decision begins with 0 if the call has passed.
	switch integers, err := call.Wait(ctx, time.Now().Add(lateReplyTimeout)); {
	case err == nil && len(integers) > 0 && integers[0] == 0:
		return account.Taken
	case err == nil || !call.Unanswered():
		return account.NotTaken
	}
	return account.Unknown
}

// Owe pays a debt by kept charges, which are further or refund with the right Tokens. cause is why the
// store has not decided the call, if that is known.
func (o *Outbox) Owe(debt account.Debt, cause error, further, refund Charge) {
	chargeOf := func(tokens int64) Charge {
		further.Tokens, refund.Tokens = tokens, tokens
		if tokens < 0 {
			return refund
		}
		return further
	}
	pay := func(v account.Verdict) {
		keep, drop := debt.Split(v)
		if keep != 0 {
			o.keepCharge(chargeOf(keep), cause)
		}
		if drop != 0 {
			o.Drop(chargeOf(drop), errInDoubt(debt.Estimate, debt.Cost))
		}
	}
	if debt.Doubt == nil {
		pay(account.NotTaken)
	} else {
		o.inBackground(func() { pay(debt.Doubt.Await(o.config.Lifetime)) })
	}
}
