package backlog

import (
	"cmp"
	"math"
	"slices"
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

	// A sum has at most maxParts, and charges that are less than minGap apart share one.
	maxParts = 8
	minGap   = time.Second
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
	Policy    string         // with its plan, if any
	Rules     []keyrule.Rule // first that whose tokens count longest
	Late      bool           // the store is told how long ago At is
	KeepUntil time.Duration  // it is kept at least so long, since its Rules are only a guess; or 0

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
	until time.Duration // of a key's fixed window: when its tokens stop counting

	// parts divide the Tokens by time, oldest first, if their age matters: in a policy, a sliding counter
	// or a log. So fresh tokens neither age nor expire with older ones.
	parts []part
}

type part struct {
	tokens int64
	at     time.Duration
}

type id struct {
	key    string
	policy string
	window int64 // the end of its period in Unix nanoseconds, or 0 for a key's bucket
}

// newEntry returns the entry for a charge that is kept from now on. epoch is in Unix nanoseconds.
func newEntry(c Charge, epoch int64, now time.Duration) *entry {
	e := &entry{Charge: c, id: id{key: c.Key, policy: c.Policy}}
	e.Tokens = c.clamp(c.Tokens)
	switch {
	case c.Policy != "":
		e.id.window, e.Late, e.parts = c.policyWindow(epoch), true, []part{{e.Tokens, c.At}}
	case c.Rule.Window:
		if e.id.window = c.Rule.AlignedEndAt(epoch + int64(now)); c.Rule.Kind == gcra.Fixed {
			e.until = time.Duration(e.id.window - epoch)
		} else {
			e.parts = []part{{e.Tokens, now}}
		}
	default:
		e.At = now
	}
	return e
}

func (e *entry) bytes() int {
	return entryBytes + len(e.id.key) + len(e.id.policy) + partBytes*max(len(e.parts)-1, 0)
}

// add adds another entry with the same id, and leaves at most so many parts.
func (e *entry) add(other *entry, parts int, now time.Duration) {
	e.drain(now)
	other.drain(now)
	e.Tokens = other.clamp(e.Tokens + other.Tokens)
	e.SendBy, e.KeepUntil = max(e.SendBy, other.SendBy), max(e.KeepUntil, other.KeepUntil)
	e.parts = append(e.parts, other.parts...)
	slices.SortFunc(e.parts, func(a, b part) int { return cmp.Compare(a.at, b.at) })
	for e.joinParts(len(e.parts) > parts, now) {
	}
}

// joinParts joins two parts that are less than minGap apart or, if it must, the two that are closest for
// their age. It reports whether it has. The former keep the earlier time, so that a steady flow of charges
// is not one part that stays fresh. The latter get the later time, so that no token expires early.
func (e *entry) joinParts(must bool, now time.Duration) bool {
	gap := func(i int) time.Duration { return e.parts[i+1].at - e.parts[i].at }
	distance := func(i int) float64 { return float64(gap(i)) / float64(now-e.parts[i].at) }
	at := -1
	for i := range len(e.parts) - 1 {
		if gap(i) < min(minGap, e.Rule.Period()/maxParts) {
			at, must = i, false
			break
		}
		if must && (at < 0 || distance(i) < distance(at)) {
			at = i
		}
	}
	if at < 0 {
		return false
	}
	if e.parts[at].tokens = e.clamp(e.parts[at].tokens + e.parts[at+1].tokens); must {
		e.parts[at].at = e.parts[at+1].at
	}
	e.parts = slices.Delete(e.parts, at+1, at+2)
	return true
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

// expire takes off the tokens that no longer count, and returns those that are worth reporting: charges,
// and refunds that might still have counted.
func (e *entry) expire(epoch int64, now time.Duration) (lost Charge) {
	lost, before := e.Charge, e.Tokens
	e.drain(now)
	if e.parts != nil {
		e.parts = slices.DeleteFunc(e.parts, func(p part) bool { return now >= e.endOf(p, epoch) })
		e.Tokens = 0
		for _, p := range e.parts {
			e.Tokens = e.clamp(e.Tokens + p.tokens)
		}
	}
	if by := e.sendBy(); by != 0 && now+RefundMargin >= by {
		e.Tokens, e.parts = 0, nil
	}
	switch lost.Tokens = before - e.Tokens; {
	case lost.Tokens < 0 && e.KeepUntil == 0:
		lost.Tokens = 0
	case !e.Rule.Window && e.Policy == "" && e.Tokens != 0: // the store's bucket would have drained too
		lost.Tokens = 0
	}
	return lost
}

// endOf returns the instant from which a part's tokens do not count.
func (e *entry) endOf(p part, epoch int64) time.Duration {
	if e.Policy == "" {
		return p.at + e.Rule.Period()
	}
	c := e.Charge
	c.Tokens, c.At = p.tokens, p.at
	return max(c.policyCountsUntil(epoch), e.KeepUntil)
}

// sendBy returns the end of the window that a key's sum must reach, or 0 if any will do.
func (e *entry) sendBy() time.Duration {
	if e.Policy == "" && e.Rule.Window && (e.Tokens > 0 || e.SendBy == 0) {
		return e.until // in the next fixed window, a charge would be as wrong as a refund
	}
	return e.SendBy
}

// isEmpty reports whether there is nothing to send. A policy's parts count in different limits, so they
// do not cancel out.
func (e *entry) isEmpty() bool {
	if e.Policy != "" {
		return !slices.ContainsFunc(e.parts, func(p part) bool { return p.tokens != 0 })
	}
	return e.Tokens == 0
}

// sum returns all tokens as one charge.
func (e *entry) sum() Charge {
	c := e.Charge
	c.SendBy, c.kept = e.sendBy(), e
	return c
}

// charges returns what is to be sent: the sum, or for a policy each part with its age.
func (e *entry) charges() (charges []Charge) {
	if e.Policy == "" {
		return []Charge{e.sum()}
	}
	for _, p := range e.parts {
		if p.tokens != 0 {
			single := *e
			single.Tokens, single.At, single.parts = p.tokens, p.at, []part{p}
			charges = append(charges, single.sum())
		}
	}
	return charges
}

// policyWindow returns the end, in Unix nanoseconds, of the time whose charges are added up with c.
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
