package limiter

import (
	"hash/maphash"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/denycache"
)

// The deny cache knows a limit without its headroom, and counts headroom as tokens that the call
// needs. So a refusal also covers calls of lower priority, and is not lost to one of higher.

func (l *Limiter) hashWithoutReserve(r rule) uint64 {
	r.Reserve = 0
	return maphash.Comparable(l.seed, r)
}

// askDenyCache repeats recent refusals.
func (r *request) askDenyCache() {
	if r.denied == nil || r.uncached {
		return
	}
	for i := range r.items {
		s, it := &r.Limits[i], &r.items[i]
		if !r.denied.Has(it.hash) {
			continue
		}
		need := min(s.Cost, maxTokens+1) + it.rule.Reserve
		refusal, ok := r.denied.Get(it.hash, r.hashWithoutReserve(it.rule), need, r.start)
		if !ok || it.rule.Uneven() && need != refusal.Need && s.Cost <= it.rule.Capacity() {
			continue // only the store knows the wait for more tokens
		}
		s.Source, s.Exceeded = SourceCache, true
		s.setRemaining(refusal.Available - it.rule.Reserve)
		s.ResetAfter = roundUp(refusal.ResetAt - r.start)
		if s.Cost <= it.rule.Capacity() {
			s.RetryAfter = roundUp(refusal.RetryAt - r.start + it.rule.TimeFor(need-refusal.Need))
		}
		r.consider(i)
	}
}

// rememberRefusal puts the store's refusal by limit i into the deny cache.
func (r *request) rememberRefusal(i int, answer reply) {
	if r.denied == nil || answer.retryAfter <= answer.unit {
		return
	}
	it, now := &r.items[i], r.now()
	available := answer.remaining
	if available > 0 { // at 0, some of the reserve may be gone too
		available += it.rule.Reserve
	}
	r.denied.Put(it.hash, denycache.Refusal{
		Rule:      r.hashWithoutReserve(it.rule),
		Need:      r.Limits[i].Cost + it.rule.Reserve,
		Available: available,
		Asked:     r.start,
		Until:     r.start + answer.retryAfter - answer.unit,
		RetryAt:   now + answer.retryAfter,
		ResetAt:   now + answer.resetAfter,
	})
}

// forgetRefusal is called after a key has got tokens back.
func (l *Limiter) forgetRefusal(hash uint64) {
	if l.denied != nil {
		l.denied.Clear(hash, l.now())
	}
}

// roundUp rounds a wait up to milliseconds, as the store does.
func roundUp(d time.Duration) time.Duration {
	return (max(d, 0) + time.Millisecond - 1).Truncate(time.Millisecond)
}
