package gate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/internal/unlisted"
	"github.com/cellserver/cellserver/limiter"
)

// ErrAge is the error of a charge with an age that one of its rules cannot apply.
var ErrAge = errors.New("only a rule that names a policy takes an age; nothing was charged")

// A CheckRequest is a Request that is made from an HTTP request, which applications may read in
// several ways.
type CheckRequest struct {
	Request

	// Possible is how many descriptors, at the end, apply in only some readings or lack a header. A
	// client can bring them about, so they limit but lift nothing: they replace no rule, and are not in
	// quota mode.
	Possible int

	// UnlistedProxy is the peer's address if that is a proxy which nobody has listed. The client's is then unknown.
	UnlistedProxy string
}

// Plan is like the function of that name.
func (c *CheckRequest) Plan(set *rules.Set, options Options) ([]Status, error) {
	statuses, err := c.planReadings(set, options)
	nameOwners(statuses)
	return statuses, err
}

func (c *CheckRequest) planReadings(set *rules.Set, options Options) (statuses []Status, err error) {
	if c.Possible == 0 {
		return Plan(set, options, &c.Request)
	}
	plan := func(descriptors []Descriptor) ([]Status, error) {
		return Plan(set, options, &Request{Domain: c.Domain, Descriptors: descriptors, Hits: c.Hits})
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
		if s.Quota = false; (len(s.Uses) > 0 || s.Call != nil) && slices.ContainsFunc(statuses[:certain], replaces) {
			s.Replaced, s.Uses, s.Call = true, nil, nil
		}
		statuses = append(statuses, s)
	}
	return statuses, nil
}

// ChargesResponse reports whether a descriptor has a cost that is known only afterwards.
func (c *CheckRequest) ChargesResponse() bool {
	return slices.ContainsFunc(c.Descriptors, func(d Descriptor) bool { return d.Known == Afterwards })
}

// ChargeResponse charges hits to the descriptors whose cost is known only afterwards. The others are
// there for the rules that they replace. It is no decision, so only the metrics of hits count it. Unless
// age is 0, the hits arose so long ago. Its errors are ErrAge, those of Decide, and a
// limiter.ErrMisconfigured if a mistake in the setup has dropped the charge.
func (g *Gate) ChargeResponse(check *CheckRequest, hits uint64, age time.Duration) error {
	for i := range check.Descriptors {
		check.Descriptors[i].Hits = hits
	}
	result, err := g.plan(check)
	if err != nil || hits == 0 {
		return err
	}
	for i := range result.Statuses {
		switch s := &result.Statuses[i]; {
		case check.Descriptors[i].Known != Afterwards:
			s.Uses, s.Call = nil, nil
		case s.Call != nil:
			s.Call.age = age
		case age > 0 && len(s.Uses) > 0:
			return ErrAge
		}
	}
	if check.countsByProxy(result.Statuses) {
		return fmt.Errorf("%w: %w", limiter.ErrMisconfigured, &unlisted.Error{Peer: check.UnlistedProxy, Setting: proxySetting})
	}
	g.apply(check, &result)
	switch err := result.failure; {
	case errors.Is(err, limiter.ErrMisconfigured):
		return err
	case LacksPermission(err): // the rule's checks work, so the Limiter sees no mistake
		return fmt.Errorf("%w: %w", limiter.ErrMisconfigured, err)
	}
	return nil // in an outage, the Limiter keeps the charge
}

// keepTightest has headers and metrics show a rule once, although the possible descriptors of a
// CheckRequest have met it again.
func (r *Result) keepTightest(possible int) {
	for i := len(r.Statuses) - possible; i < len(r.Statuses); i++ {
		s := &r.Statuses[i]
		for j := 0; j < i && len(s.Uses) > 0; j++ {
			if earlier := &r.Statuses[j]; earlier.Rule == s.Rule && len(earlier.Uses) > 0 && !earlier.Quota {
				if s.Decisive().tighter(earlier.Decisive()) {
					earlier.Uses = s.Uses
				}
				s.Uses, s.Call = nil, nil
			}
		}
	}
}
