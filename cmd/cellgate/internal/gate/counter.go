package gate

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/limiter"
)

// A counter is the uses of one key, or else the descriptors of one policy and identity.
type counter struct {
	limit limiter.Limit // Cost is the sum of the uses' hits
	uses  []*Use
	named *policyCounter
}

// add adds a further use. Except in a bucket, the uses may differ in their count, and each must fit
// its own after the hits of those before it. So the counter's count is the smallest sum of a use's
// count and the hits that come after it.
func (c *counter) add(u *Use) {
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

func appendLimits(limits []limiter.Limit, counters []counter, onlyRead bool) []limiter.Limit {
	for i := range counters {
		limits = append(limits, counters[i].scaled(onlyRead))
	}
	return limits
}

// scaled returns the limit as the Limiter gets it.
func (c *counter) scaled(onlyRead bool) limiter.Limit {
	lim := c.limit
	if scale := rules.Scale(&lim); scale > 1 {
		lim.Count, lim.Burst, lim.Cost = lim.Count/scale, lim.Burst/scale, (lim.Cost+scale-1)/scale
	}
	if onlyRead || lim.Cost == 0 {
		lim.Cost, lim.Free = 0, true
	}
	return lim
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
