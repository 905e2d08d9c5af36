package policy

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// limitOf returns the limit that an extra is about, as InForce does, or nil if the file lacks it.
func (ac Account) limitOf(subject []byte, as Assignments) *Limit {
	policyName, name, _ := ToppedUp(subject)
	if p := ac.Set.Policy(policyName); p != nil {
		return ac.Resolver.InForce(ac.Set, p, name, as, ac.Now)
	}
	return nil
}

// reachable is limitOf by Reachable.
func (ac Account) reachable(subject []byte, as Assignments) *Limit {
	policyName, name, _ := ToppedUp(subject)
	if p := ac.Set.Policy(policyName); p != nil {
		return ac.Resolver.Reachable(ac.Set, p, name, as, ac.Now)
	}
	return nil
}

func (ac Account) applies(a *limitstate.Assignment, l *Limit) bool {
	_, applies := raises(a, l, ac.Now)
	return applies
}

// A TopUp is what CL.ASSIGN EXTRA asks for.
type TopUp struct {
	Sum      int64 // above 0
	End      int64 // Unix ms that are to come, or limitstate.Lasting
	IsAtTime bool  // End comes from EXAT, so a repeated command has the same
}

// TopUp grants a top-up on a limit that takes extras. If it grants nothing although its sender may
// expect that it does, ignored says why.
//
// The amount is the sum of the running top-ups, so what earlier periods have had of them is not granted
// again. An amount that is too small to be that sum is a new top-up, unless it has the same EXAT.
func (ac Account) TopUp(as Assignments, l *Limit, t TopUp) (after Assignments, ignored string) {
	subject := ExtraSubject([]byte(l.Policy), []byte(l.Name))
	a := as.Find(subject)
	var old extra
	if a != nil {
		old = readExtra(a)
	}
	x := extra{sum: t.Sum, givenEnd: t.End, latestEnd: old.latestEnd, series: max(ac.Now/nanosPerMilli, old.series+1)}
	if old.spendable() > 0 {
		x.largestSum = max(old.sum, old.largestSum)
	}
	hasSameEnd, isSuspended := t.End == old.givenEnd, a != nil && !ac.applies(a, l)
	hasSameTime := hasSameEnd && t.IsAtTime
	if isSuspended { // nothing tells how much of it was spent
		if hasSameTime && t.Sum <= max(old.sum, old.largestSum) || !t.IsAtTime && t.Sum == old.sum {
			return as, "The command repeats a top-up that is suspended, so it changes nothing."
		}
		if t.Sum >= old.largestSum { // so it includes what a late webhook has taken off
			old.leave(old.spendable(), old.end)
		} else {
			old.leave(old.amount(), old.end)
		}
	}
	if t.Sum == old.sum && old.gone > 0 && !hasSameTime {
		ignored = fmt.Sprintf("The running top-up is already %d, so the command adds nothing. For a further one, send the sum of both.", t.Sum)
	}
	switch {
	case hasSameEnd && t.Sum == old.sum:
		return as, ignored
	case a != nil && (t.Sum > old.gone || t.Sum == old.sum || hasSameTime):
		x.gone, x.left, x.series = old.gone, old.left, cmp.Or(old.series, x.series)
	}
	if granted, series := as.granted(subject, t.End); t.IsAtTime && !hasSameEnd && granted >= t.Sum {
		return as, fmt.Sprintf("A top-up of %d with that end was granted before, so the command changes nothing.", granted)
	} else if t.IsAtTime && !hasSameEnd && series != x.series { // within a series, gone is exact
		x.gone = max(x.gone, granted)
	}
	x.enter(l, ac.Now)
	if t.IsAtTime {
		as = as.withGrant(subject, &x)
	}
	return as.With(x.assignment([]byte(subject))), ignored
}

// withGrant notes an extra on a calendar limit until its given end. The extra itself may end or be
// replaced before that, and a webhook that is repeated then must grant nothing.
func (as Assignments) withGrant(subject string, x *extra) Assignments {
	if x.period == noCalendar || x.givenEnd == limitstate.Lasting {
		return as
	}
	granted, _ := as.granted(subject, x.givenEnd)
	value := fmt.Appendf(nil, "%d %d", max(x.sum, granted), x.series)
	return as.With(limitstate.Assignment{Subject: []byte(grantSubject(subject, x.givenEnd)), Value: value, EndMillis: x.givenEnd})
}

// granted returns the largest amount that an extra has had with that given end, and its series, or 0.
func (as Assignments) granted(subject string, givenEnd int64) (sum, series int64) {
	if note := as.Find(grantSubject(subject, givenEnd)); note != nil {
		first, second := cutWord(note.Value)
		return number(first), number(second)
	}
	return 0, 0
}

func grantSubject(subject string, givenEnd int64) string {
	return fmt.Sprint(grantedSubject, subject[len(extraSubject):], "@", givenEnd)
}

// leave takes from an extra the tokens that were spent in its period, which lasts at least until end.
func (x *extra) leave(tokens, end int64) {
	if x.gone += tokens; tokens > 0 && x.period != "" && x.period != noCalendar {
		x.left = append(x.left, leftPeriod{x.period, end, tokens})
	}
}

// enter makes the running period of a limit that of the extra.
func (x *extra) enter(l *Limit, now int64) {
	if x.period, x.end = periodOf(l), x.givenEnd; l.Rule.Calendar != nil {
		x.end = min(x.end, endOf(l.Rule.Calendar, now))
	}
	x.latestEnd = max(x.latestEnd, x.end)
	x.left = slices.DeleteFunc(x.left, func(p leftPeriod) bool {
		returns := p.isRunningIn(l, now)
		if returns {
			x.gone = max(0, x.gone-p.tokens)
		}
		return returns || p.end <= now/nanosPerMilli
	})
}

// isRunningIn reports whether the period is the running one of a limit.
func (p leftPeriod) isRunningIn(l *Limit, now int64) bool {
	return p.end > now/nanosPerMilli && isPeriodOf([]byte(p.period), l)
}

// A stage is the limit of an extra from some time on, in Unix ms. The limit is nil if no call meets it.
type stage struct {
	from  int64
	limit *Limit
}

// outlook returns the limit of an extra now, and after each trial or override that ends before it.
func (ac Account) outlook(a *limitstate.Assignment, as Assignments) (stages []stage) {
	for from := ac.Now / nanosPerMilli; from < a.EndMillis; {
		as = slices.DeleteFunc(slices.Clone(as), func(other limitstate.Assignment) bool { return other.EndMillis <= from })
		stages, from = append(stages, stage{from, ac.reachable(a.Subject, as)}), a.EndMillis
		for _, other := range as {
			if _, _, isOverride := Overridden(other.Subject); isOverride || string(other.Subject) == PlanSubject {
				from = min(from, other.EndMillis)
			}
		}
	}
	return stages
}
