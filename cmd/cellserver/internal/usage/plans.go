package usage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// This file allows for calls that name their plan, as in api:pro. The server does not store that name, so
// the report looks at each plan, and goes by the counters that the caller has used.

// A variant is a policy as a call with this word would find it.
type variant struct {
	word string
	verdict.Policy
}

func (v variant) passes() bool { return v.RefusedBy == "" }

// readFile returns the canonical lines of the policy file, each in words.
func (l *lookup) readFile() (lines [][]string, err error) {
	reply, err := l.session.Do(l.address, "CL.POLICY", "LIST")
	fields, _ := reply.(map[string]any)
	list, _ := fields["lines"].([]any)
	for _, line := range list {
		if words := strings.Fields(fmt.Sprint(line)); len(words) > 2 {
			lines = append(lines, words)
		}
	}
	return lines, err
}

// readVariants returns them by policy, for the policies in which nothing has chosen a plan.
func (l *lookup) readVariants(c *verdict.Caller, file [][]string) (map[string][]variant, error) {
	variants, byPlan := map[string][]variant{}, map[string][]string{}
	for _, p := range c.Policies {
		if p.Plan == "" {
			variants[p.Name] = []variant{{p.Name, p}}
		}
	}
	for _, line := range file {
		if name, plan, _ := strings.Cut(line[0], ":"); plan != "" && variants[name] != nil && !slices.Contains(byPlan[plan], line[0]) {
			byPlan[plan] = append(byPlan[plan], line[0])
		}
	}
	for _, plan := range slices.Sorted(maps.Keys(byPlan)) {
		for words := range slices.Chunk(byPlan[plan], engine.MaxLimits) {
			under, err := l.readCaller(words)
			if err != nil {
				return nil, err
			}
			for _, p := range under.Policies {
				if p.Plan == plan {
					variants[p.Name] = append(variants[p.Name], variant{p.Name + ":" + plan, p})
				}
			}
		}
	}
	return variants, nil
}

// allowForPlans replaces each policy by its likeliest variant, unless the user has named the policies,
// and says where another variant would give another answer.
func (l *lookup) allowForPlans(c *verdict.Caller, areNamed bool) error {
	if c.Blocked != 0 || c.Exempt != 0 || len(c.Policies) == 0 {
		return nil
	}
	file, err := l.readFile()
	if err != nil {
		c.Assumptions = append(c.Assumptions, fmt.Sprintf("This assumes that calls name no plan. The plans cannot be read: %v.", err))
		return nil
	}
	variants, err := l.readVariants(c, file)
	if err != nil {
		return err
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		if all := variants[p.Name]; len(all) > 1 {
			likely := all[:1]
			if !areNamed {
				likely = l.likely(all, c.Refusals)
			}
			*p = l.choose(c, all, likely)
		}
		if ban := banOf(*p, file); ban != "" {
			c.Assumptions = append(c.Assumptions, "This assumes that the caller waits: a refused call of "+p.Name+" starts a ban of "+ban+".")
		}
	}
	return nil
}

// likely returns the variants that explain the caller's usage and refusals best. The first of all is that
// without a plan.
func (l *lookup) likely(all []variant, refusals []describe.RankedKey) []variant {
	likely := slices.DeleteFunc(slices.Clone(all), func(v variant) bool {
		return slices.ContainsFunc(all, func(other variant) bool { return other.hasUsageOf(v) && !v.hasUsageOf(other) })
	})
	narrow := func(keep func(variant) bool) {
		if slices.ContainsFunc(likely, keep) {
			likely = slices.DeleteFunc(likely, func(v variant) bool { return !keep(v) })
		}
	}
	narrow(func(v variant) bool { return !l.callsNamePlans && v.Plan == "" })
	narrow(func(v variant) bool { return v.hasRefused(refusals) })
	narrow(func(v variant) bool { return !v.IsOff() })
	return likely
}

// hasUsageOf reports whether v has all counters that are in use under the other variant.
func (v variant) hasUsageOf(other variant) bool {
	return !slices.ContainsFunc(other.Limits, func(used verdict.Limit) bool {
		return used.Used > 0 && !slices.ContainsFunc(v.Limits, func(own verdict.Limit) bool { return shareCounter(used, own) })
	})
}

func shareCounter(l, other verdict.Limit) bool {
	a, errA := notation.ParseInForce(l.Rule)
	b, errB := notation.ParseInForce(other.Rule)
	return l.Name == other.Name && (errA != nil || errB != nil || policy.SameCounter(&policy.Limit{Rule: a}, &policy.Limit{Rule: b}))
}

// hasRefused ignores a limit that the caller has exceeded, since it may have moved to a higher plan.
func (v variant) hasRefused(refusals []describe.RankedKey) bool {
	return slices.ContainsFunc(v.Limits, func(l verdict.Limit) bool {
		return (l.Used <= l.Limit || l.Limit == 0) &&
			slices.ContainsFunc(refusals, func(k describe.RankedKey) bool { return k.Limit == v.Name+" "+l.Name && k.Rule == l.Rule })
	})
}

// choose returns the variant to show. If the likely ones disagree, that is one which passes, and the
// caller's verdict is left open.
func (l *lookup) choose(c *verdict.Caller, all, likely []variant) verdict.Policy {
	chosen := likely[max(0, slices.IndexFunc(likely, variant.passes))]
	chosen.IsCalledPlan = chosen.Plan != ""
	disagrees := func(v variant) bool { return v.passes() != chosen.passes() }
	if slices.ContainsFunc(likely, disagrees) {
		for _, v := range all {
			if v.passes() {
				c.ByPlan = append(c.ByPlan, v.word+": The call passes.")
			} else {
				c.ByPlan = append(c.ByPlan, v.word+": "+v.Reason(l.words))
			}
		}
		return chosen.Policy
	}
	var others []string
	for _, v := range all {
		// A plan that is switched off refuses everybody, which matters only where calls name plans.
		if disagrees(v) && (l.callsNamePlans || !v.IsOff()) {
			others = append(others, v.word)
		}
	}
	text := "This assumes that calls name " + chosen.word
	if chosen.Plan == "" {
		text += " without a plan"
	}
	if len(others) > 0 {
		text += ". A call of " + strings.Join(others, " or ") + map[bool]string{true: " is refused", false: " passes"}[chosen.passes()]
	}
	if len(others) > 0 || chosen.Plan != "" || l.callsNamePlans && chosen.IsInUse() {
		c.Assumptions = append(c.Assumptions, text+".")
	}
	return chosen.Policy
}

// banOf returns the length of the ban that the next call would start, or "".
func banOf(p verdict.Policy, file [][]string) (length string) {
	for _, word := range []string{p.Name, p.Name + ":" + p.Plan} {
		for _, line := range file {
			if p.RefusedBy == "limit" && line[0] == word && line[1] == p.Decisive {
				_, options, _ := strings.Cut(strings.Join(line[2:], " "), " ban ")
				length, _, _ = strings.Cut(options, " ")
			}
		}
	}
	return length
}
