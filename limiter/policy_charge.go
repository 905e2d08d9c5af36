package limiter

import (
	"context"
	"errors"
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
		r.timeout = max(l.config.Timeout, l.policyTimeout(ctx))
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

// settlePolicy is Settle for a policy of a call that was allowed, and that has these statuses.
func (l *Limiter) settlePolicy(statuses []Status, p *policyCall, cost int64, deadline time.Duration) (err error) {
	if p.exempt || p.limitsPlaces() {
		return nil
	}
	cost = min(cost, maxTokens)
	if l.remote != nil {
		err = l.settleInStore(p, cost, deadline)
	}
	errs := []error{err}
	for i := range statuses {
		if s := &statuses[i]; s.Policy == p.Name && s.Key == p.Key {
			errs = append(errs, l.settleLocally(s, cost, err != nil && p.last.Rules != nil))
		}
	}
	return errors.Join(errs...)
}

// settleLocally brings a count in process to cost. A limit that the store has decided is corrected only
// if the store has failed to take the correction.
func (l *Limiter) settleLocally(s *Status, cost int64, storeFailed bool) error {
	first, tokens := s.charged == 0, cost-s.charged
	s.charged = cost
	unsent := s.Source == SourceStore && storeFailed && s.OnFailure == FailLocal
	if tokens == 0 || s.Algorithm == Concurrency || s.Source != SourceLocal && !s.Unlimited && !unsent {
		return nil
	}
	if first {
		s.windowEnd = l.localWindowEnd(s, l.now())
	}
	return l.debitLocal(s, tokens)
}

func (l *Limiter) settleInStore(p *policyCall, cost int64, deadline time.Duration) error {
	now := l.now()
	if p.inStore && p.paid == 0 || !p.inStore && p.debt.Cost == 0 && p.debt.Late == nil {
		p.paidAt = now
	}
	// Further tokens count from now, since they were used after the call. A refund undoes earlier ones.
	further, refund := p.charge(0, now, now, false), p.charge(0, p.paidAt, now, true)
	further.Settles = true
	chargeOf := func(tokens int64) charge {
		if further.Tokens, refund.Tokens = tokens, tokens; tokens < 0 {
			return refund
		}
		return further
	}
	if !p.inStore {
		l.outbox.Owe(&p.debt, p.Cost, cost, chargeOf)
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
