package rules

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/limiter"
)

// A NamedPolicy is a policy in the store's policy file, which a rule names in place of numbers. The
// rule's own limits, if it has any, are only the fallback for an outage.
type NamedPolicy struct {
	name, plan         string
	idLevel, planLevel int // the entries that hold them; planLevel is -1 without plan_from
	onFailure          limiter.FailureMode
}

// policyName is a policy and an optional plan, as the store's policy file has them.
var policyName = regexp.MustCompile(`^([a-z0-9_.-]{1,64})(?::([a-z0-9_.-]{1,64}))?$`)

// Call returns the identity and the policy, without a cost, for a descriptor that meets the rule. The
// identity is an entry's value as [Set.Stored] gives it, so that support can look it up. The plan is as it
// was sent: the store knows no plan by the hash of a header such as X-Auth-Plan.
func (r *Rule) Call(sent, stored []Entry, origins []Origin) (id string, policy limiter.Policy) {
	p := r.Named
	if id = stored[p.idLevel].Value; r.levels[p.idLevel].shared {
		id = r.levels[p.idLevel].value
	}
	policy = r.policy()
	// The address that stands in for a missing header is no plan.
	if p.planLevel >= 0 && (origins == nil || origins[p.planLevel] != Missing) {
		policy.Plan = sent[p.planLevel].Value
	}
	return id, policy
}

// Policies returns the policies that the rules name, each with its plans. The empty plan is the policy itself.
func (s *Set) Policies() map[string][]string {
	policies := map[string][]string{}
	for rule := range s.Rules() {
		if p := rule.Named; p != nil && !slices.Contains(policies[p.name], p.plan) {
			policies[p.name] = append(policies[p.name], p.plan)
		}
	}
	return policies
}

// IdentityKey returns the key of the entry that holds the identity, for a rule that names a policy.
func (r *Rule) IdentityKey() string { return r.countBy[0] }

func (r *Rule) policy() limiter.Policy {
	policy := limiter.Policy{Name: r.Named.name, Plan: r.Named.plan, OnFailure: r.Named.onFailure}
	for i := range r.Limits {
		policy.Fallback = append(policy.Fallback, r.Limits[i].Limit)
	}
	return policy
}

// namedPolicy reads policy and plan_from, once the rest of metadata.cellserver is in the rule. first
// has what that says about all limits.
func (r *reader) namedPolicy(n *yaml.Node, rule *Rule, name, planFrom string, first Limit) {
	parts := policyName.FindStringSubmatch(strings.ToLower(name))
	if parts == nil {
		r.fail(n, "policy must be a name such as api or api:pro, of up to 64 of a-z, 0-9, '_', '.' and '-', not %.60q", name)
		return
	}
	p := &NamedPolicy{name: parts[1], plan: parts[2], planLevel: -1, onFailure: first.OnFailure}
	rule.Named = p

	keys := rule.keys()
	var idLevels []int
	for i, key := range keys {
		switch {
		case key == planFrom && p.planLevel < 0:
			p.planLevel = i
		case rule.countBy == nil || slices.Contains(rule.countBy, key):
			idLevels = append(idLevels, i)
		}
	}
	switch {
	case planFrom != "" && p.planLevel < 0:
		r.fail(n, "plan_from names %.60q, but the rule's keys are %s", planFrom, strings.Join(keys, ", "))
	case planFrom != "" && p.plan != "":
		r.fail(n, "the policy has a plan, so plan_from cannot give one")
	case len(idLevels) != 1 || len(rule.countBy) > 1:
		r.fail(n, "a policy needs one entry as the identity, other than that of plan_from; "+
			"count_by must name one of %s", strings.Join(keys, ", "))
	case rule.Unlimited:
		r.fail(n, "a rule that is unlimited has no policy")
	case rule.Shadow:
		r.fail(n, "a rule with a policy has no shadow_mode; give the limits the option shadow in the store's policy file")
	case rule.Quota || first.Lease || first.Headroom != 0:
		r.fail(n, "a rule with a policy has no quota_mode, lease or headroom")
	case len(rule.Limits) == 0 && rule.ownFailureMode && first.OnFailure == limiter.FailLocal:
		r.fail(n, "on_failure: local needs a rate_limit with a unit or a rule, as the policy's fallback")
	case slices.ContainsFunc(rule.Limits, func(lim Limit) bool { return lim.Count == 0 || Scale(&lim.Limit) > 1 }):
		r.fail(n, "a policy's fallback needs a count of at least 1, and at most 250 million a second; on_failure: closed refuses all")
	default:
		// Descriptors that differ only in other entries are then known to share a counter.
		p.idLevel, rule.countBy = idLevels[0], []string{keys[idLevels[0]]}
	}
}
