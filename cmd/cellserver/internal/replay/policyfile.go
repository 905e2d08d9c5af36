package replay

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/plansync"
	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// addPolicies adds a trial for each policy that the options name, or for a file's only one.
func (r *replay) addPolicies(call *cli.Call) error {
	for _, pair := range [][2]string{{"policy", "policy-file"}, {"plans", "policy-file"}, {"column", "plans"}} {
		if call.Has(pair[0]) && !call.Has(pair[1]) {
			return fmt.Errorf("--%s needs --%s", pair[0], pair[1])
		}
	}
	if !call.Has("policy-file") {
		return nil
	}
	set, err := readPolicies(call.Value("policy-file", ""))
	if err != nil {
		return err
	}
	r.warnings = append(r.warnings, set.Warnings...)
	names := call.Values("policy")
	if len(names) == 0 && len(set.Policies) > 1 {
		return fmt.Errorf("the file has several policies, so name one, as in --policy %s", set.Policies[0].Name)
	} else if len(names) == 0 {
		names = []string{set.Policies[0].Name}
	}
	for _, word := range names {
		name, plan, hasPlan := strings.Cut(word, ":")
		p := set.Policy([]byte(name))
		switch {
		case p == nil:
			return fmt.Errorf("the policy file has no policy %q", name)
		case hasPlan && p.Plan([]byte(plan)) == nil:
			return fmt.Errorf("the policy %s has no plan %q", name, plan)
		case p.Concurrent:
			return fmt.Errorf("--policy %s: %w", name, errConcurrent)
		}
		r.trials = append(r.trials, &trial{name: word, judge: &policyJudge{
			set: set, policy: p, plan: []byte(plan), store: newStore(), causes: map[cause]*tally{},
			assignments: func(caller int) policy.Assignments { return r.plans[r.log.Callers[caller]] },
		}})
	}
	if call.Has("plans") {
		r.plans, err = readPlans(call, set)
	}
	return err
}

func readPolicies(path string) (*policy.Set, error) {
	content, err := bounded.ReadFile(path, policy.MaxFileBytes)
	if err != nil {
		return nil, err
	}
	return policy.Parse(path, string(content))
}

func readPlans(call *cli.Call, set *policy.Set) (map[string]policy.Assignments, error) {
	columns := plansync.Columns{}
	for _, column := range call.Values("column") {
		if err := columns.Set(column); err != nil {
			return nil, fmt.Errorf("--column: %w", err)
		}
	}
	file, err := call.Open(call.Value("plans", ""))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	plans, err := plansync.ReadAssignments(file, columns, set.Plans)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file.Name(), err)
	}
	if call.Has("by") {
		// If that field has credentials, the file may name a caller by its hash, as for cellgate, or by the value.
		for _, name := range slices.Collect(maps.Keys(plans)) {
			if hash := caller.CredentialHash(name); plans[hash] == nil {
				plans[hash] = plans[name]
			}
		}
	}
	return plans, nil
}
