package outbox

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/limiter/internal/store"
)

const (
	sumBytes  = 320 // about what a sum takes besides its key
	partBytes = 40  // and each further part, with the room that a slice leaves

	// exactPeriod is the shortest period across whose end a policy's charges are never added up.
	// Keeping them apart by the minute too would fill the outbox within a long outage.
	exactPeriod = time.Hour

	// A sum has at most maxParts, and charges that are less than minGap apart share one.
	maxParts = 16
	minGap   = time.Second
)

var errWindowEnded = errors.New("its tokens had ceased to count before the store was back")

// A sum is the kept charges with one id.
type sum struct {
	Charge
	window int64         // as in its id
	until  time.Duration // of a key's fixed window: when its tokens stop counting

	// parts divide the Tokens by time, oldest first, if their age matters: in a policy, a sliding counter
	// or a log. So fresh tokens neither age nor expire with older ones.
	parts []part
}

// A part counts as if all its tokens were used at its time.
type part struct {
	tokens int64
	at     time.Duration
	since  time.Duration // when the oldest of them were used
}

// newSum returns the sum for a charge that is kept from now on. epoch is in Unix nanoseconds.
func newSum(c Charge, epoch int64, now time.Duration) *sum {
	s := &sum{Charge: c, window: math.MaxInt64}
	s.Tokens = c.clamp(c.Tokens)
	switch {
	case c.Policy != "":
		s.window, s.Late, s.parts = c.policyWindow(epoch), true, []part{{s.Tokens, c.At, c.At}}
	case !c.Rule.Window:
		s.At = now
	case c.Rule.Kind == gcra.Log:
		s.parts = []part{{s.Tokens, now, now}}
	case c.Rule.Kind == gcra.Sliding:
		s.window, s.parts = c.Rule.AlignedEndAt(epoch+int64(now)), []part{{s.Tokens, now, now}}
	default:
		s.window = c.Rule.AlignedEndAt(epoch + int64(now))
		s.until = time.Duration(s.window - epoch)
	}
	return s
}

func (s *sum) id() id { return id{key: s.Key, name: s.Policy, window: s.window} }

func (s *sum) keys() []string { return []string{s.Key} }

func (s *sum) prune(o *Outbox) (report func(), remains bool) {
	if lost := s.expire(o.config.Epoch.UnixNano(), o.now()); lost.Tokens != 0 {
		name, tokens := lost.Name, lost.Tokens
		report = func() { o.config.Dropped(name, tokens, errWindowEnded) }
	}
	return report, !s.isEmpty()
}

func (s *sum) probe(o *Outbox) *store.Call {
	call := o.chargeCommand(s.Charge, 0)
	call.Admission = store.UnlessSilent
	return call
}

func (s *sum) forget(match func(*Charge) bool) bool { return !match(&s.Charge) }

func (s *sum) send(o *Outbox, probeErr error) func(time.Duration) error {
	var sendings []Sending
	if probeErr == nil {
		charges := s.charges()
		for _, c := range charges {
			if c.Tokens < 0 && charges[0].Tokens > 0 { // it waits to see whether the store has room for the charges
				o.Keep(c)
			} else {
				sendings = append(sendings, o.Send(c))
			}
		}
	} else if !s.Settles || !store.NeedsReserve(probeErr) {
		s.drop(o, probeErr)
	}
	return func(deadline time.Duration) (err error) {
		for _, sending := range sendings {
			err = cmp.Or(err, sending.Await(deadline, IgnoreReply))
		}
		return err
	}
}

func (s *sum) drop(o *Outbox, cause error) { o.Drop(s.Charge, cause) }

func (s *sum) bytes() int {
	return sumBytes + len(s.Key) + len(s.Policy) + partBytes*max(len(s.parts)-1, 0)
}

// add adds another sum with the same id, and leaves at most so many parts.
func (s *sum) add(other *sum, parts int, now time.Duration) {
	s.drain(now)
	other.drain(now)
	s.Tokens = other.clamp(s.Tokens + other.Tokens)
	s.SendBy, s.KeepUntil = max(s.SendBy, other.SendBy), max(s.KeepUntil, other.KeepUntil)
	s.parts = append(s.parts, other.parts...)
	slices.SortStableFunc(s.parts, func(a, b part) int { return cmp.Compare(a.at, b.at) })
	for s.joinParts(len(s.parts) > parts, now) {
	}
}

// joinParts joins two parts that span less than minGap or, if it must, the two that span least for
// their age. It reports whether it has. A charge gets the later time, so that no token expires early.
// A policy's refund gets the earlier, or it could reach a short window that was never charged.
func (s *sum) joinParts(must bool, now time.Duration) bool {
	at, least := -1, math.Inf(1)
	for i := range len(s.parts) - 1 {
		span, share := s.parts[i+1].at-s.parts[i].since, 0.0
		if span >= minGap {
			share = float64(span) / float64(max(now-s.parts[i+1].at, 0)+time.Second)
		}
		if share < least {
			at, least = i, share
		}
	}
	if at < 0 || least > 0 && !must {
		return false
	}
	older, newer := &s.parts[at], s.parts[at+1]
	older.tokens = s.clamp(older.tokens + newer.tokens)
	if s.Policy == "" || older.tokens >= 0 {
		older.at = newer.at
	}
	s.parts = slices.Delete(s.parts, at+1, at+2)
	return true
}

// drain takes off what a key's bucket would have gained since the charge. For a policy, the store does.
func (s *sum) drain(now time.Duration) {
	if s.Rule.Window || s.Policy != "" {
		return
	}
	gained := float64(now-s.At) / float64(s.Rule.Period()) * float64(s.Rule.Count)
	tokens := int64(min(gained, math.Abs(float64(s.Tokens))))
	s.At += s.Rule.TimeFor(tokens)
	if s.Tokens < 0 {
		tokens = -tokens
	}
	if s.Tokens -= tokens; s.Tokens == 0 {
		s.At = now
	}
}

// expire takes off the tokens that no longer count, and returns those that are worth reporting: charges,
// and refunds that might still have counted.
func (s *sum) expire(epoch int64, now time.Duration) (lost Charge) {
	lost, before := s.Charge, s.Tokens
	s.drain(now)
	if s.parts != nil {
		s.parts = slices.DeleteFunc(s.parts, func(p part) bool { return now >= s.endOf(p, epoch) })
		s.Tokens = 0
		for _, p := range s.parts {
			s.Tokens = s.clamp(s.Tokens + p.tokens)
		}
	}
	if by := s.sendBy(); by != 0 && now+RefundMargin >= by {
		s.Tokens, s.parts = 0, nil
	}
	switch lost.Tokens = before - s.Tokens; {
	case lost.Tokens < 0 && s.KeepUntil == 0:
		lost.Tokens = 0
	case !s.Rule.Window && s.Policy == "" && s.Tokens != 0: // the store's bucket would have drained too
		lost.Tokens = 0
	}
	return lost
}

// endOf returns the instant from which a part's tokens do not count.
func (s *sum) endOf(p part, epoch int64) time.Duration {
	if s.Policy == "" {
		return p.at + s.Rule.Period()
	}
	c := s.Charge
	c.Tokens, c.At = p.tokens, p.at
	return max(c.policyCountsUntil(epoch), s.KeepUntil)
}

// sendBy returns the end of the window that a key's sum must reach, or 0 if any will do.
func (s *sum) sendBy() time.Duration {
	if s.Policy == "" && s.Rule.Window && (s.Tokens > 0 || s.SendBy == 0) {
		return s.until // in the next fixed window, a charge would be as wrong as a refund
	}
	return s.SendBy
}

// isEmpty reports whether there is nothing to send. A policy's parts count in different limits, so they
// do not cancel out.
func (s *sum) isEmpty() bool {
	if s.Policy != "" {
		return !slices.ContainsFunc(s.parts, func(p part) bool { return p.tokens != 0 })
	}
	return s.Tokens == 0
}

// total returns all tokens as one charge.
func (s *sum) total() Charge {
	c := s.Charge
	c.SendBy, c.kept = s.sendBy(), s
	return c
}

// charges returns what is to be sent: the sum, or for a policy each part with its age. Refunds go
// last, since they may be for the tokens of a part with a later time.
func (s *sum) charges() (charges []Charge) {
	if s.Policy == "" {
		return []Charge{s.total()}
	}
	for _, p := range s.parts {
		if p.tokens != 0 {
			single := *s
			single.Tokens, single.At, single.parts = p.tokens, p.at, []part{p}
			charges = append(charges, single.total())
		}
	}
	slices.SortStableFunc(charges, func(a, b Charge) int { return cmp.Compare(cmp.Compare(b.Tokens, 0), cmp.Compare(a.Tokens, 0)) })
	return charges
}

// policyWindow returns the end, in Unix nanoseconds, of the time whose charges are added up with c.
func (c *Charge) policyWindow(epoch int64) int64 {
	end := int64(math.MaxInt64)
	for i, r := range c.Rules {
		if r.Window && r.Kind != gcra.Log && (i == 0 || r.Period() >= exactPeriod) {
			end = min(end, r.AlignedEndAt(epoch+int64(c.At)))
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
