package rules

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/limiter"
)

// nested returns a file with one rule, for the keys plan and user.
func nested(rule, extension string) string {
	return "domain: d\ndescriptors: [{key: plan, descriptors: [{key: user, " + rule + " metadata: {cellserver: {" + extension + "}}}]}]"
}

func TestIdentityAndPlanOfAPolicy(t *testing.T) {
	for _, c := range []struct{ rule, extension, want string }{
		{"", "policy: API, count_by: user", "Ada {1} api: []"},
		{"", "policy: api:Pro, count_by: [plan]", "Gold api:pro []"},
		{"", "policy: api, plan_from: plan", "Ada {1} api:Gold []"},
		{"", "policy: api, plan_from: plan, count_by: user", "Ada {1} api:Gold []"},
		{"value: A*, share_threshold: true,", "policy: api, count_by: user", "A* api: []"},
		{"rate_limit: {name: n},", "policy: api, count_by: user", "Ada {1} api: []"},
		{
			"rate_limit: {unit: minute, requests_per_unit: 5},", "policy: api, count_by: user, limits: [{count: 9, period: 1d}]",
			"Ada {1} api: [fallback 5 fallback/1d 9]",
		},
	} {
		set, entries := compile(t, nested(c.rule, c.extension)), []Entry{{"plan", "Gold"}, {"user", "Ada {1}"}}
		id, policy := set.Domain("d").Match(entries).Call(entries, entries, nil)
		var fallback []any
		for _, lim := range policy.Fallback {
			fallback = append(fallback, lim.Name, lim.Count)
		}
		got, err := fmt.Sprintf("%s %s:%s %v", id, policy.Name, policy.Plan, fallback), limiter.ValidatePolicies(policy)
		if got != c.want || err != nil || len(set.Warnings) > 0 {
			t.Errorf("%+v: got %s, %v, %q", c, got, err, set.Warnings)
		}
		var dumped strings.Builder
		if set.Dump(&dumped); !strings.Contains(dumped.String(), ", policy: api") {
			t.Errorf("%+v: /rlconfig has %s", c, &dumped)
		}
	}
}

func TestContradictoryPolicyRules(t *testing.T) {
	const good, limit = "policy: api, count_by: user", "rate_limit: {unit: day, requests_per_unit: 1},"
	for _, c := range []struct{ rule, extension, want string }{
		{"", "policy: 'a b'", "policy must be a name"},
		{"", "policy: ''", "policy must be a name"},
		{"", "policy: " + strings.Repeat("a", 65), "policy must be a name"},
		{"", "policy: [api]", "policy must be a single value"},
		{"", "policy: api", "a policy needs one entry as the identity"},
		{"", "policy: api, count_by: []", "a policy needs one entry"},
		{"", "policy: api, count_by: [plan, user]", "a policy needs one entry"},
		{"", "policy: api, count_by: [plan, user], plan_from: plan", "a policy needs one entry"},
		{"", good + ", plan_from: user", "a policy needs one entry"},
		{"", good + ", plan_from: tier", `plan_from names "tier"`},
		{"", "policy: api:pro, plan_from: plan", "the policy has a plan"},
		{limit, "plan_from: plan", "plan_from needs a policy"},
		{"", good + ", burst: 5", "a policy's numbers are in the store's policy file"},
		{"", good + ", limits: [{count: 1, period: 1d}]", "a policy's numbers are in"},
		{"", good + ", on_failure: local", "on_failure: local needs a rate_limit"},
		{"", good + ", lease: true", "a rule with a policy has no quota_mode, lease or headroom"},
		{limit, good + ", headroom: 0.1", "a rule with a policy has no quota_mode"},
		{"quota_mode: true,", good, "a rule with a policy has no quota_mode"},
		{"shadow_mode: true,", good, "a rule with a policy has no shadow_mode"},
		{"rate_limit: {unlimited: true},", good, "a rule that is unlimited has no policy"},
		{"rate_limit: {requests_per_unit: 5},", good, "unit must be"},
		{"rate_limit: {unit: day, requests_per_unit: 0},", good, "a policy's fallback needs a count"},
	} {
		if _, err := tryCompile(nested(c.rule, c.extension)); err == nil || !strings.HasPrefix(err.Error(), "a.yaml:2: "+c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
