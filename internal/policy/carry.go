package policy

import (
	"bytes"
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

// A Count is the usage that a limit had under an earlier rule of the same family: both rules are buckets, or neither is.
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
	hasEnded := isFresh || to.Rule.Kind == gcra.Fixed && !limitstate.InOneWindow(&to.Arguments, c.At, ac.Now)
	if isFresh {
		as = as.withStart(to, recentStart(to.Rule.Calendar, c.At), c.At, to.Rule.Calendar.End(c.At))
	} else if began = recentMonth(c.Calendar, c.At); began != 0 {
		as = as.withStart(to, began, began, began+int64(freshFor))
	}
	as, spent := ac.spendTopUp(as, c, to, hasEnded)
	if hasEnded {
		return as, 0
	}
	return as, c.Used - spent
}

// freshFor is for how long a month counts as just bought.
const freshFor = 24 * time.Hour

// StartsFreshMonth reports whether a change from one calendar to another, either of which may be nil, begins a month with a
// count of 0: the new month began within the last 24 hours, and the old period before that. Carry grants this only once
// in those hours, so that changing back and forth gains nothing.
func StartsFreshMonth(from, to *gcra.Calendar, now int64) bool {
	return from != nil && recentMonth(to, now) != 0 && recentStart(from, now) == 0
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
	uncached := *c // the cache is to keep the running period
	uncached.Cache = nil
	if start := uncached.End(now - int64(freshFor)); start <= now {
		return start
	}
	return 0
}

// EachChange visits the limits whose counter or burst differs between two sets of assignments, for calls that name no plan.
// It passes over those for which hasUsage is false, which it asks first, since a file can have 20,000 limits.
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
			if hasSameCycle && !MovesUsage(from, to) || !hasUsage(to) {
				continue
			}
			from, to = ac.Resolver.onCycle(new(Choice), from, oldCycle), ac.Resolver.onCycle(new(Choice), to, cycle)
			if MovesUsage(from, to) {
				visit(p, from, to)
			}
		}
	}
}

// MovesUsage reports whether a change of rule needs Carry: the limit has another counter, or a smaller burst.
func MovesUsage(from, to *Limit) bool {
	return from.KeySuffix != to.KeySuffix || !to.Rule.Window && from.Rule.Burst > to.Rule.Burst
}

// cutCycle returns the billing day, or nil, and the other assignments.
func (as Assignments) cutCycle() (cycle []byte, others Assignments) {
	if a := as.Find(CycleSubject); a != nil {
		cycle = a.Value
	}
	return cycle, as.Without(CycleSubject)
}

// IsOfLine reports whether an identity's counter with that suffix is the one of a line in the file.
func (ac Account) IsOfLine(p *Policy, as Assignments, suffix []byte) bool {
	cycle, _ := as.cutCycle()
	for _, l := range p.lines {
		if bytes.HasPrefix(suffix, []byte(l.Stem())) && ac.Resolver.onCycle(new(Choice), l, cycle).KeySuffix == string(suffix) {
			return true
		}
	}
	return false
}
