package limiter

import (
	"context"
	"errors"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

// unknownRule stands in for the rules of a policy that the store has not told. It has the backlog
// keep a charge whole for a day.
var unknownRule = rule{window: true, kind: gcra.Sliding, periodMs: (24 * time.Hour).Milliseconds()}

// Charge is [Limiter.Debit] for a policy: it takes tokens from each of its limits for the identity id,
// even if that overdraws them or the identity is blocked. Negative tokens are given back, as by
// [Limiter.Credit]. The policy's Cost and Free play no part, so one Policy serves Check and Charge.
//
// The charge is made even if ctx has ended, and never twice, so do not repeat it after an error. While
// the store is away it is counted in process as Check describes, and kept for as long as its tokens
// would count in one of the policy's limits, or for a day if those are not known. The store then
// charges all of the limits, the shorter ones too.
func (l *Limiter) Charge(ctx context.Context, id string, policy Policy, tokens int64) Decision {
	tokens = min(max(tokens, -maxTokens), maxTokens)
	policy.Cost, policy.Free = max(tokens, -tokens), tokens == 0
	r := l.newRequest(l.now(), 0)
	defer r.release()
	if r.Err = r.preparePolicies(context.WithoutCancel(ctx), id, []Policy{policy}); r.Err == nil {
		r.charge(tokens)
	}
	r.policies = nil // there is nothing to settle
	return r.Decision
}

func (r *request) charge(tokens int64) {
	if r.remote != nil {
		if r.Err = r.chargeInStore(r.policies[0].charge(tokens), r.start+r.config.Timeout); r.Err == nil {
			return
		}
	}
	if !r.addStandIns() {
		return
	}
	for _, i := range r.inLocal {
		r.transferLocally(i, min(max(tokens, -1), 1))
	}
	if !r.repeatBlock() {
		r.concludeWithoutStore()
	}
}

func (r *request) chargeInStore(c charge, deadline time.Duration) error {
	return policyError(r.awaitCharge(c, r.startCharge(c), deadline, r.readPolicyReply))
}

// charge returns a charge to the policy. One command charges all of its limits, so the one whose
// tokens count longest says how long the charge is worth keeping.
func (p *policyCall) charge(tokens int64) charge {
	c := charge{name: p.Name, key: p.id, policy: p.argument(), rule: unknownRule, tokens: tokens}
	if rules := p.last.rules; rules != nil && len(rules.limits) > 0 {
		c.rule = rules.limits[rules.longest].rule
	}
	return c
}

// chargeWindowEnd returns the end of the window that a charge to the policy goes to now, by this
// process's clock. A policy whose longest limit is a bucket has none.
func (l *Limiter) chargeWindowEnd(p *policyCall) time.Duration {
	return time.Duration(p.charge(0).rule.windowEndAt(l.unixNanos(l.now())) - l.unixNanos(0))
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
		unsent := s.Source == SourceStore && errs[0] != nil && tokens > 0 && s.OnFailure == FailLocal && p.last.rules != nil
		if tokens != 0 && (s.Source == SourceLocal || unsent) {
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
	if p.unanswered { // a refund could give back what was never taken
		cost = max(cost, p.Cost)
	}
	if p.paid == 0 {
		p.windowEnd = l.chargeWindowEnd(p)
	}
	c := p.charge(cost - p.paid)
	if p.paid = cost; c.tokens < 0 && c.rule.window {
		c.sendBy = p.windowEnd
	}
	switch {
	case c.tokens == 0 || c.tokens < 0 && c.rule.window && l.now()+refundMargin >= c.sendBy:
		return nil
	case d.Source != SourceStore:
		l.keep(c)
		return nil
	}
	// The reply goes to a request of its own, for an outage to go on from.
	r := l.newRequest(l.now(), 0)
	defer r.release()
	r.policies = []policyCall{*p}
	r.policies[0].last = l.policyMemory().recall(p)
	return r.chargeInStore(c, deadline)
}
