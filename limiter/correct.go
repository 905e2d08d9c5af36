package limiter

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/account"
)

// This file carries out the corrections of package account, for rules and policies alike.

// A payee is the limit or policy that a correction goes to.
type payee interface {
	// charge returns the charge for some tokens. A refund goes to that period.
	charge(tokens int64, period account.Period) charge

	// send gives the store c.Send. It also reports whether this process must count them in its stead.
	send(c account.Correction) (standIn bool, err error)

	bookLocally(tokens int64, period account.Period) error
}

// perform does what a correction says.
func (l *Limiter) perform(c account.Correction, to payee) (err error) {
	if c.Keep != (account.Debt{}) && l.remote != nil {
		l.outbox.Owe(c.Keep, nil, to.charge(1, c.Keep.Period), to.charge(-1, c.Keep.Period))
	}
	if c.Send != 0 {
		var standIn bool
		standIn, err = to.send(c)
		c = c.InProcess(standIn)
	}
	if c.Local != 0 {
		return errors.Join(err, to.bookLocally(c.Local, c.Period))
	}
	return err
}

// A rulePayee is a Limit of a call.
type rulePayee struct {
	l        *Limiter
	s        *Status
	deadline time.Duration
}

func (p rulePayee) charge(tokens int64, period account.Period) charge {
	s := p.s
	c := charge{Name: s.Name, Key: string(appendKey(nil, p.l.config.Prefix, &s.Limit, s.part)), Rule: s.storeRule(s.part), Tokens: tokens}
	if tokens < 0 && c.Rule.Window {
		c.SendBy = p.l.windowEnd(s, period)
	}
	return c
}

func (p rulePayee) send(c account.Correction) (standIn bool, err error) {
	l, s, charge, asked := p.l, p.s, p.charge(c.Send, c.Period), p.l.now()
	answer, err := l.correct(charge, charge.SendBy, p.deadline)
	if answer != (reply{}) {
		l.remember(l.hash(appendKey(nil, l.config.Prefix, &s.Limit, whole)), &s.Limit, charge.Rule, answer, 0, asked)
		s.account.Confirm(c, answer.windowEnd(charge.Rule, asked))
	}
	return err != nil && c.Send > 0 && s.OnFailure == FailLocal, err
}

func (p rulePayee) bookLocally(tokens int64, period account.Period) error {
	l, s, refundBy := p.l, p.s, int64(math.MaxInt64)
	if s.Algorithm != GCRA {
		refundBy = l.unixNanos(l.windowEnd(s, period))
	}
	key, rule := appendKey(nil, l.prefixOf(s), &s.Limit, whole), s.localRule(l.config.LocalShare)
	l.resume(key, &s.Limit)
	if _, err := l.local.Debit(l.unixNanos(l.now()), key, rule.InMilliseconds(), min(tokens, rule.MaxDebit()), refundBy); err != nil {
		return fmt.Errorf("limiter: %w", err)
	}
	return nil
}

// windowEnd returns an instant before which the window of tokens from that period does not end.
func (l *Limiter) windowEnd(s *Status, period account.Period) time.Duration {
	if period.WindowEnd != 0 {
		return period.WindowEnd
	}
	return time.Duration(s.storeRule(whole).WindowEndAt(l.unixNanos(period.At)) - l.unixNanos(0))
}

// A policyPayee is a policy of a call. Its limits have accounts of their own for the counts in process.
type policyPayee struct {
	l        *Limiter
	policy   *policyCall
	deadline time.Duration
}

// charge counts further tokens from now, since they were used after the call. A refund undoes earlier ones.
func (p policyPayee) charge(tokens int64, period account.Period) charge {
	now := p.l.now()
	if tokens < 0 {
		return p.policy.charge(tokens, period.At, now, true)
	}
	c := p.policy.charge(tokens, now, now, false)
	c.Settles = true
	return c
}

// send gives the reply to a request of its own, for an outage to go on from.
func (p policyPayee) send(c account.Correction) (standIn bool, err error) {
	r := p.l.newRequest(p.l.now(), 0)
	defer r.release()
	r.policies = []policyCall{*p.policy}
	r.policies[0].last = r.policyMemory().Recall(p.policy.caller())
	return false, r.chargeInStore(p.charge(c.Send, c.Period), p.deadline)
}

func (policyPayee) bookLocally(int64, account.Period) error { return nil }
