package limiter

import (
	"errors"
	"slices"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// This file charges the store for the calls that failure modes have allowed, so that a budget stays true
// through an outage. A short limit has forgotten such calls soon anyway, and its many callers would
// crowd the outbox.

// isLong reports whether a rule's tokens can count for over an hour.
func isLong(r rule) bool {
	return r.Period() > time.Hour || (!r.Window && r.TimeFor(r.Burst) > time.Hour)
}

// mayBeLong is isLong for a policy. One whose limits are unknown may well be a budget.
func (p *policyCall) mayBeLong() bool {
	return p.last.Rules == nil || slices.ContainsFunc(p.last.Rules.counted, isLong)
}

// oweUsage has the outbox charge what the store has not decided of a call, and reports whether there was
// any. It is for a call that is allowed as a whole, and is no reservation. If the store has got the call,
// the account waits for the late reply, so that nothing counts twice.
func (r *request) oweUsage() (owes bool) {
	if r.Err == nil || !r.Allowed || r.remote == nil || store.Permanent(r.Err) || errors.Is(r.Err, ErrMisconfigured) {
		return false
	}
	owe := func(a *account.Account, cost int64, to payee) {
		debt := a.Correct(cost, cost, r.now()).Keep
		usage := to.charge(1, debt.Period)
		usage.IsUsage = true
		r.outbox.Owe(debt, r.Err, usage, to.charge(-1, debt.Period))
		owes = true
	}
	for i := range r.Limits {
		s := &r.Limits[i]
		byFailureMode := s.Source == SourceLocal || s.Source == SourceFailOpen
		hasOwnTokens := s.Policy == "" && s.Algorithm != Concurrency && s.Cost > 0
		if byFailureMode && hasOwnTokens && !s.Unlimited && !s.isZero() && isLong(r.items[i].rule) {
			owe(&s.account, s.Cost, rulePayee{l: r.Limiter, s: s})
		}
	}
	for i := range r.policies {
		if p := &r.policies[i]; p.Cost > 0 && p.account.State() != account.InStore && p.mayBeLong() {
			owe(&p.account, p.Cost, policyPayee{l: r.Limiter, policy: p})
		}
	}
	return owes
}

// oweUsage is that of a request, for all steps of a call.
func (c *mixedCall) oweUsage() {
	for _, s := range c.steps {
		if s.oweUsage() {
			s.state = unsent // undoing it now takes back the charge, which its ticket would not
		}
	}
}
