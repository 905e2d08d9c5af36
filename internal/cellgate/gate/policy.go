package gate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/internal/cellgate/metrics"
	"github.com/cellserver/cellserver/internal/cellgate/rules"
	"github.com/cellserver/cellserver/limiter"
)

// A PolicyUse is the policy that a descriptor's rule names. Only the store knows its limits, so the
// descriptor has no Uses before the store has answered.
type PolicyUse struct {
	ID     string
	Policy limiter.Policy // without a cost
	Hits   int64

	allowed bool
}

// A policyCall is the policies of one identity, which the store charges together.
type policyCall struct {
	id       string
	policies []limiter.Policy // each once, with the sum of its descriptors' hits
	statuses []*Status
	decision limiter.Decision
}

// policyCalls returns the calls for the descriptors that have a policy and this kind of charge. Each
// has at most size policies.
func policyCalls(statuses []Status, charge Charge, size int) (calls []*policyCall) {
	for i := range statuses {
		s := &statuses[i]
		if s.Policy == nil || s.Charge != charge {
			continue
		}
		same := func(p limiter.Policy) bool { return p.Name == s.Policy.Policy.Name }
		at := slices.IndexFunc(calls, func(c *policyCall) bool {
			return c.id == s.Policy.ID && (len(c.policies) < size || slices.ContainsFunc(c.policies, same))
		})
		if at < 0 {
			at, calls = len(calls), append(calls, &policyCall{id: s.Policy.ID})
		}
		c := calls[at]
		if at = slices.IndexFunc(c.policies, same); at < 0 {
			at, c.policies = len(c.policies), append(c.policies, s.Policy.Policy)
		}
		p := &c.policies[at]
		p.Plan, p.Cost = cmp.Or(p.Plan, s.Policy.Policy.Plan), p.Cost+s.Policy.Hits
		p.Free = p.Cost == 0
		c.statuses = append(c.statuses, s)
	}
	return calls
}

// askPolicies charges the policies of the descriptors with this kind of charge. The calls are made at
// the same time, so that they share a timeout. It reports whether the store failed.
func (g *Gate) askPolicies(statuses []Status, charge Charge) (calls []*policyCall, failed bool) {
	size := 1
	if charge == Take {
		size = engine.MaxLimits
	}
	if calls = policyCalls(statuses, charge, size); len(calls) == 0 {
		return nil, false
	}
	var others sync.WaitGroup
	for _, c := range calls[1:] {
		others.Go(func() { c.ask(g.config.Limiter, charge) })
	}
	calls[0].ask(g.config.Limiter, charge)
	others.Wait()
	for _, c := range calls {
		err := c.decision.Err
		if failed = failed || err != nil; errors.Is(err, limiter.ErrUnknownPolicy) {
			var names []string // of which the Limiter's own log line tells the one
			for _, p := range c.policies {
				names = append(names, p.Name)
			}
			g.Report(metrics.UnknownPolicy, strings.Join(names, " or "))
		}
	}
	return calls, failed
}

func (c *policyCall) ask(l *limiter.Limiter, charge Charge) {
	switch p := c.policies[0]; charge {
	case Take:
		c.decision = l.Check(context.Background(), c.id, c.policies...)
	case Debit:
		c.decision = l.Charge(context.Background(), c.id, p, p.Cost)
	case Credit:
		c.decision = l.Charge(context.Background(), c.id, p, -p.Cost)
	}
	for _, s := range c.statuses {
		s.recordPolicy(&c.decision)
	}
}

// recordPolicy gives the descriptor a Use for each limit of its policy in the decision.
func (s *Status) recordPolicy(d *limiter.Decision) {
	s.Policy.allowed = d.Allowed
	for i := range d.Limits {
		lim := &d.Limits[i]
		if lim.Policy != s.Policy.Policy.Name {
			continue
		}
		u := Use{
			Limit: &rules.Limit{Limit: lim.Limit, Label: lim.Name}, Hits: s.Policy.Hits,
			Source: lim.Source, Over: lim.Exceeded, Blocked: d.Blocked,
			Room: lim.Remaining, Remaining: lim.Remaining, RetryAfter: lim.RetryAfter, ResetAfter: lim.ResetAfter,
		}
		if d.Allowed || s.Charge == Debit && !u.Over {
			u.Room += u.Hits
		}
		switch {
		case d.Allowed || i != d.Decisive:
		case u.Over:
			u.RetryAfter = d.RetryAfter // longer than the limit's own if the call starts a ban
		default:
			u.Source = limiter.SourceFailClosed // also for a call that the Limiter could not make
		}
		s.Uses = append(s.Uses, u)
	}
}

// giveBack undoes a call of the kind Take. It reports whether the store failed.
func (c *policyCall) giveBack(l *limiter.Limiter) (failed bool) {
	if !c.decision.Allowed {
		return false
	}
	for _, p := range c.policies {
		failed = l.Settle(context.Background(), c.decision, p.Name, 0) != nil || failed
	}
	for _, s := range c.statuses {
		for i := range s.Uses {
			if u := &s.Uses[i]; u.Source.Counted() {
				u.Remaining = u.Room
			}
		}
	}
	return failed
}
