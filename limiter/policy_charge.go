package limiter

import (
	"context"
	"fmt"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/outbox"
)

// maxAge is older than any call. A larger age comes from a mistake such as a zero time.Time.
const maxAge = outbox.MaxAge

// unknownRules stand in for those of a policy that the store has not told. The outbox keeps a charge to
// it for their period, a day, from when it was handed in.
var unknownRules = []rule{{Window: true, Kind: gcra.Sliding, PeriodMs: (24 * time.Hour).Milliseconds()}}

// Charge is [Limiter.Debit] for a policy: it takes tokens from each of its limits for the identity id,
// even if that overdraws them or the identity is blocked. Negative tokens are given back, as by
// [Limiter.Credit]. The policy's Cost and Free play no part, so one Policy serves Check and Charge.
//
// The charge is made even if ctx has ended, and never twice, so do not repeat it after an error. While
// the store is away it is counted in process as Check describes, and kept for as long as its tokens
// would count in one of the policy's limits, or for a day if those are not known. It is then sent with
// its age, as by [Limiter.ChargeAgo].
func (l *Limiter) Charge(ctx context.Context, id string, policy Policy, tokens int64) Decision {
	return l.ChargeAgo(ctx, id, policy, tokens, 0)
}

// ChargeAgo is Charge for a call that was made age ago, from 0 to 10 years. Each limit takes the tokens
// only as far as they would still count now. So a late charge reaches the month but not the minute, and a
// refund for last month leaves this month alone.
//
// If the store's CL.CHARGE takes no age, all limits get the tokens, unless those are a refund and the
// longest limit's window is known to have ended.
func (l *Limiter) ChargeAgo(ctx context.Context, id string, policy Policy, tokens int64, age time.Duration) Decision {
	tokens = min(max(tokens, -maxTokens), maxTokens)
	policy.Cost, policy.Free = max(tokens, -tokens), tokens == 0
	r := l.newRequest(l.now(), 0)
	defer r.release()
	switch r.Err = r.preparePolicies(context.WithoutCancel(ctx), id, []Policy{policy}); {
	case r.Err == ErrClosed:
		l.dropAfterEnd(charge{Name: r.policies[0].Name, Tokens: tokens}, ErrClosed)
	case r.Err != nil:
	case age < 0 || age > maxAge:
		r.Err = fmt.Errorf("%w: policy %q: the age must be from 0 to 10 years, not %v", ErrInvalidLimit, policy.Name, age)
		r.reportOnly(&r.policies[0])
		r.log.invalid(r.start, r.Err)
	default:
		r.timeout = l.timeoutWithin(ctx, l.config.PolicyTimeout)
		r.charge(tokens, age)
	}
	r.policies = nil // there is nothing to settle
	return r.Decision
}

func (r *request) charge(tokens int64, age time.Duration) {
	if r.remote != nil {
		c := r.policies[0].charge(tokens, r.start-age, r.start, age > 0)
		if r.Err = r.chargeInStore(c, r.deadline()); r.Err == nil {
			return
		}
	}
	r.chargeWithoutStore(tokens, age)
}

// chargeWithoutStore applies the failure modes to a charge. Only the sign of tokens counts, since the
// limits have their number as Cost.
func (r *request) chargeWithoutStore(tokens int64, age time.Duration) {
	if !r.addStandIns() {
		return
	}
	for _, i := range r.inLocal {
		r.transferLocally(i, min(max(tokens, -1), 1), age)
	}
	if !r.repeatBlock() {
		r.concludeWithoutStore()
	}
}

func (r *request) chargeInStore(c charge, deadline time.Duration) error {
	return policyError(r.outbox.Send(c).Await(deadline, r.readPolicyReply))
}

// charge returns a charge to the policy for a call that was made at that instant, and is
// handed in now.
func (p *policyCall) charge(tokens int64, at, now time.Duration, late bool) charge {
	c := charge{Name: p.Name, Key: p.Key, Policy: p.argument(), Rules: unknownRules, Tokens: tokens, At: at, Late: late}
	if rules := p.last.Rules; rules != nil && len(rules.counted) > 0 {
		c.Rules = rules.counted
	} else {
		c.KeepUntil = now + unknownRules[0].Period()
	}
	c.Rule = c.Rules[0]
	return c
}
