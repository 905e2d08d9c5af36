package limiter

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// maxAge is older than any call. A larger age comes from a mistake such as a zero time.Time.
const maxAge = 10 * 365 * 24 * time.Hour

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
// cellserver 0.4.0 takes no age. There all limits get the tokens, unless those are a refund and the
// longest limit's window is known to have ended.
func (l *Limiter) ChargeAgo(ctx context.Context, id string, policy Policy, tokens int64, age time.Duration) Decision {
	tokens = min(max(tokens, -maxTokens), maxTokens)
	policy.Cost, policy.Free = max(tokens, -tokens), tokens == 0
	r := l.newRequest(l.now(), 0)
	defer r.release()
	switch r.Err = r.preparePolicies(context.WithoutCancel(ctx), id, []Policy{policy}); {
	case r.Err != nil:
	case age < 0 || age > maxAge:
		r.Err = fmt.Errorf("%w: policy %q: the age must be from 0 to 10 years, not %v", ErrInvalidLimit, policy.Name, age)
		r.reportOnly(&r.policies[0])
		r.log.invalid(r.start, r.Err)
	default:
		r.charge(tokens, age)
	}
	r.policies = nil // there is nothing to settle
	return r.Decision
}

func (r *request) charge(tokens int64, age time.Duration) {
	if r.remote != nil {
		c := r.policies[0].charge(tokens, r.start-age, age > 0)
		if r.Err = r.chargeInStore(c, r.start+r.config.Timeout); r.Err == nil {
			return
		}
	}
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
	return policyError(r.charges.await(c, r.charges.start(c), deadline, r.readPolicyReply))
}

// charge returns a charge to the policy for a call that was made at that instant.
func (p *policyCall) charge(tokens int64, at time.Duration, late bool) charge {
	c := charge{Name: p.Name, Key: p.id, Policy: p.argument(), Rules: unknownRules, Tokens: tokens, At: at, Late: late}
	if rules := p.last.Rules; rules != nil && len(rules.counted) > 0 {
		c.Rules = rules.counted
	}
	c.Rule = c.Rules[0]
	return c
}

// settlePolicy is Settle for a policy of a call that was allowed.
func (l *Limiter) settlePolicy(d Decision, p *policyCall, cost int64, deadline time.Duration) error {
	if p.exempt {
		return nil
	}
	cost = min(cost, maxTokens)
	var errs []error
	if l.remote != nil {
		errs = append(errs, l.settleInStore(d, p, cost, deadline))
	}
	for i := range d.Limits {
		s := &d.Limits[i]
		if s.Policy != p.Name {
			continue
		}
		tokens := cost - s.charged
		unsent := s.Source == SourceStore && errs[0] != nil && tokens > 0 && s.OnFailure == FailLocal && p.last.Rules != nil
		if tokens != 0 && (s.Source == SourceLocal || s.Unlimited || unsent) {
			if s.charged == 0 {
				s.windowEnd = l.localWindowEnd(s, l.now())
			}
			errs = append(errs, l.debitLocal(s, tokens))
		}
		s.charged = cost
	}
	return errors.Join(errs...)
}

func (l *Limiter) settleInStore(d Decision, p *policyCall, cost int64, deadline time.Duration) error {
	now := l.now()
	if d.Source == SourceStore && p.paid == 0 || d.Source != SourceStore && p.debt.cost == 0 && p.debt.late == nil {
		p.paidAt = now
	}
	// Further tokens count from now, since they were used after the call. A refund undoes earlier ones.
	further, refund := p.charge(0, now, false), p.charge(0, p.paidAt, true)
	chargeOf := func(tokens int64) charge {
		if further.Tokens, refund.Tokens = tokens, tokens; tokens < 0 {
			return refund
		}
		return further
	}
	if d.Source != SourceStore {
		l.charges.owe(&p.debt, p.Cost, cost, chargeOf)
		return nil
	}
	c := chargeOf(cost - p.paid)
	if p.paid = cost; c.Tokens == 0 {
		return nil
	}
	// The reply goes to a request of its own, for an outage to go on from.
	r := l.newRequest(l.now(), 0)
	defer r.release()
	r.policies = []policyCall{*p}
	r.policies[0].last = l.policyMemory().Recall(p.caller())
	return r.chargeInStore(c, deadline)
}
