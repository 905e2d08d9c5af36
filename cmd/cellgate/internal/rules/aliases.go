package rules

import (
	"fmt"

	"go.yaml.in/yaml/v4"
)

// repeats lets the places where an alias is used share what is made from it.
type repeats struct {
	repeated  map[*yaml.Node]bool // all that is within reach of an alias
	positions map[int]string      // by line
	values    map[*yaml.Node]any
	bodies    map[bodySource]*Body
}

// A bodySource is all that a Body is made from.
type bodySource struct {
	rateLimit, metadata           *yaml.Node
	shadow, quota, detailedMetric bool
	keys                          string
}

func newRepeats() repeats {
	return repeats{map[*yaml.Node]bool{}, map[int]string{}, map[*yaml.Node]any{}, map[bodySource]*Body{}}
}

// noteAliases notes the nodes that aliases repeat, and returns the memory of the YAML at n.
func (r *reader) noteAliases(n *yaml.Node, repeated bool) int64 {
	if repeated && r.repeated[n] {
		return 0
	}
	if repeated {
		r.repeated[n] = true
	}
	if n.Kind == yaml.AliasNode {
		r.noteAliases(n.Alias, true)
	}
	bytes := yamlNodeBytes + int64(len(n.Value))
	for _, child := range n.Content {
		bytes += r.noteAliases(child, repeated)
	}
	return bytes
}

// position returns "file:line" for a node.
func (r *reader) position(n *yaml.Node) string {
	text, ok := r.positions[n.Line]
	if !ok {
		text = position(r.file, n.Line)
		r.keptBytes += int64(len(text))
		if r.repeated[n] {
			r.positions[n.Line] = text
		}
	}
	return text
}

// keep accounts for a finished node. Its rule gets the Body of an earlier one from the same YAML.
func (r *reader) keep(n *node, rateLimit, metadata *yaml.Node) {
	r.keptBytes += nodeBytes
	rule := n.rule
	if rule == nil {
		return
	}
	r.keptBytes += ruleBytes + int64(len(rule.Path)+8*len(rule.levels))
	if r.repeated[rateLimit] && (metadata == nil || r.repeated[metadata]) {
		source := bodySource{rateLimit, metadata, rule.Shadow, rule.Quota, rule.detailedMetric, fmt.Sprintf("%q", rule.keys())}
		if earlier := r.bodies[source]; earlier != nil {
			rule.Body = earlier
			return
		}
		r.bodies[source] = rule.Body
	}
	r.keptBytes += bodyBytes + limitBytes*int64(cap(rule.Limits))
	if len(rule.Metadata) > 0 {
		r.keptBytes += mapBytes
	}
}
