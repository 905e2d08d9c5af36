package limiter

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/limiter/internal/outbox"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// ChargeOnce is [Limiter.Charge] or [Limiter.Debit] for a cost that may be reported more than once, as by
// a webhook. It takes tokens from the Limit or Policy, or gives them back if they are negative, unless that
// has had a charge with this chargeID for the same caller in the last three days, from any process. The
// caller is its Key, or else id. Its Cost and Free play no part, and it cannot have Split.
//
// A charge that gets no answer is sent again for a day. A store without CL.SETTLE could not tell a
// repetition. There nothing is charged, Err wraps [ErrUnsupported], and the tokens are reported as
// dropped. Counts in process know the latest 32,000 IDs.
func (l *Limiter) ChargeOnce(ctx context.Context, id string, limit LimitOrPolicy, tokens int64, chargeID string) Decision {
	tokens = min(max(tokens, -maxTokens), maxTokens)
	c := l.newMixedCall(id, []LimitOrPolicy{limit})
	for i := range c.limits {
		c.limits[i].Cost, c.limits[i].Free, c.limits[i].Headroom = max(tokens, -tokens), tokens == 0, 0
	}
	for i := range c.policies {
		c.policies[i].Cost, c.policies[i].Free = max(tokens, -tokens), tokens == 0
	}
	r := l.newRequest(l.now(), len(c.limits))
	defer r.release()
	c.all, r.rules, r.members = r, len(c.limits), 1
	switch r.Err = c.prepare(context.WithoutCancel(ctx)); {
	case r.Err == ErrClosed:
		l.dropAfterEnd(charge{Name: r.Limits[0].Name, Tokens: tokens}, ErrClosed)
	case r.Err != nil:
	case chargeID == "":
		r.refuseCharge("the ID of a charge is empty")
	case r.rules > 0 && r.Limits[0].Split > 1:
		r.refuseCharge("a charge with an ID cannot go to a Split limit")
	case r.rules > 0 && r.refuseIfZero(0):
		r.conclude()
	default:
		r.timeout = l.timeoutWithin(ctx, l.config.PolicyTimeout)
		r.chargeOnce(tokens, chargeID)
	}
	r.policies = nil // there is nothing to settle
	return r.Decision
}

func (r *request) refuseCharge(fault string) {
	if r.Decisive = 0; r.rules == 0 {
		r.reportOnly(&r.policies[0])
	}
	r.Err = fmt.Errorf("%w %q: %s", ErrInvalidLimit, r.Limits[0].Name, fault)
	r.log.invalid(r.start, r.Err)
}

func (r *request) chargeOnce(tokens int64, chargeID string) {
	if r.remote == nil && r.rules > 0 {
		r.items[0].rule = r.Limits[0].storeRule(whole)
	}
	triples := r.newTriples()
	t := &triples[0]
	t.Tokens, t.Estimate = tokens, 0
	sum := sha256.Sum256([]byte(t.Name + "\n" + chargeID)) // the same in every language
	ticket, caller := hex.EncodeToString(sum[:16]), t.Key
	if r.remote != nil {
		s := &settlement{Ticket: ticket, Triples: triples, HasID: true, EndedAt: r.start, SendBy: r.start + outbox.IDResendTime}
		err := r.outbox.Settle(s, r.timeout, func(call *store.Call, integers []int64) {
			if policy := policyWithPlaces(call.Limits()); policy != "" { // CL.SETTLE ignores such a cost
				r.Err = errNeedsReserve(policy)
				r.outbox.Drop(t.Charge, r.Err)
			} else {
				r.readPolicyReply(call, integers)
			}
		})
		r.Err = cmp.Or(policyError(err), r.Err)
	}
	if errors.Is(r.Err, ErrUnsupported) || !r.chargeIDs.Add(ticket, caller) {
		tokens = 0
	}
	switch {
	case r.remote == nil || r.Err != nil:
		r.chargeWithoutStore(tokens, 0)
	case r.rules > 0 && r.Limits[0].Unlimited: // the store knows it only as a large limit
		r.Allowed, r.RetryAfter, r.Decisive = true, 0, -1
		r.consider(0)
	}
}
