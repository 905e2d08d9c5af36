package policy

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file takes a top-up on a calendar limit along when the limit's count moves to another period.

// Follow moves the top-ups of a policy, or with nil of all, to the periods that their limits have now. Each then ends with that
// period, as the count does.
func (ac Account) Follow(as Assignments, p *Policy) Assignments {
	for _, a := range as {
		policyName, _, isExtra := ToppedUp(a.Subject)
		if !isExtra || p != nil && string(policyName) != p.Name {
			continue
		}
		to := ac.reachable(a.Subject, as)
		if !isStray(&a, to, ac.Now) {
			continue
		}
		x := readExtra(&a)
		hasOutlivedPeriod := isPeriodOf([]byte(x.period), to) && endOf(to.Rule.Calendar, ac.Now)-x.end > gcra.MaxMove.Milliseconds()
		if hasOutlivedPeriod { // other zone data has ended that earlier
			as = as.WithoutLike(a)
			continue
		}
		if own := x.calendar(); own.Period < to.Rule.Calendar.Period { // so that it can return
			x.left = append(x.left, leftPeriod{x.period, endOf(own, ac.Now), 0})
		}
		x.enter(to, ac.Now)
		as = as.WithoutLike(a).With(x.assignment(a.Subject))
	}
	return as
}

// isStray reports whether an extra is to move to a limit, which may be nil.
func isStray(a *limitstate.Assignment, l *Limit, now int64) bool {
	if l == nil || l.Rule.Calendar == nil {
		return false
	}
	if _, applies := raises(a, l, now); applies {
		return false
	}
	x := readExtra(a)
	return x.follows(l.Rule.Calendar, now)
}

// follows reports whether an extra goes with its count to a calendar, which may be nil. It stays behind, suspended, if the period
// is of a shorter kind, which would end it early for good. But it does return to a period that it has left, so that a change can
// be undone.
func (x *extra) follows(to *gcra.Calendar, now int64) bool {
	own := x.calendar()
	return own != nil && to != nil && (own.Period <= to.Period || slices.ContainsFunc(x.left, func(p leftPeriod) bool {
		c, err := calendar.Parse([]byte(p.period))
		return err == nil && p.end > now/nanosPerMilli && calendar.Same(c, to)
	}))
}

// calendar returns that of the extra's period, or nil.
func (x *extra) calendar() *gcra.Calendar {
	c, _ := calendar.Parse([]byte(x.period))
	return c
}

// spendTopUp takes from a limit's top-up what a count has had of it, if the top-up goes on although the count has ended.
// Otherwise those tokens would be granted again.
func (ac Account) spendTopUp(as Assignments, c Count, to *Limit) Assignments {
	a := as.Find(ExtraSubject([]byte(to.Policy), []byte(to.Name)))
	if a == nil {
		return as
	}
	x := readExtra(a)
	spent := min(x.spendable(), c.Used-c.Allowance)
	if spent <= 0 || !x.follows(c.Calendar, ac.Now) || !x.follows(to.Rule.Calendar, ac.Now) {
		return as
	}
	x.gone += spent
	return as.With(x.assignment(a.Subject))
}

// Stamp gives the top-ups that release 0.5.0 has stored the period in which they apply before a change, since only now is that certain.
func (ac Account) Stamp(before, after Assignments) Assignments {
	for _, a := range after {
		if _, _, isExtra := ToppedUp(a.Subject); !isExtra {
			continue
		}
		if x, from := readExtra(&a), ac.limitOf(a.Subject, before); x.period == "" && ac.applies(&a, from) {
			x.period, x.series = periodOf(from), ac.Now/nanosPerMilli
			after = after.With(x.assignment(a.Subject)).withGrant(string(a.Subject), &x)
		}
	}
	return after
}
