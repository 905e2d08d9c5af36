package limiter

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/limitstate"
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
	rule := s.storeRule(s.part)
	if s.Algorithm == Log {
		// More would refuse no more calls, and would push out other calls' tokens, which a refund
		// could not bring back.
		cost = min(cost, limitstate.MaxLogCount)
	}
	c := charge{Name: s.Name, Rule: rule}
	if l.remote != nil {
		c.Key = string(appendKey(nil, l.config.Prefix, &s.Limit, s.part))
		if s.Source == SourceLocal || s.Source == SourceFailOpen {
			l.owe(s, c, cost)
		}
	}
	if s.Source == SourceFailOpen {
		return nil
	}
	// A call that has paid nothing so far belongs to the window of this charge.
	first, asked := s.charged == 0, l.now()
	tokens := min(cost-s.charged, rule.MaxDebit())
	if s.charged += tokens; tokens == 0 {
		return nil
	}
	if s.Source == SourceLocal || l.remote == nil {
		if first {
			s.windowEnd = l.localWindowEnd(s, asked)
		}
		return l.debitLocal(s, tokens)
	}
	c.Tokens = tokens
	answer, err := l.correct(c, s.windowEnd, deadline)
	if answer != (reply{}) {
		l.remember(l.hash(appendKey(nil, l.config.Prefix, &s.Limit, whole)), &s.Limit, rule, answer, 0, asked)
		if first {
			s.windowEnd = answer.windowEnd(rule, asked)
		}
	}
	if err != nil && tokens > 0 && s.OnFailure == FailLocal {
		return errors.Join(err, l.debitLocal(s, tokens))
	}
	return err
}

// owe has the outbox settle a call that the store has not decided.
func (l *Limiter) owe(s *Status, c charge, cost int64) {
	if s.Source == SourceFailOpen && s.debt.Late != nil {
		s.windowEnd = l.localWindowEnd(s, s.debt.Late.Asked)
	} else if s.Source == SourceFailOpen && s.debt.Cost == 0 {
		s.windowEnd = l.localWindowEnd(s, l.now())
	}
	windowEnd := s.windowEnd
	l.outbox.Owe(&s.debt, s.Cost, cost, func(tokens int64) charge {
		if c.Tokens = tokens; tokens < 0 && c.Rule.Window {
			c.SendBy = windowEnd
		}
		return c
	})
}

func (l *Limiter) debitLocal(s *Status, tokens int64) error {
	refundBy := int64(math.MaxInt64)
	if s.Algorithm != GCRA {
		refundBy = l.unixNanos(s.windowEnd)
	}
	key, rule := appendKey(nil, l.prefixOf(s), &s.Limit, whole), s.localRule(l.config.LocalShare)
	tokens = min(tokens, rule.MaxDebit())
	l.resume(key, &s.Limit)
	if _, err := l.local.Debit(l.unixNanos(l.now()), key, rule.InMilliseconds(), tokens, refundBy); err != nil {
		return fmt.Errorf("limiter: %w", err)
	}
	return nil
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
