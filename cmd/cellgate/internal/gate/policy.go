package gate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/limiter"
)

// A PolicyCall is the policy that a descriptor's rule names. Only the store knows its limits, so the
// descriptor has no Uses before the store has answered.
type PolicyCall struct {
	ID     string
	Policy limiter.Policy // without a cost
	Hits   int64

	// Owner begins the names of its limits. It is the key of the identity's entry and a slash, as in
	// "org/", if the request has the policy under another key too. Otherwise it is empty.
	Owner string

	age     time.Duration // of hits that are known afterwards
	allowed bool
}

// nameOwners sets the Owner of each policy.
func nameOwners(statuses []Status) {
	for i := range statuses {
		s := &statuses[i]
		if s.Call != nil && slices.ContainsFunc(statuses, func(other Status) bool {
			return other.Call != nil && other.Call.Policy.Name == s.Call.Policy.Name &&
				other.Rule.IdentityKey() != s.Rule.IdentityKey()
		}) {
			s.Call.Owner = s.Rule.IdentityKey() + "/"
		}
	}
}

// A storeCall is the policies of one identity, which the store charges together.
type storeCall struct {
	id       string
	policies []limiter.Policy // each once, with the sum of its descriptors' hits
	statuses []*Status
	decision limiter.Decision
}

// storeCalls returns the calls for the descriptors that have a policy and this kind of charge. Each
// has at most size policies.
func storeCalls(statuses []Status, charge Charge, size int) (calls []*storeCall) {
	for i := range statuses {
		s := &statuses[i]
		if s.Call == nil || s.Charge != charge {
			continue
		}
		same := func(p limiter.Policy) bool { return p.Name == s.Call.Policy.Name }
		at := slices.IndexFunc(calls, func(c *storeCall) bool {
			return c.id == s.Call.ID && (len(c.policies) < size || slices.ContainsFunc(c.policies, same))
		})
		if at < 0 {
			at, calls = len(calls), append(calls, &storeCall{id: s.Call.ID})
		}
		c := calls[at]
		if at = slices.IndexFunc(c.policies, same); at < 0 {
			at, c.policies = len(c.policies), append(c.policies, s.Call.Policy)
		}
		p := &c.policies[at]
		p.Plan, p.Cost = cmp.Or(p.Plan, s.Call.Policy.Plan), p.Cost+s.Call.Hits
		p.Free = p.Cost == 0
		c.statuses = append(c.statuses, s)
	}
	return calls
}

// askPolicies charges the policies of the descriptors with this kind of charge. The calls are made at
// the same time, so that they share a timeout. It reports whether the store failed.
func (g *Gate) askPolicies(statuses []Status, charge Charge) (calls []*storeCall, failed bool) {
	size := 1
	if charge == Take {
		size = engine.MaxLimits
	}
	if calls = storeCalls(statuses, charge, size); len(calls) == 0 {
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

func (c *storeCall) ask(l *limiter.Limiter, charge Charge) {
	switch p := c.policies[0]; charge {
	case Take:
		c.decision = l.Check(context.Background(), c.id, c.policies...)
	case Debit:
		c.decision = l.ChargeAgo(context.Background(), c.id, p, p.Cost, c.statuses[0].Call.age)
	case Credit:
		c.decision = l.Charge(context.Background(), c.id, p, -p.Cost)
	}
	for _, s := range c.statuses {
		s.recordPolicy(&c.decision)
	}
}

// recordPolicy gives the descriptor a Use for each limit of its policy in the decision.
func (s *Status) recordPolicy(d *limiter.Decision) {
	s.Call.allowed = d.Allowed
	for i := range d.Limits {
		lim := &d.Limits[i]
		if lim.Policy != s.Call.Policy.Name {
			continue
		}
		u := Use{
			Limit: &rules.Limit{Limit: lim.Limit, Label: lim.Name}, Hits: s.Call.Hits,
			Source: lim.Source, Over: lim.Exceeded, Blocked: d.Blocked,
			Room: lim.Remaining, Remaining: lim.Remaining, RetryAfter: lim.RetryAfter, ResetAfter: lim.ResetAfter,
		}
		if u.Limit.Name = s.Call.Owner + lim.Name; d.Allowed || s.Charge == Debit && !u.Over {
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
func (c *storeCall) giveBack(l *limiter.Limiter) (failed bool) {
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
