package limiter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/limiter/internal/account"
)

// Settle corrects an estimate once the real cost is known. Use [Limiter.Reserve] instead. Settle has to
// guess what the store has taken, and so can book the wrong cost after a stall or a lost reply, at the end
// of a window, and in a shadow limit.
//
// For the limits of d that have this name, it charges or refunds the difference between cost and what d
// has paid so far. A charge may overdraw the limit, which then refuses calls until the debt is paid off
// or the window ends. A refund is dropped if the window that was charged has ended, or for a Log after one
// Period.
//
// A Log gives back its latest tokens. If those are of calls made since d, these stop counting when d
// would have, which is early by at most the time between d and the refund.
//
// If name is that of a policy, all of its limits are corrected, for each caller that has it. A charge counts
// from now, and a refund has the age of the call, as in [Limiter.ChargeAgo].
//
// It may be called again with a later total, but not concurrently for one Decision. It does nothing
// for a call that was refused: if the store runs such a call late, a cost above 1 is refunded anyway. If
// the failure mode allowed the call, the store is charged the whole cost when it is back, and a local
// decision is also corrected locally. If that call timed out after it was sent, its late reply says
// whether the store has taken the estimate, which is never charged twice.
//
// The correction is made even if ctx has ended, so a client cannot avoid it by disconnecting. It
// gives the store [Config.Timeout]. Do not repeat it after an error: a correction that has not reached
// the store is kept, and sent when the store is back unless its window has ended. One whose reply is
// lost is not sent again; see [ChargeObserver]. Under FailLocal, a charge is also applied in process.
func (l *Limiter) Settle(ctx context.Context, d Decision, name string, cost int64) error {
	if cost < 0 {
		return fmt.Errorf("limiter: the cost for %q is negative", name)
	}
	if d.reserved {
		return errors.New("limiter: the decision is that of a Reservation, so report the cost there")
	}
	if l.closed.Load() {
		l.dropCorrection(d, name, cost)
		return ErrClosed
	}
	var errs []error
	found, start := false, l.now()
	for i := range d.policies {
		if p := &d.policies[i]; strings.EqualFold(p.Name, name) {
			if found = true; d.Allowed {
				errs = append(errs, l.settlePolicy(d.Limits, p, cost, start+l.config.PolicyTimeout))
			}
		}
	}
	for i := range d.Limits {
		if s := &d.Limits[i]; s.Name == name && s.Algorithm != Concurrency && s.Policy == "" {
			if found = true; d.Allowed && s.takesTokens() {
				errs = append(errs, l.settle(s, cost, start+l.config.Timeout))
			}
		}
	}
	if !found {
		return fmt.Errorf("limiter: the decision has no rate limit or policy named %q", name)
	}
	return errors.Join(errs...)
}

// takesTokens reports whether a Limit of an allowed call has a cost to correct.
func (s *Status) takesTokens() bool {
	return s.Algorithm != Concurrency && (s.Source.Counted() || s.Source == SourceFailOpen || s.Unlimited && s.Algorithm != GCRA)
}

func (l *Limiter) settle(s *Status, cost int64, deadline time.Duration) error {
	if err := s.validate(); err != nil {
		return err
	}
	if s.Algorithm == Log {
		// More would refuse no more calls, and would push out other calls' tokens, which a refund
		// could not bring back.
		cost = min(cost, limitstate.MaxLogCount)
	}
	if s.account.State() == account.Untaken && s.Source != SourceFailOpen { // it is Unlimited, or from Debit
		s.account.Record(l.counterOf(s), 0, account.Period{})
	}
	paid := s.account.Tokens()
	cost = paid + min(cost-paid, s.storeRule(s.part).MaxDebit())
	return l.perform(s.account.Correct(s.Cost, cost, l.now()), rulePayee{l, s, deadline})
}

// counterOf returns who counts a limit that has no lease.
func (l *Limiter) counterOf(s *Status) account.State {
	if s.Source == SourceLocal || l.remote == nil {
		return account.Local
	}
	return account.InStore
}

// settlePolicy is Settle for a policy of a call that was allowed, and that has these statuses.
func (l *Limiter) settlePolicy(statuses []Status, p *policyCall, cost int64, deadline time.Duration) error {
	if p.exempt || p.limitsPlaces() {
		return nil
	}
	cost = min(cost, maxTokens)
	err := l.perform(p.account.Correct(p.Cost, cost, l.now()), policyPayee{l, p, deadline})
	errs := []error{err}
	for i := range statuses {
		if s := &statuses[i]; s.Policy == p.Name && s.Key == p.Key {
			errs = append(errs, l.settleLocally(s, cost, err != nil && p.last.Rules != nil))
		}
	}
	return errors.Join(errs...)
}

// settleLocally is for a limit whose cost the store gets by a policy or a ticket. If the store has decided
// it, this process counts the correction only if the store has failed to take that.
func (l *Limiter) settleLocally(s *Status, cost int64, storeFailed bool) error {
	c := s.account.Correct(s.Cost, cost, l.now()).InProcess(storeFailed && s.OnFailure == FailLocal)
	if c.Local == 0 || s.Algorithm == Concurrency {
		return nil
	}
	return l.perform(c, rulePayee{l: l, s: s})
}

// refunded keeps the deny cache and the leases from refusing calls that a refund has made room for.
func (l *Limiter) refunded(hash uint64, rule rule) {
	l.forgetRefusal(hash)
	if held := l.leases.Get(l.leaseID(hash, rule)); held != nil {
		held.Refunded()
	}
}

// giveBack refunds tokens that no call has used. If that fails, they stay charged, which admits
// nobody; the breaker or the log reports the cause.
func (l *Limiter) giveBack(key []byte, rule rule, tokens int64, windowEnd time.Duration) {
	_, _ = l.correct(charge{Key: string(key), Rule: rule, Tokens: -tokens}, windowEnd, l.now()+l.longTimeout())
}
