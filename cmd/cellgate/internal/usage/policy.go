package usage

import (
	"errors"
	"time"

	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/limiter"
)

// A PolicyState is what CL.USAGE says about an identity in one policy. The words are those of its reply.
type PolicyState struct {
	ID             string // as the store knows it
	Plan, PlanFrom string
	Exempt         bool
	Assignments    []Assignment // those that bear on this policy
	Limits         []PolicyLimit

	// These are for a next call that costs 1. RefusedBy is "limit", "ban" or "block", or else empty.
	RefusedBy, Decisive string
	RetryAfter          time.Duration // 0 if waiting does not help
}

// An Assignment is a plan, a billing day, an override, a top-up, a block or an exemption.
type Assignment struct {
	Kind, Limit, Value, State string
	EndsIn                    time.Duration // 0 if it lasts
}

// A PolicyLimit is one limit of a policy. Its Over and RetryAfter are not set.
type PolicyLimit struct {
	LimitState
	Name, Rule, RuleFrom string
	Extra                int64 // tokens of a top-up, which Size includes and Rule does not
	Shadow, Unlimited    bool  // an Unlimited one has no Size or Remaining
}

// Policy returns how an identity stands in a policy.
func (s *Store) Policy(id string, policy limiter.Policy) (PolicyState, error) {
	id = caller.Identity(id)
	argument := policy.Name
	if policy.Plan != "" {
		argument += ":" + policy.Plan
	}
	reply, err := s.do("CL.USAGE", id, argument)
	if err != nil {
		return PolicyState{}, err
	}
	var all fields
	if all, err = reply.AsMap(); err != nil || len(all.list("policies")) != 1 {
		return PolicyState{}, errors.New("CL.USAGE: the reply does not describe one policy")
	}
	one := all.list("policies")[0]
	p := PolicyState{
		ID: id, Plan: one.text("plan"), PlanFrom: one.text("plan_from"), Exempt: all.number("exempt") != 0,
		RefusedBy: one.text("refused_by"), Decisive: one.text("decisive"), RetryAfter: milliseconds(one.number("retry_after_ms")),
	}
	for _, a := range all.list("assignments") {
		if other := a.text("policy"); other == "" || other == policy.Name {
			p.Assignments = append(p.Assignments, Assignment{
				Kind: a.text("kind"), Limit: a.text("limit"), Value: a.text("value"), State: a.text("state"),
				EndsIn: milliseconds(a.number("ends_in_ms")),
			})
		}
	}
	for _, l := range one.list("limits") {
		if l.number("lease_ms") > 0 {
			return PolicyState{}, errors.New("the policy " + policy.Name + " limits requests in flight, which needs CL.RESERVE: " +
				"cellgate could never free a place, so the rule's failure mode decides")
		}
		p.Limits = append(p.Limits, PolicyLimit{
			Name: l.text("name"), Rule: l.text("rule"), RuleFrom: l.text("rule_from"), Shadow: l.number("shadow") != 0,
			Extra: l.number("extra"), Unlimited: l.number("unlimited") != 0,
			LimitState: LimitState{
				Size: l.number("limit"), Used: l.number("used"), Remaining: l.number("remaining"),
				ResetAfter: milliseconds(l.number("reset_after_ms")),
			},
		})
	}
	return p, nil
}
