package limiter

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/limiter/internal/lastanswer"
)

// Settle corrects an estimate once the real cost is known. For the limits of d that have this name,
// it charges or refunds the difference between cost and what d has paid so far. A charge may
// overdraw the limit, which then refuses calls until the debt is paid off or the window ends. A
// refund is dropped if the window that was charged has ended, or for a Log after one Period.
//
// A Log gives back its latest tokens. If those are of calls made since d, these stop counting when d
// would have, which is early by at most the time between d and the refund.
//
// For a Decision of Check, name is that of a policy, and all of its limits are corrected alike. The one
// whose tokens count longest says whether a refund is too late, so a shorter window that has ended
// since the call gets the refund in its present period.
//
// It may be called again with a later total, but not concurrently for one Decision. It does nothing
// for a call that was refused. If the failure mode allowed the call, the store is charged the whole
// cost when it is back, and a local decision is also corrected locally.
//
// The correction is made even if ctx has ended, so a client cannot avoid it by disconnecting. It
// gives the store [Config.Timeout]. Do not repeat it after an error: a correction that has not reached
// the store is kept, and sent when the store is back unless its window has ended. One whose reply is
// lost is not sent again; see [ChargeObserver]. Under FailLocal, a charge is also applied in process.
func (l *Limiter) Settle(ctx context.Context, d Decision, name string, cost int64) error {
	if cost < 0 {
		return fmt.Errorf("limiter: the cost for %q is negative", name)
	}
	if l.closed.Load() {
		return ErrClosed
	}
	var errs []error
	found, deadline := false, l.now()+l.config.Timeout
	for i := range d.policies {
		if p := &d.policies[i]; strings.EqualFold(p.Name, name) {
			if !d.Allowed {
				return nil
			}
			return l.settlePolicy(d, p, cost, deadline)
		}
	}
	for i := range d.Limits {
		if s := &d.Limits[i]; s.Name == name && s.Algorithm != Concurrency && s.Policy == "" {
			found = true
			if d.Allowed && (s.Source.Counted() || s.Source == SourceFailOpen) {
				errs = append(errs, l.settle(s, cost, deadline))
			}
		}
	}
	if !found {
		return fmt.Errorf("limiter: the decision has no rate limit or policy named %q", name)
	}
	return errors.Join(errs...)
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
	c := charge{name: s.Name, rule: rule}
	if l.remote != nil {
		c.key = string(appendKey(nil, l.config.Prefix, &s.Limit, s.part))
		if s.Source == SourceLocal || s.Source == SourceFailOpen {
			l.owe(s, c, cost)
		}
	}
	if s.Source == SourceFailOpen {
		return nil
	}
	// A call that has paid nothing so far belongs to the window of this charge.
	first, asked := s.charged == 0, l.now()
	tokens := min(cost-s.charged, rule.maxDebit())
	if s.charged += tokens; tokens == 0 {
		return nil
	}
	if s.Source == SourceLocal || l.remote == nil {
		if first {
			s.windowEnd = l.localWindowEnd(s, asked)
		}
		return l.debitLocal(s, tokens)
	}
	c.tokens = tokens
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

// owe has the backlog settle a call that the store has not decided.
func (l *Limiter) owe(s *Status, c charge, cost int64) {
	if s.unanswered {
		cost = max(cost-s.Cost, 0)
	}
	if c.tokens = cost - s.owed; c.tokens == 0 {
		return
	}
	if s.owed == 0 && s.Source == SourceFailOpen {
		s.windowEnd = l.localWindowEnd(s, l.now())
	}
	if s.owed = cost; c.tokens < 0 && c.rule.window {
		c.sendBy = s.windowEnd
	}
	l.keep(c)
}

func (l *Limiter) debitLocal(s *Status, tokens int64) error {
	refundBy := int64(math.MaxInt64)
	if s.Algorithm != GCRA {
		refundBy = l.unixNanos(s.windowEnd)
	}
	key, rule := appendKey(nil, l.prefixOf(s), &s.Limit, whole), s.localRule(l.config.LocalShare)
	tokens = min(tokens, rule.maxDebit())
	l.resume(key, &s.Limit)
	if _, err := l.local.Debit(l.unixNanos(l.now()), key, rule.inMilliseconds(), tokens, refundBy); err != nil {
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
	_, _ = l.correct(charge{key: string(key), rule: rule, tokens: -tokens}, windowEnd, l.now()+l.longTimeout())
}

// Reset forgets what the limits have counted, in the store and in this Limiter, so that they are
// full again. Other Limiters may go on refusing from their deny caches for up to a second. A
// Concurrency limit cannot be reset: its places are freed by Release, or expire.
//
// It waits for the store until ctx ends, and at most [Config.ConnectTimeout] or [Config.Timeout],
// whichever is longer.
func (l *Limiter) Reset(ctx context.Context, limits ...Limit) error {
	var wholeKeys, keys [][]byte
	for _, lim := range limits {
		lim.setDefaults()
		if err := lim.validate(); err != nil {
			return err
		}
		if lim.Algorithm == Concurrency {
			return errNeedsAcquire(lim.Name)
		}
		key := appendKey(nil, l.config.Prefix, &lim, whole)
		wholeKeys = append(wholeKeys, key)
		if lim.Split <= 1 {
			keys = append(keys, key)
			continue
		}
		for part := range lim.Split {
			keys = append(keys, appendKey(nil, l.config.Prefix, &lim, part))
		}
	}
	if l.closed.Load() {
		return ErrClosed
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, key := range wholeKeys {
		if l.answers != nil {
			l.answers.Take(l.hash(key), func(lastanswer.Answer) {})
		}
		l.local.Delete(key)
	}
	if l.remote == nil {
		return nil
	}
	l.backlog.forget(keys)
	err := l.remote.delete(ctx, keys, l.now()+l.longTimeout())
	for _, key := range keys {
		l.forgetRefusal(l.hash(key))
		l.leases.Discard(l.hash(key))
	}
	return err
}
