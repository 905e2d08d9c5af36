package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/notation"
)

// Costs returns a sentence for each thing that is lost when next replaces old: what vanishes, what
// stops limiting, what starts a new count, and what locks callers out. A new plan, another order, a
// raised count, a modest cut and a usual new limit cost nothing.
func Costs(old, next *Set) []string {
	var c costs
	for _, plan := range old.Plans {
		if !next.plans[plan] {
			c.add("the plan %s is gone, so its customers get each policy's own limits", plan)
		}
	}
	for _, was := range old.Policies {
		is := next.policies[was.Name]
		if is == nil {
			c.add("the policy %s is gone, so calls that name it get an error", was.Name)
			continue
		}
		if is.Concurrent && !was.Concurrent {
			c.add("the policy %s now limits requests in flight, so CL.CHECK and cellgate get an error", was.Name)
			continue
		}
		if was.Concurrent && !is.Concurrent {
			c.add("the policy %s no longer limits requests in flight", was.Name)
			continue
		}
		c.addGoneLimits(was, is)
		c.addPlan("", was, is)
		for _, plan := range plansOf(was, is) {
			switch {
			case !old.plans[plan] || !next.plans[plan]: // it has no customers yet, or is named above
			case is.plans[plan] == nil:
				c.add("the plan %s is gone from the policy %s, so its customers get that policy's own limits", plan, was.Name)
			default:
				c.addPlan(plan, was, is)
			}
		}
	}
	return c
}

// plansOf returns the sorted names of the plans that either policy has.
func plansOf(a, b *Policy) (plans []string) {
	for _, p := range []*Policy{a, b} {
		for plan := range p.plans {
			plans = append(plans, plan)
		}
	}
	slices.Sort(plans)
	return slices.Compact(plans)
}

type costs []string

func (c *costs) add(format string, args ...any) { *c = append(*c, fmt.Sprintf(format, args...)) }

// addGoneLimits adds the limits that no line of the policy has any more.
func (c *costs) addGoneLimits(was, is *Policy) {
	for _, l := range was.lines {
		if name := []byte(l.Name); was.Limit(nil, name) == l && is.Limit(nil, name) == nil {
			c.add("the limit %s %s is gone, so its usage, overrides and top-ups no longer apply", l.Policy, l.Name)
		}
	}
}

// addPlan compares the limits of a plan's customers, or with "" those of the policy itself. It leaves
// out what a plan only inherits.
func (c *costs) addPlan(plan string, was, is *Policy) {
	owner := was.Name
	if plan != "" {
		owner += ":" + plan
	}
	for _, before := range was.under(plan) {
		name := []byte(before.Name)
		after, _ := Named(is.under(plan), name)
		if plan != "" && before.Plan == "" && (after == nil || after.Plan == "") {
			continue
		}
		limit := "the limit " + owner + " " + before.Name
		if after == nil {
			if is.Limit(nil, name) != nil {
				c.add("%s is gone, and only some plans still have it", limit)
			}
			continue
		}
		if before.Plan != "" && after.Plan == "" && before.Rule.Stored() != after.Rule.Stored() {
			c.add("%s is gone, so the plan's customers get the policy's own %s", limit, after.Rule.Stored())
		}
		switch {
		case before.NeverRefuses:
		case after.Shadow:
			c.add("%s becomes a shadow limit, so it refuses nobody", limit)
		case after.Rule.Unlimited:
			c.add("%s becomes unlimited, so it refuses nobody", limit)
		}
		if before.Ban > 0 && after.Ban == 0 {
			c.add("%s loses its ban", limit)
		}
		// A plan's line inherits the failure mode even though it replaces the rule.
		if stopsFailingClosed(name, was.under(plan), is.under(plan)) && (plan == "" || !stopsFailingClosed(name, was.Limits, is.Limits)) {
			c.add("%s loses fail closed, so clients admit calls in an outage", limit)
		}
		var effects []string
		if startsNewCount(before, after) {
			effects = append(effects, "it starts a new count")
		}
		if suspendsTopUps(before.Rule, after.Rule) {
			effects = append(effects, "its top-ups no longer apply")
		}
		if effect := effectOnCallers(before.Rule, after.Rule); effect != "" && !after.Shadow {
			effects = append(effects, "it "+effect)
		}
		if len(effects) > 0 {
			c.add("%s changes from %s to %s, so %s", limit, before.Rule.Stored(), after.Rule.Stored(), strings.Join(effects, ", and "))
		}
		if before.Shadow && !after.NeverRefuses {
			c.add("%s is no longer a shadow limit, so it refuses the callers who are over it", limit)
		}
	}
	c.addNewLimits(plan, owner, was, is)
}

// under returns the limits for the customers of a plan, which the policy may lack.
func (p *Policy) under(plan string) []*Limit {
	if limits := p.plans[plan]; limits != nil {
		return limits
	}
	return p.Limits
}

func stopsFailingClosed(name []byte, was, is []*Limit) bool {
	before, _ := Named(was, name)
	after, _ := Named(is, name)
	return before != nil && after != nil && before.Fail == "closed" && after.Fail != "closed"
}

// startsNewCount reports whether a limit's usage stays behind when one rule takes the place of another.
func startsNewCount(before, after *Limit) bool {
	holdsNoUsage := !before.Rule.Window && (before.Rule.Count == 0 || before.Rule.Unlimited)
	return !TakesUsage(&before.Arguments, &after.Arguments) && !holdsNoUsage
}

// suspendsTopUps reports whether a limit's top-ups cease to apply when one rule takes the place of another. Those on a calendar
// limit follow it to any period that is not of a shorter kind. Any other applies to all windows outside the calendar.
func suspendsTopUps(before, after notation.Rule) bool {
	switch {
	case !before.Window:
		return false
	case before.Calendar == nil:
		return !after.Window || after.Calendar != nil
	}
	return after.Calendar == nil || after.Calendar.Period < before.Calendar.Period
}
