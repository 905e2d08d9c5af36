package rules

import (
	"strings"
	"time"
)

// MaxEntries is how many entries a descriptor can have.
const MaxEntries = 64

// An Entry is one level of a request's descriptor.
type Entry struct {
	Key, Value string
}

// A Rule is a descriptor of a file that has a rate_limit, or names a policy of the store.
type Rule struct {
	// Path is the domain, then each level as key or key_value, joined by dots. A credential is hashed.
	Path     string
	Position string // file:line
	*Body

	levels []*node
}

// A Body is what a rule says, wherever it stands. Rules that aliases repeat share one.
type Body struct {
	Name     string
	Replaces []string // names of rules that do not apply to a request which meets this one

	// Limits apply all or nothing. The first is that of rate_limit. An unlimited rule has none.
	Limits    []Limit
	Unlimited bool

	// Named, if set, applies in place of Limits, which may then be empty.
	Named *NamedPolicy

	Shadow bool // it counts, and never refuses
	Quota  bool // it refuses only together with all other such rules of the request

	// Overdraw takes a descriptor's own hits for a cost that has arisen already.
	Overdraw bool

	// Metadata is the rule's metadata, without the key cellserver.
	Metadata map[string]any

	unit           time.Duration // of rate_limit; 0 with the notation
	countBy        []string      // keys of the entries that identify a counter; nil for all
	detailedMetric bool
	extended       bool // it has metadata.cellserver
	bare           bool // which is empty
	ownFailureMode bool // it has on_failure
	byUnit         bool // the first limit is a fixed window whose period comes from its unit
	monthly        bool // and that is month
}

func (r *Rule) keys() []string {
	keys := make([]string, len(r.levels))
	for i, n := range r.levels {
		keys[i] = n.key
	}
	return keys
}

// MetricName returns the name under which the hits of a descriptor that meets the rule are counted.
// It is Path, unless detailed_metric or value_to_metric put values of the request in it, so the entries
// must be from [Set.Stored].
func (r *Rule) MetricName(domain string, entries []Entry) string {
	fromRequest, shared := r.detailedMetric, false
	for _, n := range r.levels {
		fromRequest, shared = fromRequest || n.valueToMetric, shared || n.shared
	}
	if !fromRequest {
		return r.Path
	}
	var name strings.Builder
	name.WriteString(domain)
	for i, n := range r.levels {
		e := n.shown()
		if (r.detailedMetric || n.valueToMetric) && !n.shared {
			e = entries[i]
		}
		name.WriteString("." + e.label())
		if e.Value == "" && r.detailedMetric && !shared { // as in envoyproxy/ratelimit
			name.WriteByte('_')
		}
	}
	return name.String()
}

// OverrideMetricName is MetricName for a descriptor that brings its own limit.
func OverrideMetricName(domain string, entries []Entry) string {
	var name strings.Builder
	name.WriteString(domain)
	for _, e := range entries {
		name.WriteString("." + e.label())
	}
	return name.String()
}

func (e Entry) label() string {
	if e.Value == "" {
		return e.Key
	}
	return e.Key + "_" + e.Value
}
