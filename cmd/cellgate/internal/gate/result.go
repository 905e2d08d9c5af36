package gate

import (
	"errors"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

// A Verdict says whether a request may pass.
type Verdict uint8

// The verdicts. Of several that apply to a request, the last counts.
const (
	Allowed      Verdict = iota
	FailedClosed         // the store has failed, and a rule then refuses
	OverLimit
)

// A Result is the decision on a request.
type Result struct {
	Verdict  Verdict
	Statuses []Status // one for each descriptor

	shadow  bool  // the global shadow mode is on
	failure error // the Limiter's gravest, if any
}

// Refuses reports whether the use is over its limit or has failed closed.
func (u *Use) Refuses() bool { return u.verdict() != Allowed }

func (u *Use) verdict() Verdict {
	switch {
	case u.Over:
		return OverLimit
	case u.Source == limiter.SourceFailClosed:
		return FailedClosed
	}
	return Allowed
}

// tighter reports whether u is the one of the two to tell a client of: it refuses for longer, or
// has the smaller share of its tokens left.
func (u *Use) tighter(other *Use) bool {
	switch {
	case u.verdict() != other.verdict():
		return u.verdict() > other.verdict()
	case u.Over:
		return uint64(u.RetryAfter-1) > uint64(other.RetryAfter-1) // 0, for never, is the longest
	case u.Source.Counted() != other.Source.Counted():
		return u.Source.Counted()
	}
	return float64(u.Remaining)*float64(other.Limit.Burst) < float64(other.Remaining)*float64(u.Limit.Burst)
}

// Decisive returns the tightest of the descriptor's limits, or nil if it has none.
func (s *Status) Decisive() (decisive *Use) {
	for i := range s.Uses {
		if u := &s.Uses[i]; decisive == nil || u.tighter(decisive) {
			decisive = u
		}
	}
	return decisive
}

// Verdict is that of this descriptor alone.
func (s *Status) Verdict() Verdict {
	if u := s.Decisive(); u != nil && !s.Shadow {
		return u.verdict()
	}
	return Allowed
}

// verdict refuses if an ordinary descriptor does, or if all in quota mode do.
func (r *Result) verdict() (verdict Verdict) {
	for i := range r.Statuses {
		if s := &r.Statuses[i]; !s.Quota {
			verdict = max(verdict, s.Verdict())
		}
	}
	if s := r.loosestQuota(); s != nil {
		verdict = max(verdict, s.Verdict())
	}
	return verdict
}

// Refusal returns the tightest limit that refuses the request, with the index of its descriptor, or nil
// if none does. The global shadow mode plays no part.
func (r *Result) Refusal() (descriptor int, tightest *Use) {
	quota := r.loosestQuota()
	for i := range r.Statuses {
		s := &r.Statuses[i]
		if s.Verdict() != Allowed && (!s.Quota || s == quota) && (tightest == nil || s.Decisive().tighter(tightest)) {
			descriptor, tightest = i, s.Decisive()
		}
	}
	return descriptor, tightest
}

// loosestQuota returns the descriptor in quota mode that is furthest from refusing, or nil.
func (r *Result) loosestQuota() (loosest *Status) {
	for i := range r.Statuses {
		switch s := &r.Statuses[i]; {
		case !s.Quota:
		case s.Shadow || len(s.Uses) == 0:
			return s
		case loosest == nil || loosest.Decisive().tighter(s.Decisive()):
			loosest = s
		}
	}
	return loosest
}

// source returns the least exact source of any limit. A limit of 0 needs none.
func (r *Result) source() (source limiter.Source) {
	for i := range r.Statuses {
		for j := range r.Statuses[i].Uses {
			if u := &r.Statuses[i].Uses[j]; u.Limit.Count > 0 || r.Statuses[i].Call != nil {
				source = max(source, u.Source)
			}
		}
	}
	return source
}

// setWindowEnds has every window reset at its end, also one that is unused and so full already. A
// policy's limit of 0 has no reset, since none brings it a token.
func (r *Result) setWindowEnds(now time.Time) {
	for i := range r.Statuses {
		for j := range r.Statuses[i].Uses {
			if u := &r.Statuses[i].Uses[j]; u.Limit.Algorithm == limiter.Window && u.Source.Counted() && !u.Limit.MayBeZero {
				u.ResetAfter = u.Limit.UntilWindowEnds(now)
			}
		}
	}
}

// Decision returns the result in the form from which package httplimit makes a response. It has the
// limits that bind the client: none in shadow mode, and of those in quota mode the loosest rule's.
func (r *Result) Decision() limiter.Decision {
	if _, u := r.Refusal(); u != nil && u.Blocked && !r.shadow {
		blocked := limiter.Status{Limit: u.Limit.Limit, Source: u.Source, Exceeded: true, RetryAfter: u.RetryAfter}
		return limiter.Decision{Blocked: true, RetryAfter: u.RetryAfter, Limits: []limiter.Status{blocked}}
	}
	d := limiter.Decision{Allowed: r.Verdict == Allowed, Decisive: -1}
	if errors.Is(r.failure, limiter.ErrMisconfigured) {
		d.Err = r.failure
	}
	var decisive *Use
	quota := r.loosestQuota()
	for i := range r.Statuses {
		s := &r.Statuses[i]
		if r.shadow || s.Shadow || s.Quota && s != quota {
			continue
		}
		for j := range s.Uses {
			u := &s.Uses[j]
			if u.Blocked { // another limit refuses for longer
				continue
			}
			if decisive == nil || u.tighter(decisive) {
				decisive, d.Decisive, d.RetryAfter = u, len(d.Limits), u.RetryAfter
			}
			status := limiter.Status{
				Limit: u.Limit.Limit, Source: u.Source, Exceeded: u.Over,
				Remaining: u.Remaining, RetryAfter: u.RetryAfter, ResetAfter: u.ResetAfter,
			}
			status.Cost = u.Hits
			d.Limits = append(d.Limits, status)
		}
	}
	return d
}
