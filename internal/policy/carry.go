package policy

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file says what a new rule takes over of a limit's usage.

// An Account works out what a change of rule does to one identity. Its methods take assignments in the
// stored order, return them so, and change none that they are given.
type Account struct {
	Resolver *Resolver
	Set      *Set
	Now      int64 // Unix ns
}

// TakesUsage reports whether one rule takes over the usage of another: both are buckets, or neither is and the new period is no
// shorter. Otherwise it begins at 0, and the old count stays as it is.
func TakesUsage(from, to *gcra.Limit) bool {
	return from.Window == to.Window && (!to.Window || CompareLengths(from, to) <= 0)
}

// CompareLengths compares the lengths of two rules' periods.
func CompareLengths(a, b *gcra.Limit) int { return cmp.Compare(periodSeconds(a), periodSeconds(b)) }

// Outlasts reports whether a count may have tokens that a limit lacks although it has taken it over. Deleting it would give
// those back when its rule returns.
func Outlasts(from *gcra.Limit, used int64, to *Limit) bool {
	if !to.Rule.Window {
		return used > to.Rule.Burst
	}
	return used > 0 && !areOfOneCalendarPeriod(from, &to.Arguments)
}

func areOfOneCalendarPeriod(a, b *gcra.Limit) bool {
	return a.Calendar != nil && b.Calendar != nil && a.Calendar.Period == b.Calendar.Period
}

// A Count is the usage that a limit had under an earlier rule, for which TakesUsage holds.
type Count struct {
	Calendar  *gcra.Calendar // of that rule, if it had one
	Allowance int64          // that rule's count, beyond which the tokens came from a top-up
	Used      int64
	At        int64 // when the rule changed, in Unix ns
}

// Carry returns how many of a count's tokens the limit has under its new rule, as of the change, and the assignments with
// which they count. Follow must come afterwards.
func (ac Account) Carry(as Assignments, c Count, to *Limit) (after Assignments, used int64) {
	if !to.Rule.Window {
		return as, min(c.Used, to.Rule.Burst)
	}
	began := as.monthOfCount(to)
	isFresh := StartsFreshMonth(c.Calendar, to.Rule.Calendar, c.At) && began <= c.At-int64(freshFor)
	mayEnd := to.Rule.Kind == gcra.Fixed && !shareBillingDay(c.Calendar, to.Rule.Calendar)
	hasEnded := isFresh || mayEnd && !limitstate.InOneWindow(&to.Arguments, c.At, ac.Now)
	if isFresh {
		as = as.withStart(to, recentStart(to.Rule.Calendar, c.At), c.At, to.Rule.Calendar.End(c.At))
	} else if began = recentMonth(c.Calendar, c.At); began != 0 {
		as = as.withStart(to, began, began, began+int64(freshFor))
	}
	if hasEnded {
		return ac.spendTopUp(as, c, to), 0
	}
	return as, c.Used
}

// freshFor is for how long a month counts as just bought.
const freshFor = 24 * time.Hour

// StartsFreshMonth reports whether a change from one calendar to another, either of which may be nil, begins a month with a
// count of 0: the new month began within the last 24 hours and on another day, and the old period before those hours. Carry
// grants this only once in them, so that changing back and forth gains nothing.
func StartsFreshMonth(from, to *gcra.Calendar, now int64) bool {
	return from != nil && !shareBillingDay(from, to) && recentMonth(to, now) != 0 && recentStart(from, now) == 0
}

// recentMonth is recentStart for a calendar of months, and 0 for any other and for nil.
func recentMonth(c *gcra.Calendar, now int64) int64 {
	if c == nil || c.Period != gcra.Month {
		return 0
	}
	return recentStart(c, now)
}

// recentStart returns when the running period began, or 0 if that is 24 hours ago or more.
func recentStart(c *gcra.Calendar, now int64) int64 {
	if start := uncached(c).End(now - int64(freshFor)); start <= now {
		return start
	}
	return 0
}

// EachChange visits the limits for which MovesUsage holds between two sets of assignments, for calls that name no plan. It passes
// over those for which hasUsage is false, since a file can have 20,000 limits, unless they have a month to keep.
func (ac Account) EachChange(before, after Assignments, hasUsage func(*Limit) bool, visit func(p *Policy, from, to *Limit)) {
	oldCycle, before := before.cutCycle()
	cycle, after := after.cutCycle()
	var was, is []*Limit
	for _, p := range ac.Set.Policies {
		was = append(was[:0], ac.Resolver.Choose(ac.Set, p, nil, before, ac.Now).Limits...)
		is = append(is[:0], ac.Resolver.Choose(ac.Set, p, nil, after, ac.Now).Limits...)
		for _, to := range is {
			from, _ := Named(was, []byte(to.Name))
			if from == nil || to.Concurrent {
				continue
			}
			hasSameCycle := to.Rule.Calendar == nil || from.Rule.NamesDay == to.Rule.NamesDay && bytes.Equal(oldCycle, cycle)
			if hasSameCycle && !MovesUsage(from, to) {
				continue
			}
			day := dayOnCycle(to, cycle)
			hasMonthToKeep := day != 0 && (day == dayOnCycle(from, oldCycle) || after.Find(monthEndSubjectOf(to)) != nil)
			if !hasMonthToKeep && !hasUsage(to) {
				continue
			}
			from, to = ac.Resolver.onCycle(new(Choice), from, oldCycle), ac.Resolver.onCycle(new(Choice), to, cycle)
			if MovesUsage(from, to) {
				visit(p, from, to)
			}
		}
	}
}

// MovesUsage reports whether a limit has another counter under a new rule, or another burst.
func MovesUsage(from, to *Limit) bool {
	return from.KeySuffix != to.KeySuffix || !to.Rule.Window && from.Rule.Burst != to.Rule.Burst
}

// dayOnCycle returns the billingDay of what onCycle makes of a limit, without the cost of that.
func dayOnCycle(l *Limit, cycle []byte) int {
	day := billingDay(l.Rule.Calendar)
	if day == 0 || cycle == nil || l.Rule.NamesDay {
		return day
	}
	if end := bytes.IndexAny(cycle, "T@"); end >= 0 {
		cycle = cycle[:end]
	}
	return int(number(cycle))
}

// cutCycle returns the billing day, or nil, and the other assignments.
func (as Assignments) cutCycle() (cycle []byte, others Assignments) {
	if a := as.Find(CycleSubject); a != nil {
		cycle = a.Value
	}
	return cycle, as.Without(CycleSubject)
}

// hasCounter reports whether a line of the file has the counter with that suffix, under an identity's billing day.
func (ac Account) hasCounter(l *Limit, as Assignments, suffix string) bool {
	var cycle []byte
	if a := as.Find(CycleSubject); a != nil {
		cycle = a.Value
	}
	return strings.HasPrefix(suffix, l.Stem()) && ac.Resolver.onCycle(new(Choice), l, cycle).KeySuffix == suffix
}

// IsFormer reports whether an identity's counter with that suffix can be what the limit's Edit has left behind.
func (ac Account) IsFormer(l *Limit, as Assignments, suffix string) bool {
	former := l.Edit.Former
	return former != nil && ac.Now/nanosPerMilli < emptyAt(former, l.Edit.At/nanosPerMilli) && ac.hasCounter(former, as, suffix)
}

// MayBeNamed reports whether an identity's calls may still count in a counter, beside that of a limit, by naming a plan. Moving
// the usage back and forth would cut a bucket to the smallest burst each time. A move between two billing days or zones loses
// nothing, so those share their usage.
func (ac Account) MayBeNamed(p *Policy, l *Limit, as Assignments, suffix string, rule *gcra.Limit) bool {
	return !l.IsOverride && !areOfOneCalendarPeriod(rule, &l.Arguments) && !ac.Resolver.Choose(ac.Set, p, nil, as, ac.Now).PlanAssigned &&
		slices.ContainsFunc(p.lines, func(line *Limit) bool { return ac.hasCounter(line, as, suffix) })
}
