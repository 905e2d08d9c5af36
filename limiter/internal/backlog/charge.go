package backlog

import (
	"math"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/keyrule"
)

const (
	// RefundMargin is the time that a refund is allowed for reaching the store before its window ends.
	RefundMargin = 5 * time.Millisecond

	// exactPeriod is the shortest period across whose end a policy's charges are never added up.
	// Keeping them apart by the minute too would fill the backlog within a long outage.
	exactPeriod = time.Hour
)

// A Charge is tokens for one stored key, or for an identity in a policy. They are given back if they
// are negative. Instants count from the Backlog's epoch.
type Charge struct {
	Name   string       // of the limit or policy; empty if the charge is not worth keeping
	Key    string       // with a policy, the identity
	Rule   keyrule.Rule // with a policy, the first of Rules
	Tokens int64
	SendBy time.Duration // the end of the window that it belongs to; 0 for any
	At     time.Duration // when the tokens were used; for a key, only in the backlog of a bucket

	// These are for a policy.
	Policy string         // with its plan, if any
	Rules  []keyrule.Rule // first that whose tokens count longest
	Late   bool           // the store is told how long ago At is

	kept *entry // if it comes from the backlog
}

// WasKept reports whether the charge comes from the backlog.
func (c *Charge) WasKept() bool { return c.kept != nil }

// MaxTokens is the largest charge that can be sent.
func (c *Charge) MaxTokens() int64 {
	if c.Policy != "" {
		return keyrule.MaxTokens
	}
	return c.Rule.MaxDebit()
}

func (c *Charge) clamp(tokens int64) int64 { return min(max(tokens, -c.MaxTokens()), c.MaxTokens()) }

// An entry is the sum of the charges with one id.
type entry struct {
	Charge
	id    id
	until time.Duration // of a key's window: when its tokens stop counting
}

type id struct {
	key    string
	policy string
	window int64 // the end of its period in Unix nanoseconds, or 0 for a key's bucket
}

// newEntry returns the entry for a charge that is kept from now on. epoch is in Unix nanoseconds.
func newEntry(c Charge, epoch int64, now time.Duration) *entry {
	e := &entry{Charge: c, id: id{key: c.Key, policy: c.Policy}, until: now + c.Rule.Period()}
	e.Tokens = c.clamp(c.Tokens)
	switch {
	case c.Policy != "":
		e.id.window, e.Late = c.policyWindow(epoch), true
	case c.Rule.Window:
		if e.id.window = c.Rule.AlignedEndAt(epoch + int64(now)); c.Rule.Kind == gcra.Fixed {
			e.until = time.Duration(e.id.window - epoch)
		}
	default:
		e.At = now
	}
	return e
}

// add adds another entry with the same id. A policy's sum has the age of the oldest charge.
func (e *entry) add(other *entry, now time.Duration) {
	e.drain(now)
	other.drain(now)
	e.Tokens = other.clamp(e.Tokens + other.Tokens)
	e.until, e.SendBy = max(e.until, other.until), max(e.SendBy, other.SendBy)
	if e.Policy != "" {
		e.At = min(e.At, other.At)
	}
}

// drain takes off what a key's bucket would have gained since the charge. For a policy, the store does.
func (e *entry) drain(now time.Duration) {
	if e.Rule.Window || e.Policy != "" {
		return
	}
	gained := float64(now-e.At) / float64(e.Rule.Period()) * float64(e.Rule.Count)
	tokens := int64(min(gained, math.Abs(float64(e.Tokens))))
	e.At += e.Rule.TimeFor(tokens)
	if e.Tokens < 0 {
		tokens = -tokens
	}
	if e.Tokens -= tokens; e.Tokens == 0 {
		e.At = now
	}
}

// due returns what is left to send, and whether there is any.
func (e *entry) due(epoch int64, now time.Duration) (c Charge, ok bool) {
	e.drain(now)
	c, c.kept = e.Charge, e
	if c.Policy != "" {
		return c, c.Tokens != 0 && now < c.policyCountsUntil(epoch)
	}
	if c.Rule.Window && (c.Tokens > 0 || c.SendBy == 0) {
		c.SendBy = 0
		if c.Rule.Kind == gcra.Fixed {
			c.SendBy = e.until // in the next window, a charge would be as wrong as a refund
		}
	}
	ended := c.Rule.Window && (now >= e.until || c.SendBy != 0 && now+RefundMargin >= c.SendBy)
	return c, c.Tokens != 0 && !ended
}

// policyWindow returns the end, in Unix nanoseconds, of the time whose charges are added up with c.
// Their sum has the age of the oldest, so a short limit may miss the latest.
func (c *Charge) policyWindow(epoch int64) int64 {
	at, longest := epoch+int64(c.At), c.Rule
	if !longest.Window {
		longest = keyrule.Rule{Window: true, PeriodMs: max(longest.Span(), time.Second).Milliseconds()}
	}
	end := longest.AlignedEndAt(at)
	for _, r := range c.Rules {
		if r.Window && r.Period() >= exactPeriod {
			end = min(end, r.AlignedEndAt(at))
		}
	}
	return end
}

// policyCountsUntil returns the instant from which none of the policy's limits would take the charge.
func (c *Charge) policyCountsUntil(epoch int64) time.Duration {
	until := c.At
	for _, r := range c.Rules {
		switch {
		case !r.Window:
			until = max(until, c.At+r.Span()+r.TimeFor(min(max(c.Tokens, -c.Tokens), r.MaxDebit())))
		case r.Kind == gcra.Fixed:
			until = max(until, time.Duration(r.WindowEndAt(epoch+int64(c.At))-epoch))
		default:
			until = max(until, c.At+r.Period())
		}
	}
	return until
}
