package limiter

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cellserver/cellserver/internal/limitstate"
)

// Settle corrects an estimate once the real cost is known. For the limits of d that have this name,
// it charges or refunds the difference between cost and what d has paid so far. A charge may
// overdraw the limit, which then refuses calls until the debt is paid off or the window ends. A
// refund is dropped if the window that was charged has ended, or for a Log after one Period.
//
// A Log gives back its latest tokens. If those are of calls made since d, these stop counting when d
// would have, which is early by at most the time between d and the refund.
//
// It may be called again with a later total, but not concurrently for one Decision. It does nothing
// for a call that was refused or that failed open, and corrects a local decision locally.
//
// The correction is made even if ctx has ended, so a client cannot avoid it by disconnecting. It
// waits at most [Config.Timeout]. After an error the store may or may not have applied it, and it
// is not sent again; under FailLocal, a charge is then applied in process.
func (l *Limiter) Settle(ctx context.Context, d Decision, name string, cost int64) error {
	if cost < 0 {
		return fmt.Errorf("limiter: the cost for %q is negative", name)
	}
	if l.closed.Load() {
		return ErrClosed
	}
	var errs []error
	found, deadline := false, l.now()+l.config.Timeout
	for i := range d.Limits {
		if s := &d.Limits[i]; s.Name == name && s.Algorithm != Concurrency {
			found = true
			if d.Allowed && s.Source.Counted() {
				errs = append(errs, l.settle(s, cost, deadline))
			}
		}
	}
	if !found {
		return fmt.Errorf("limiter: the decision has no rate limit named %q", name)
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
	answer, err := l.debit(appendKey(nil, l.config.Prefix, &s.Limit, s.part), rule, tokens, s.windowEnd, deadline)
	if err == nil && first {
		s.windowEnd = answer.windowEnd(rule, asked)
	}
	if err != nil && tokens > 0 && s.OnFailure == FailLocal {
		return errors.Join(err, l.debitLocal(s, tokens))
	}
	return err
}

func (l *Limiter) debitLocal(s *Status, tokens int64) error {
	refundBy := int64(math.MaxInt64)
	if s.Algorithm != GCRA {
		refundBy = l.unixNanos(s.windowEnd)
	}
	key, rule := appendKey(nil, l.config.Prefix, &s.Limit, whole), s.localRule(l.config.LocalShare)
	tokens = min(tokens, rule.maxDebit())
	if _, err := l.local.Debit(l.unixNanos(l.now()), key, rule.inMilliseconds(), tokens, refundBy); err != nil {
		return fmt.Errorf("limiter: %w", err)
	}
	return nil
}

// debit charges or refunds tokens in the store.
func (l *Limiter) debit(key []byte, rule rule, tokens int64, windowEnd, deadline time.Duration) (reply, error) {
	answer, err := l.remote.debit(key, rule, tokens, windowEnd, deadline)
	if tokens < 0 {
		l.refunded(l.hash(key), rule)
	}
	return answer, err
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
	_, _ = l.debit(key, rule, -tokens, windowEnd, l.now()+l.longTimeout())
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
		l.local.Delete(key)
	}
	if l.remote == nil {
		return nil
	}
	err := l.remote.delete(ctx, keys, l.now()+l.longTimeout())
	for _, key := range keys {
		l.forgetRefusal(l.hash(key))
		l.leases.Discard(l.hash(key))
	}
	return err
}
