package rules

import (
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/limiter"
)

// maxLimits is how many limits a rule can have.
const maxLimits = 8

var failureModes = map[string]limiter.FailureMode{
	"local": limiter.FailLocal, "open": limiter.FailOpen, "closed": limiter.FailClosed,
}

// takeHash finds the key hash of metadata.cellserver, which may be nil. That key needs no limit beside it,
// so rest is nil if there is no other.
func (r *reader) takeHash(extension *yaml.Node) (rest, hash *yaml.Node) {
	if extension == nil || extension.Kind != yaml.MappingNode {
		return extension, nil
	}
	fields := r.fields(extension, "metadata.cellserver")
	at := slices.IndexFunc(fields, func(f field) bool { return f.key.Value == "hash" && !isNull(f.value) })
	if at < 0 {
		return extension, nil
	}
	if len(fields) == 1 {
		return nil, fields[at].value
	}
	return extension, fields[at].value
}

// policyAndRule looks ahead in metadata.cellserver, which may be nil, for the two keys that can take
// the place of a unit in rate_limit.
func (r *reader) policyAndRule(extension *yaml.Node) (hasPolicy bool, rule *yaml.Node) {
	if extension == nil || extension.Kind != yaml.MappingNode {
		return false, nil
	}
	for _, f := range r.fields(extension, "metadata.cellserver") {
		switch {
		case isNull(f.value):
		case f.key.Value == "policy":
			hasPolicy = true
		case f.key.Value == "rule":
			rule = f.value
		}
	}
	return hasPolicy, rule
}

// extension applies metadata.cellserver to a rule that has its first limit, or names a policy. stated
// is the shape of that limit if it was in the notation.
func (r *reader) extension(n *yaml.Node, rule *Rule, stated *shape, hasPolicy bool) {
	rule.extended, rule.bare = true, len(n.Content) == 0
	var (
		first                       Limit
		further, countBy, onFailure *yaml.Node
		policy, planFrom            string
	)
	if len(rule.Limits) > 0 {
		first = rule.Limits[0]
	}
	if hasPolicy {
		first.Name = "fallback"
	}
	s, faults := shape{burst: -1}, len(r.faults)
	r.read(n, "metadata.cellserver", s.keysWith(schema{
		"limits": &further, "on_failure": &onFailure, "lease": &first.Lease, "headroom": &first.Headroom,
		"count_by": &countBy, "overdraw": &rule.Overdraw, "policy": &policy, "plan_from": &planFrom,
		"rule": new(*yaml.Node), // it is in stated
		"hash": new(*yaml.Node), // see takeHash
	}))
	if onFailure != nil {
		name := r.text(onFailure, "on_failure")
		if first.OnFailure, rule.ownFailureMode = failureModes[strings.ToLower(name)]; !rule.ownFailureMode {
			r.fail(n, "on_failure must be local, open or closed, not %.60q", name)
		}
	}
	switch {
	case len(r.faults) > faults:
		return
	case stated != nil && s != shape{burst: -1}:
		r.fail(n, "rule states the whole limit, so remove algorithm, burst, period, calendar and zone from metadata.cellserver")
	case stated != nil:
		r.limits(n, rule, first, *stated, further)
	case len(rule.Limits) > 0:
		r.limits(n, rule, first, s, further)
	case s != shape{burst: -1} || further != nil:
		r.fail(n, "a policy's numbers are in the store's policy file; algorithm, burst, period, calendar, zone and limits "+
			"are for its fallback, which needs a rate_limit with a unit or a rule")
	}
	if countBy != nil {
		r.countBy(countBy, rule)
	}
	switch {
	case len(r.faults) > faults:
	case hasPolicy:
		r.namedPolicy(n, rule, policy, planFrom, first)
	case planFrom != "":
		r.fail(n, "plan_from needs a policy")
	}
}

// limits gives a rule its first limit in the shape s, and the further ones.
func (r *reader) limits(n *yaml.Node, rule *Rule, first Limit, s shape, further *yaml.Node) {
	rule.Limits[0] = r.shaped(n, first, s, nil)
	rule.byUnit = rule.Limits[0].Algorithm == limiter.Window && s.period == "" && s.calendar == ""
	rule.monthly = rule.monthly && rule.byUnit

	for _, element := range r.list(further, "limits") {
		// Of the first limit, only the settings apply to the others.
		lim, s := first, shape{burst: -1}
		lim.Label, lim.Count, lim.Algorithm = "", -1, limiter.Window
		lim.Calendar, lim.FirstDay, lim.Zone = 0, 0, nil
		faults := len(r.faults)
		var text *yaml.Node
		r.read(element, "an element of limits", s.keysWith(schema{"name": &lim.Label, "count": &lim.Count, "rule": &text}))
		if text != nil {
			if lim.Count >= 0 || s != (shape{burst: -1}) {
				r.fail(element, "rule states the whole limit, so remove count, algorithm, burst, period, calendar and zone")
			} else if parsed, ok := r.notation(text, false); ok {
				lim.Count, s = parsed.Count, shapeOf(parsed)
			}
		}
		switch {
		case len(r.faults) > faults:
		case lim.Count < 0 || s.period == "" && s.calendar == "":
			r.fail(element, "an element of limits needs a count and a period or calendar, or else a rule")
		case len(rule.Limits) == maxLimits:
			r.fail(element, "a rule can have only %d limits", maxLimits)
		default:
			lim = r.shaped(element, lim, s, rule.Limits[0].Zone)
			lim.Name = cmp.Or(lim.Label, first.Name+"/"+lim.PeriodName())
			if len(r.faults) == faults && slices.ContainsFunc(rule.Limits, lim.sharesKeys) {
				r.fail(element, "the rule has another limit with this algorithm and period")
			}
			rule.Limits = append(rule.Limits, lim)
		}
	}
}

func (r *reader) countBy(n *yaml.Node, rule *Rule) {
	keys := rule.keys()
	rule.countBy = []string{}
	for _, element := range oneOrMany(n) {
		key := r.text(element, "count_by")
		if !slices.Contains(keys, key) {
			r.fail(element, "count_by names %.60q, but the rule's keys are %s", key, strings.Join(keys, ", "))
		}
		rule.countBy = append(rule.countBy, key)
	}
}
