package rules

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"
	"unique"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/limiter"
)

// standardKeys are the keys of envoyproxy/ratelimit. It accepts each of them anywhere, and ignores
// one that is out of place.
var standardKeys = []string{
	"domain", "descriptors", "key", "value", "rate_limit", "unit", "requests_per_unit", "unlimited", "name",
	"replaces", "shadow_mode", "quota_mode", "detailed_metric", "value_to_metric", "share_threshold", "metadata",
}

// maxPathBytes bounds the keys and values from the domain down to a rule, which each rule repeats.
const maxPathBytes = 4096

// descriptors reads a list of descriptors. path and above are those of their parent.
func (r *reader) descriptors(list *yaml.Node, path string, above []*node) []*node {
	var nodes []*node
	for i, element := range r.list(list, "descriptors") {
		if n := r.descriptor(element, path, above); n != nil {
			nodes = append(nodes, n)
		}
		if !r.repeated[list] {
			list.Content[i] = nil // its YAML takes more memory than its rules
		}
	}
	return nodes
}

func (r *reader) descriptor(source *yaml.Node, path string, above []*node) *node {
	n := &node{position: r.position(source)}
	rule := &Rule{Position: n.position, Body: &Body{Overdraw: true}}
	var rateLimit, children, metadata, extension, hash *yaml.Node
	faults := len(r.faults)
	r.read(source, "a descriptor", schema{
		"key": &n.key, "value": &n.value, "rate_limit": &rateLimit, "descriptors": &children, "metadata": &metadata,
		"shadow_mode": &rule.Shadow, "quota_mode": &rule.Quota, "share_threshold": &n.shared,
		"detailed_metric": &rule.detailedMetric, "value_to_metric": &n.valueToMetric, "hash": &hash,
	}, standardKeys...)
	how := r.hash(hash)

	switch {
	case len(r.faults) > faults:
		return nil
	case n.key == "":
		r.fail(source, "the descriptor has no key")
		return nil
	case len(above) == MaxEntries:
		r.fail(source, "descriptors are nested more than %d deep", MaxEntries)
		return nil
	case len(path)+len(n.key)+len(n.value) > maxPathBytes:
		r.fail(source, "the keys and values down to this descriptor are longer than %d bytes", maxPathBytes)
		return nil
	case n.shared && !strings.Contains(n.label(), "*"):
		r.fail(source, "share_threshold needs a value with a *")
	}
	n.key = unique.Make(n.key).Value() // few keys recur throughout, and one copy stays in the CPU's cache
	rule.Path, rule.levels = path+"."+n.label(), append(slices.Clip(above), n)

	if metadata != nil {
		rule.Metadata, extension = r.metadata(metadata, rateLimit != nil)
	}
	extension, hash = r.takeHash(extension)
	if how = max(how, r.hash(hash)); how == turnedOn && strings.Contains(n.key, "*") {
		r.fail(source, "hash needs a key without a *")
	} else if how != byName {
		r.hashings.add(n.key, how)
	}
	hasPolicy, text := r.policyAndRule(extension)
	if rateLimit != nil || text != nil || hasPolicy {
		n.rule = rule
	}
	var stated *shape
	if rateLimit != nil || text != nil {
		stated = r.rateLimit(rateLimit, text, rule, hasPolicy)
	}
	switch {
	case extension == nil || len(r.faults) > faults:
	case len(rule.Limits) == 0 && !hasPolicy:
		r.fail(extension, "metadata.cellserver needs a rate_limit with a unit or a rule in the same descriptor, or a policy; "+
			"an unlimited one has no settings")
	default:
		r.extension(extension, rule, stated, hasPolicy)
	}
	for i := range rule.Limits {
		rule.Limits[i].setSuffix()
	}
	r.keep(n, rateLimit, metadata)

	for _, child := range r.descriptors(children, rule.Path, rule.levels) {
		if err := n.children.add(child); err != nil && len(r.faults) < maxFaults {
			r.faults = append(r.faults, err)
		}
	}
	if rule.Shadow && n.rule == nil && !n.children.walk(func(below *Rule) bool { return below.Shadow }) {
		r.warn(source, "shadow_mode does not reach the descriptors below; put it beside each rate_limit")
	}
	return n
}

// metadata returns what a rule passes on to Envoy, and the part that is meant for cellgate.
func (r *reader) metadata(n *yaml.Node, hasLimit bool) (others map[string]any, extension *yaml.Node) {
	others = map[string]any{}
	fields := r.fields(n, "metadata")
	r.warnOfMisplacedKeys(fields, hasLimit)
	for _, f := range fields {
		if name := f.key.Value; name != "cellserver" {
			others[name] = r.value(f.value)
		} else if !isNull(f.value) {
			extension = f.value
		}
	}
	return others, extension
}

// rateLimit reads rate_limit and the key rule of metadata.cellserver, one of which may be nil. If
// the limit is in the notation, it returns its shape.
func (r *reader) rateLimit(n, inMetadata *yaml.Node, rule *Rule, hasPolicy bool) *shape {
	var (
		count                = int64(-1)
		text, unit, replaces *yaml.Node
	)
	if n != nil {
		r.read(n, "rate_limit", schema{
			"rule": &text, "unit": &unit, "requests_per_unit": &count, "unlimited": &rule.Unlimited,
			"name": &rule.Name, "replaces": &replaces,
		}, standardKeys...)
	}

	for _, element := range r.list(replaces, "replaces") {
		var name string
		r.read(element, "an element of replaces", schema{"name": &name}, standardKeys...)
		if name == "" || name == rule.Name {
			r.fail(element, "an element of replaces needs the name of another rule")
		}
		rule.Replaces = append(rule.Replaces, name)
	}

	unitName := ""
	if unit != nil {
		unitName = r.text(unit, "unit")
	}
	period := UnitLength(unitName)
	stated := cmp.Or(text, inMetadata)
	switch {
	case text != nil && inMetadata != nil:
		r.fail(inMetadata, "rate_limit has a rule already; put further ones under limits")
	case stated != nil && (unit != nil || count >= 0 || rule.Unlimited):
		r.fail(stated, "rule states the whole limit, so remove unit, requests_per_unit and unlimited from rate_limit")
	case stated != nil:
		return r.firstInNotation(stated, rule, text != nil)
	case rule.Unlimited && period != 0:
		r.fail(unit, "a rate_limit that is unlimited has no unit")
	case rule.Unlimited && count > 0:
		r.warn(n, "requests_per_unit has no effect, since the rate_limit is unlimited")
	case rule.Unlimited:
	case hasPolicy && unit == nil && count < 0: // it is there for name or replaces
	case period == 0:
		r.fail(cmp.Or(unit, n), "unit must be second, minute, hour, day, week, month or year, not %.60q", unitName)
	case count > math.MaxUint32:
		r.fail(n, "requests_per_unit is above %d", uint32(math.MaxUint32))
	default:
		if count < 0 {
			r.warn(n, "without requests_per_unit the rule refuses every request; write 0 if it should")
			count = 0
		}
		rule.unit, rule.byUnit = period, true
		rule.monthly = strings.EqualFold(unitName, "month")
		rule.Limits = []Limit{rule.firstWindow(count, period)}
	}
	return nil
}

// firstInNotation gives a rule the limit that n has in the notation, and returns its shape.
func (r *reader) firstInNotation(n *yaml.Node, rule *Rule, inRateLimit bool) *shape {
	parsed, ok := r.notation(n, inRateLimit)
	if rule.Unlimited = parsed.Unlimited; !ok || rule.Unlimited {
		return nil
	}
	s := shapeOf(parsed)
	rule.Limits = []Limit{r.shaped(n, rule.firstWindow(parsed.Count, 0), s, nil)}
	return &s
}

func (r *Rule) firstWindow(count int64, period time.Duration) Limit {
	return Limit{Label: r.Name, Limit: limiter.Limit{
		Name: cmp.Or(r.Name, strings.Join(r.keys(), ".")), Algorithm: limiter.Window,
		Count: count, Burst: count, Period: period,
	}}
}
