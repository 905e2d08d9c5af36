package gate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/unknownpolicy"
	"github.com/cellserver/cellserver/limiter"
)

// maxPolicyLimits is how many limits the store lets a policy have.
const maxPolicyLimits = 16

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

// A policyCounter is the descriptors that name one policy for one identity.
type policyCounter struct {
	policy   limiter.Policy // its Cost is the sum of their hits
	statuses []*Status
	err      error
}

func (c counter) isPolicy() bool { return c.named != nil }

func (b *batch) mergePolicy(s *Status) {
	policy := s.Call.Policy
	policy.Key = caller.Identity(s.Call.ID) // as a Decision has it
	at := slices.IndexFunc(b.counters, func(c counter) bool {
		return c.isPolicy() && c.named.policy.Name == policy.Name && c.named.policy.Key == policy.Key
	})
	if at < 0 {
		at, b.counters = len(b.counters), append(b.counters, counter{named: &policyCounter{policy: policy}})
	}
	c := b.counters[at].named
	c.policy.Plan, c.policy.Cost = cmp.Or(c.policy.Plan, policy.Plan), c.policy.Cost+s.Call.Hits
	c.policy.Free = c.policy.Cost == 0
	c.statuses = append(c.statuses, s)
}

// oneCall returns how many of the first counters are certain to fit one call of the store. Policies of
// a single identity go together in any case.
func oneCall(counters []counter) int {
	limits, oneIdentity := 0, true
	for i, c := range counters {
		if limits++; c.isPolicy() {
			limits += maxPolicyLimits - 1
		}
		oneIdentity = oneIdentity && c.isPolicy() && c.named.policy.Key == counters[0].named.policy.Key
		if limits > engine.MaxLimits && !oneIdentity || i == engine.MaxLimits {
			return i
		}
	}
	return len(counters)
}

func (c *policyCounter) transfer(ctx context.Context, l *limiter.Limiter, charge Charge) {
	tokens, age := c.policy.Cost, c.statuses[0].Call.age
	if charge == Credit {
		tokens, age = -tokens, 0
	}
	d := l.ChargeAgo(ctx, c.policy.Key, c.policy, tokens, age)
	c.record(&d)
}

// record gives each descriptor a Use for each limit of the policy in the decision.
func (c *policyCounter) record(d *limiter.Decision) {
	c.err = d.Err
	for _, s := range c.statuses {
		s.Call.allowed = d.Allowed
		for i := range d.Limits {
			if lim := &d.Limits[i]; lim.Policy == c.policy.Name && lim.Key == c.policy.Key {
				s.Uses = append(s.Uses, s.policyUse(d, i))
			}
		}
	}
}

func (s *Status) policyUse(d *limiter.Decision, i int) Use {
	lim := &d.Limits[i]
	u := Use{
		Limit: &rules.Limit{Limit: lim.Limit, Label: lim.Name}, Hits: s.Call.Hits,
		Source: lim.Source, Over: lim.Exceeded, Blocked: d.Blocked && i == d.Decisive,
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
	return u
}

// uses returns those of the descriptors that have figures.
func (c *policyCounter) uses() (uses []*Use) {
	for _, s := range c.statuses {
		for i := range s.Uses {
			if u := &s.Uses[i]; u.Source.Counted() {
				uses = append(uses, u)
			}
		}
	}
	return uses
}

// reportUnknownPolicies reports the policies that the store's errors have named.
func (g *Gate) reportUnknownPolicies(b *batch) {
	var names []string
	for _, c := range b.counters {
		if !c.isPolicy() {
			continue
		}
		if name := c.named.policy.Name; unknownpolicy.IsAbout(c.named.err, name) && !slices.Contains(names, name) {
			names = append(names, name)
			g.Report(metrics.UnknownPolicy, name)
		}
	}
}
