package gate

import (
	"context"
	"slices"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/limiter"
)

// A batch is uses that are charged together. It fits them to what the Limiter takes: uses of one
// key become one limit, counts that are too large are scaled, and long lists go in several calls.
type batch struct {
	uses    []*Use
	refused bool // a limit of 0 refuses it, so the store need not be asked for tokens

	counters []counter
	taken    []limiter.Decision
	failed   bool // the store did
}

// A counter is the uses of one key.
type counter struct {
	limit limiter.Limit // Cost is the sum of the uses' hits
	uses  []*Use
}

func (b *batch) add(s *Status) {
	for i := range s.Uses {
		switch u := &s.Uses[i]; {
		case u.Limit.Count > 0:
			b.uses = append(b.uses, u)
		case s.Charge != Credit:
			u.Source, u.Over, b.refused = limiter.SourceLocal, true, true
		}
	}
}

// merge makes a counter for each key. Except in a bucket, the uses may differ in their count, and
// each must fit its own after the hits of those before it. So the counter's count is the smallest
// sum of a use's count and the hits that come after it.
func (b *batch) merge() {
	index := map[string]int{}
	b.counters = make([]counter, 0, len(b.uses))
	for i, u := range b.uses {
		at, again := index[u.Key]
		if !again {
			lim := u.Limit.Limit
			lim.Key, lim.Verbatim, lim.Cost = u.Key, true, u.Hits
			index[u.Key] = len(b.counters)
			b.counters = append(b.counters, counter{lim, b.uses[i : i+1 : i+1]})
			continue
		}
		c := &b.counters[at]
		c.uses = append(c.uses, u)
		c.limit.Cost += u.Hits
		c.limit.Burst = min(c.limit.Burst+u.Hits, u.Limit.Burst)
		if c.limit.Algorithm != limiter.GCRA {
			c.limit.Count = c.limit.Burst
		}
		c.limit.Headroom = max(c.limit.Headroom, u.Limit.Headroom)
		if u.Limit.OnFailure == limiter.FailClosed || c.limit.OnFailure == limiter.FailOpen {
			c.limit.OnFailure = u.Limit.OnFailure
		}
	}
}

// take charges all uses or none. If the request is refused already, it only reads their limits.
func (b *batch) take(l *limiter.Limiter, refused bool) {
	if len(b.uses) == 0 {
		return
	}
	b.merge()
	refused = refused || b.refused
	for counters := range slices.Chunk(b.counters, engine.MaxLimits) {
		d := b.allow(l, counters, refused)
		switch {
		case refused:
		case d.Allowed:
			b.taken = append(b.taken, d)
		default:
			refused = true
			b.giveBack(l)
		}
		if !d.Allowed && d.Err == nil {
			b.readSkipped(l, counters)
		}
	}
}

// readSkipped gets the figures of limits that were not asked because the deny cache or a lease had
// refused the call.
func (b *batch) readSkipped(l *limiter.Limiter, counters []counter) {
	var skipped []counter
	for _, c := range counters {
		if c.uses[0].Source == limiter.SourceNone {
			skipped = append(skipped, c)
		}
	}
	if len(skipped) > 0 {
		b.allow(l, skipped, true)
	}
}

func (b *batch) allow(l *limiter.Limiter, counters []counter, onlyRead bool) limiter.Decision {
	var buffer [4]limiter.Limit
	d := l.Allow(context.Background(), appendLimits(buffer[:0], counters, onlyRead)...)
	b.failed = b.failed || d.Err != nil
	for i := range counters {
		counters[i].record(&d.Limits[i], d.Allowed && !d.Limits[i].Free)
	}
	return d
}

// giveBack undoes take.
func (b *batch) giveBack(l *limiter.Limiter) {
	for call, d := range b.taken {
		settled := map[string]bool{}
		for i := range d.Limits {
			s := &d.Limits[i]
			if !settled[s.Name] && l.Settle(context.Background(), d, s.Name, 0) != nil {
				b.failed = true
			}
			settled[s.Name] = true
			if uses := b.counters[call*engine.MaxLimits+i].uses; s.Source.Counted() {
				for _, u := range uses {
					u.Remaining = u.Room
				}
			}
		}
	}
	b.taken = nil
}

// transfer debits or credits all uses.
func (b *batch) transfer(l *limiter.Limiter, charge Charge) {
	if len(b.uses) == 0 {
		return
	}
	b.merge()
	send := l.Debit
	if charge == Credit {
		send = l.Credit
	}
	for counters := range slices.Chunk(b.counters, engine.MaxLimits) {
		d := send(context.Background(), appendLimits(nil, counters, false)...)
		b.failed = b.failed || d.Err != nil
		for i := range counters {
			if s := &d.Limits[i]; charge == Credit {
				counters[i].recordAfterCredit(s)
			} else {
				counters[i].record(s, !s.Exceeded) // an overdraft hides how much room there was
			}
		}
	}
}

func appendLimits(limits []limiter.Limit, counters []counter, onlyRead bool) []limiter.Limit {
	for i := range counters {
		lim := counters[i].limit
		if scale := rules.Scale(&lim); scale > 1 {
			lim.Count, lim.Burst, lim.Cost = lim.Count/scale, lim.Burst/scale, (lim.Cost+scale-1)/scale
		}
		if onlyRead || lim.Cost == 0 {
			lim.Cost, lim.Free = 0, true
		}
		limits = append(limits, lim)
	}
	return limits
}

// remaining returns the tokens that the Limiter reports as hits.
func (c *counter) remaining(s *limiter.Status) int64 {
	scale := rules.Scale(&c.limit)
	if s.Remaining == 0 {
		return 0
	}
	return s.Remaining*scale + c.limit.Count%scale
}

// record tells each use what the Limiter has said about the counter. taken says that the hits fit
// and are missing from s.Remaining.
func (c *counter) record(s *limiter.Status, taken bool) {
	available := c.remaining(s)
	if taken {
		available += s.Cost * rules.Scale(&c.limit)
	}
	for _, u := range c.uses {
		if u.Source = s.Source; !s.Source.Counted() {
			continue
		}
		larger := u.Limit.Burst - c.limit.Burst
		u.Room = max(available+larger, 0)
		u.Over = !taken && (u.Hits > available+larger || s.Exceeded && s.Remaining == 0 && larger <= 0)
		u.Remaining, u.ResetAfter = u.Room, s.ResetAfter
		if taken {
			u.Remaining = max(u.Room-u.Hits, 0)
		}
		if u.Over {
			u.RetryAfter = retryAfter(u, s)
		}
		available -= u.Hits
	}
	// Rounding must not hide a refusal.
	if last := c.uses[len(c.uses)-1]; s.Exceeded && !slices.ContainsFunc(c.uses, (*Use).Refuses) {
		last.Over, last.RetryAfter = true, s.RetryAfter
	}
}

// retryAfter returns the wait for a use that is over. A limit that was only read does not know the
// use's hits, but has them at the latest when it is full.
func retryAfter(u *Use, s *limiter.Status) time.Duration {
	switch {
	case !s.Free || u.Hits == 0:
		return s.RetryAfter
	case u.Hits <= u.Limit.Burst:
		return s.ResetAfter
	}
	return 0
}

func (c *counter) recordAfterCredit(s *limiter.Status) {
	for _, u := range c.uses {
		u.Source, u.Over, u.RetryAfter, u.ResetAfter = s.Source, s.Exceeded, s.RetryAfter, s.ResetAfter
		if s.Remaining > 0 {
			u.Remaining = max(c.remaining(s)+u.Limit.Burst-c.limit.Burst, 0)
		}
	}
}
