package gate

import (
	"slices"

	"github.com/cellserver/cellserver/internal/cellgate/rules"
)

// A Check is a Request that is made from an HTTP request, which applications may read in several ways.
type Check struct {
	Request

	// Possible is how many descriptors, at the end, apply in only some readings. A client can bring
	// them about by its spelling, so they limit but lift nothing: they replace no rule, and are not in
	// quota mode.
	Possible int
}

// Plan is like the function of that name.
func (c *Check) Plan(set *rules.Set, prefix string, allQuota bool) (statuses []Status, err error) {
	if c.Possible == 0 {
		return Plan(set, prefix, allQuota, &c.Request)
	}
	plan := func(descriptors []Descriptor) ([]Status, error) {
		return Plan(set, prefix, allQuota, &Request{Domain: c.Domain, Descriptors: descriptors, Hits: c.Hits})
	}
	certain := len(c.Descriptors) - c.Possible
	if certain > 0 {
		if statuses, err = plan(c.Descriptors[:certain]); err != nil {
			return nil, err
		}
	}
	for i := certain; i < len(c.Descriptors); i++ {
		alone, err := plan(c.Descriptors[i : i+1])
		if err != nil {
			return nil, err
		}
		s := alone[0]
		replaces := func(other Status) bool { return other.Rule != nil && slices.Contains(other.Rule.Replaces, s.Rule.Name) }
		if s.Quota = false; (len(s.Uses) > 0 || s.Policy != nil) && slices.ContainsFunc(statuses[:certain], replaces) {
			s.Replaced, s.Uses, s.Policy = true, nil, nil
		}
		statuses = append(statuses, s)
	}
	return statuses, nil
}

// ChargesResponse reports whether a descriptor has a cost that is known only afterwards.
func (c *Check) ChargesResponse() bool {
	return slices.ContainsFunc(c.Descriptors, func(d Descriptor) bool { return d.Known == Afterwards })
}

// ChargeResponse charges hits to the descriptors whose cost is known only afterwards. The others are
// there for the rules that they replace. It is no decision, so only the metrics of hits count it. Its
// errors are those of Decide.
func (g *Gate) ChargeResponse(check *Check, hits uint64) error {
	for i := range check.Descriptors {
		check.Descriptors[i].Hits = hits
	}
	result, err := g.plan(check)
	if err != nil || hits == 0 {
		return err
	}
	for i := range result.Statuses {
		if check.Descriptors[i].Known != Afterwards {
			result.Statuses[i].Uses, result.Statuses[i].Policy = nil, nil
		}
	}
	g.apply(check, &result)
	return nil
}

// keepTightest has headers and metrics show a rule once, although the possible descriptors of a Check
// have met it again.
func (r *Result) keepTightest(possible int) {
	for i := len(r.Statuses) - possible; i < len(r.Statuses); i++ {
		s := &r.Statuses[i]
		for j := 0; j < i && len(s.Uses) > 0; j++ {
			if earlier := &r.Statuses[j]; earlier.Rule == s.Rule && len(earlier.Uses) > 0 && !earlier.Quota {
				if s.Decisive().tighter(earlier.Decisive()) {
					earlier.Uses = s.Uses
				}
				s.Uses, s.Policy = nil, nil
			}
		}
	}
}
