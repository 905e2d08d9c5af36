package policy

import (
	"math/big"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// This file has the part of Costs about edits that lock callers out. The manual states these rules.

const day = 24 * time.Hour

var calendarLengths = [...]time.Duration{gcra.Day: day, gcra.Week: 7 * day, gcra.Month: 30 * day, gcra.Year: 365 * day}

// lengthOf returns the period by which rates are compared. It is the same for all concurrent rules.
func lengthOf(r notation.Rule) time.Duration {
	if r.Calendar != nil {
		return calendarLengths[r.Calendar.Period]
	}
	return max(r.Period, 1)
}

// rateFallsToTenth reports whether after has at most a tenth of before's rate.
func rateFallsToTenth(before, after notation.Rule) bool {
	return big.NewRat(10*after.Count, int64(lengthOf(after))).Cmp(big.NewRat(before.Count, int64(lengthOf(before)))) <= 0
}

// effectOnCallers returns the verb phrase for how a rule locks out the callers of the one that it
// replaces, or "" if it does not.
func effectOnCallers(before, after notation.Rule) string {
	switch {
	case before.Count == 0 || after.Unlimited:
		return ""
	case after.Count == 0:
		return "refuses every call"
	case before.Unlimited:
		return "refuses the callers who are over it"
	case rateFallsToTenth(before, after):
		return "allows a tenth or less"
	case 10*after.Burst <= before.Burst && (after.Burst != after.Count || lengthOf(after) == lengthOf(before)):
		return "allows a tenth or less at once"
	}
	return ""
}

// addNewLimits adds the limits that are new to a plan's customers, or with "" to the policy's own, and
// lock them out. For a plan it leaves out what it has said of the policy.
func (c *costs) addNewLimits(plan, owner string, was, is *Policy) {
	for _, l := range is.under(plan) {
		if before, _ := Named(was.under(plan), []byte(l.Name)); before != nil || l.NeverRefuses {
			continue
		}
		isInherited := plan != "" && l.Plan == ""
		switch capped := cappedBy(l, was.under(plan)); {
		case l.Rule.Count == 0 && !isInherited:
			c.add("the limit %s %s is new and is %s, so it refuses every call", owner, l.Name, l.Rule.Stored())
		case l.Rule.Count > 0 && capped != nil && (!isInherited || capped != cappedBy(l, was.Limits)):
			c.add("the limit %s %s is new and is %s, so it allows a tenth or less of the limit %s, which was %s",
				owner, l.Name, l.Rule.Stored(), capped.Name, capped.Rule.Stored())
		}
	}
}

// cappedBy returns the first of limits that a further one caps, and that none of them did before, or nil.
func cappedBy(further *Limit, limits []*Limit) *Limit {
	for _, l := range limits {
		capsIt := func(other *Limit) bool { return !other.NeverRefuses && caps(other.Rule, l.Rule) }
		if !l.Shadow && capsIt(further) && !slices.ContainsFunc(limits, capsIt) {
			return l
		}
	}
	return nil
}

// caps reports whether a rule leaves at most a tenth of another that applies beside it. A period of under
// a day is taken to limit peaks, so it is usual to have a quota with a far lower rate beside it, and to
// have it beside an unlimited quota.
func caps(r, other notation.Rule) bool {
	switch {
	case other.Count == 0:
		return false
	case other.Unlimited:
		return lengthOf(r) >= min(lengthOf(other), day)
	case lengthOf(other) < min(lengthOf(r), day):
		return 10*r.Count <= other.Count
	}
	return rateFallsToTenth(other, r)
}
