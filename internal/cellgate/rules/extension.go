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

// shape is what metadata.cellserver and each of its further limits say about counting.
type shape struct {
	algorithm, period string
	burst             int64 // -1 if absent
}

// extension applies metadata.cellserver to a rule that has the limit of its rate_limit.
func (r *reader) extension(n *yaml.Node, rule *Rule) {
	first, s, onFailure := rule.Limits[0], shape{burst: -1}, "local"
	var further, countBy *yaml.Node
	faults := len(r.faults)
	r.read(n, "metadata.cellserver", schema{
		"algorithm": &s.algorithm, "period": &s.period, "burst": &s.burst, "limits": &further,
		"on_failure": &onFailure, "lease": &first.Lease, "headroom": &first.Headroom,
		"count_by": &countBy, "overdraw": &rule.Overdraw,
	})
	var known bool
	if first.OnFailure, known = failureModes[strings.ToLower(onFailure)]; !known {
		r.fail(n, "on_failure must be local, open or closed, not %.60q", onFailure)
	}
	if len(r.faults) > faults {
		return
	}
	rule.Limits[0] = r.shaped(n, first, s)

	for _, element := range r.list(further, "limits") {
		lim, s := first, shape{burst: -1}
		lim.Label, lim.Count = "", -1
		faults = len(r.faults)
		r.read(element, "an element of limits", schema{
			"name": &lim.Label, "count": &lim.Count, "algorithm": &s.algorithm, "period": &s.period, "burst": &s.burst,
		})
		switch {
		case len(r.faults) > faults:
		case lim.Count < 0 || s.period == "":
			r.fail(element, "an element of limits needs a count and a period")
		case len(rule.Limits) == maxLimits:
			r.fail(element, "a rule can have only %d limits", maxLimits)
		default:
			lim = r.shaped(element, lim, s)
			lim.Name = cmp.Or(lim.Label, first.Name+"/"+FormatPeriod(lim.Period))
			if slices.ContainsFunc(rule.Limits, func(other Limit) bool { return other.suffix == lim.suffix }) {
				r.fail(element, "the rule has another limit with this algorithm and period")
			}
			rule.Limits = append(rule.Limits, lim)
		}
	}
	if countBy != nil {
		r.countBy(countBy, rule)
	}
}

// shaped returns lim with the algorithm, period and burst of s.
func (r *reader) shaped(n *yaml.Node, lim Limit, s shape) Limit {
	if s.period != "" {
		var ok bool
		if lim.Period, ok = ParsePeriod(s.period); !ok {
			r.fail(n, "period must be a number and one of ms, s, m, h, d or w, such as 15m or 1h30m, not %.60q", s.period)
			return lim
		}
	}
	lim.Burst = lim.Count
	switch algorithm := strings.ToLower(s.algorithm); {
	case algorithm == "gcra" || algorithm == "" && s.burst >= 0:
		lim.Algorithm = limiter.GCRA
	case algorithm != "window" && algorithm != "":
		r.fail(n, "algorithm must be window or gcra, not %.60q", s.algorithm)
	case s.burst >= 0:
		r.fail(n, "a window has no burst; gcra has")
	}
	if s.burst >= 0 {
		if lim.Burst = s.burst; s.burst == 0 || lim.Count == 0 {
			r.fail(n, "a burst must be at least 1, and needs a count of at least 1")
		}
	}
	if err := lim.validate(); err != nil {
		r.fail(n, "%v", err)
	}
	lim.setSuffix()
	return lim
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
