package limiter

import (
	"bytes"
	"context"
	"hash/maphash"
	"time"

	"github.com/cellserver/cellserver/limiter/internal/account"
	"github.com/cellserver/cellserver/limiter/internal/lease"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

// leaseDivisor makes an eighth of a bucket the most that one Limiter holds.
const leaseDivisor = 8

func (l *Limiter) leaseID(hash uint64, r rule) lease.ID {
	return lease.ID{Key: hash, Rule: maphash.Comparable(l.seed, r)}
}

// askLeases decides on the limits whose leases can, until one refuses.
func (r *request) askLeases(ctx context.Context) {
	for i := range r.items {
		s, it := &r.Limits[i], &r.items[i]
		if !s.Lease || s.Free || s.Unlimited || s.Cost > it.rule.Capacity()/leaseDivisor/2 || r.remote.basic(r.start) {
			continue
		}
		id := r.leaseID(it.hash, it.rule)
		if it.lease = r.leases.Get(id); it.lease == nil {
			if it.lease = r.leases.Add(id, r.bucket(s.Limit, bytes.Clone(it.key), it.wholeHash, it.rule)); it.lease == nil {
				continue
			}
		}
		now := r.start
		if i > 0 { // an earlier lease may have made the call wait
			now = r.now()
		}
		var ok bool
		if it.spent, ok = it.lease.Spend(ctx, s.Cost, r.start, now); !ok {
			continue
		}
		s.Source, s.Exceeded = SourceLease, it.spent.Refused
		s.setRemaining(it.spent.Remaining)
		s.ResetAfter = roundUp(it.spent.ResetAt - r.start)
		if s.Exceeded {
			s.RetryAfter = roundUp(it.spent.RetryAt - r.start)
			r.consider(i)
			return
		}
		s.account.Record(account.Leased, s.Cost, account.Period{At: now, WindowEnd: it.spent.WindowEnd})
		r.consider(i)
	}
}

// bucket returns a lease's way to a key in the store.
func (l *Limiter) bucket(lim Limit, key []byte, wholeHash uint64, rule rule) lease.Bucket {
	return lease.Bucket{
		MaxTokens: rule.Capacity() / leaseDivisor,
		Interval:  rule.TimeFor(1),
		Uneven:    rule.Uneven(),
		Take: func(tokens int64) (lease.Reply, error) {
			// A reply that comes too late for spending still tells what to give back.
			asked := l.now()
			call := l.remote.limitCommand("CL.PTAKE", key, rule, tokens)
			if call.Optional = true; l.outbox.HasWaiting() {
				call.Withhold(l.outbox.SendFirst(l.remote.lifetime, string(key), store.AsProbe, asked+l.longTimeout()))
			}
			answer, err := l.remote.do(l.remote.lifetime, call, asked+l.longTimeout())
			if err == nil {
				l.remember(wholeHash, &lim, rule, answer, 1, asked)
			}
			if answer.first > 0 { // other calls may have been refused for want of these tokens
				l.forgetRefusal(l.hash(key))
			}
			now := l.now()
			taken := lease.Reply{
				Taken:     min(answer.first, tokens),
				Remaining: answer.remaining,
				RetryAt:   now + answer.retryAfter,
				ResetAt:   now + answer.resetAfter,
				WindowEnd: lease.Never,
			}
			if rule.Window {
				taken.WindowEnd = answer.windowEnd(rule, asked)
			}
			return taken, err
		},
		Return: func(tokens int64, windowEnd time.Duration) { l.giveBack(key, rule, tokens, windowEnd) },
	}
}
