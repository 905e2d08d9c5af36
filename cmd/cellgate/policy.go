package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/usage"
	"github.com/cellserver/cellserver/limiter"
)

// describePolicy gives line what applies to a descriptor whose rule names a policy.
func describePolicy(line func(label, text string), s *gate.Status) {
	policy := s.Call.Policy
	name := policy.Name
	if policy.Plan != "" {
		name += ":" + policy.Plan
	}
	line("policy", quoted(name)+" for the identity "+quoted(s.Call.ID))
	const unknown = "until the store has answered once, "
	for i := range s.Rule.Limits {
		line("outage", unknown+s.Rule.Limits[i].String())
	}
	switch {
	case len(policy.Fallback) > 0:
	case policy.OnFailure == limiter.FailOpen:
		line("outage", unknown+"requests pass")
	default:
		line("outage", unknown+"requests are refused")
	}
}

// policy gives line the store's answer on a descriptor's policy. If that would refuse the request, the
// descriptor gets Uses that say so.
func (r *usageReader) policy(line func(label, text string), s *gate.Status) error {
	p, err := r.store.Policy(s.Call.ID, s.Call.Policy)
	if err != nil {
		return err
	}
	if p.ID != s.Call.ID {
		line("id", p.ID+" in the store")
	}
	if p.Plan != "" {
		line("plan", quoted(p.Plan)+", from the "+p.PlanFrom)
	}
	for _, a := range p.Assignments {
		line("assign", assignmentText(a))
	}
	name := s.Call.Policy.Name
	refuse := func(by string, wait time.Duration) {
		s.Uses = append(s.Uses, gate.Use{Limit: &rules.Limit{Limit: limiter.Limit{Name: by}}, Over: true, RetryAfter: wait})
	}
	switch p.RefusedBy {
	case "":
	case "limit":
		refuse(s.Call.Owner+name+"/"+p.Decisive, p.RetryAfter)
	default:
		refuse("a "+p.RefusedBy, p.RetryAfter)
	}
	key := name + ":" + p.ID
	if s.Charge != gate.Credit {
		r.hits[key] += s.Call.Hits
	}
	for _, l := range p.Limits {
		text := fmt.Sprintf("%s/%s: %s, from the %s", name, l.Name, l.Rule, l.RuleFrom)
		l.Over = !l.Shadow && !l.Unlimited && !p.Exempt && l.Remaining < max(r.hits[key], 1)
		if l.Extra > 0 {
			text += fmt.Sprintf(", and %d extra", l.Extra)
		}
		if l.Shadow {
			text += ", shadow"
		}
		if l.Over && r.hits[key] > 1 && p.RefusedBy != "ban" && p.RefusedBy != "block" {
			// CL.USAGE has the wait for a cost of 1. A larger one fits at the latest after a reset.
			wait := l.ResetAfter
			if r.hits[key] > l.Size {
				wait = 0
			}
			refuse(s.Call.Owner+name+"/"+l.Name, wait)
		}
		line("limit", text)
		if l.Size == 0 { // no reset brings it a token
			l.ResetAfter = 0
		}
		if l.Unlimited {
			line("usage", fmt.Sprintf("%d used", l.Used))
		} else {
			line("usage", usageText(l.LimitState))
		}
	}
	return nil
}

// assignmentText describes an assignment, as in "limit month 5000/month, ends in 23h0m0s".
func assignmentText(a usage.Assignment) string {
	text := strings.Join(strings.Fields(a.Kind+" "+a.Limit+" "+a.Value), " ")
	if a.EndsIn > 0 {
		text += ", ends in " + waitText(a.EndsIn)
	}
	if a.State != "active" {
		text += ", " + a.State
	}
	return text
}
