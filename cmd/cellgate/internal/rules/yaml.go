package rules

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// maxFaults is how many faults of a file are reported.
const maxFaults = 20

// A reader takes values from the nodes of one file. It goes on after a fault, so that the user
// sees them all at once.
type reader struct {
	file     string
	faults   []error
	warnings []string
	hashings hashings
	repeats
	keptBytes int64 // an estimate of the memory that the rules take
}

// position returns "file:line", or just the name for rules that are not from text.
func position(file string, line int) string {
	if line == 0 {
		return file
	}
	return file + ":" + strconv.Itoa(line)
}

func (r *reader) fail(n *yaml.Node, format string, args ...any) {
	if len(r.faults) < maxFaults {
		r.faults = append(r.faults, errors.New(position(r.file, n.Line)+": "+fmt.Sprintf(format, args...)))
	}
}

func (r *reader) warn(n *yaml.Node, format string, args ...any) {
	r.warnings = addWarning(r.warnings, position(r.file, n.Line), format, args...)
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// A field is a key of a mapping with its value.
type field struct {
	key, value *yaml.Node
}

// fields returns the fields of a mapping, with those that "<<" merges in. Of a key that is written
// twice the last counts, as it does for envoyproxy/ratelimit.
func (r *reader) fields(n *yaml.Node, what string) []field {
	if n = resolve(n); n.Kind != yaml.MappingNode {
		r.fail(n, "%s must be a mapping of keys to values", what)
		return nil
	}
	var own, merged []field
	index := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		f := field{resolve(pair[0]), resolve(pair[1])}
		at, again := index[f.key.Value]
		switch {
		case f.key.Kind != yaml.ScalarNode:
			r.fail(f.key, "a key must be text")
		case f.key.ShortTag() == "!!merge":
			checked := len(merged)
			for _, source := range oneOrMany(f.value) {
				merged = append(merged, r.fields(source, "what << merges")...)
			}
			for _, m := range merged[checked:] {
				if _, earlier := index[m.key.Value]; earlier {
					r.warn(f.key, "%q beats this <<, but not in envoyproxy/ratelimit; put << first", m.key.Value)
				}
			}
		case again:
			r.warn(f.key, "%q is there twice, so line %d has no effect", f.key.Value, own[at].key.Line)
			own[at] = f
		default:
			index[f.key.Value] = len(own)
			own = append(own, f)
		}
	}
	for _, f := range merged {
		if _, ok := index[f.key.Value]; !ok {
			index[f.key.Value] = len(own)
			own = append(own, f)
		}
	}
	return own
}

func oneOrMany(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

// A schema has the keys of a mapping, each with the variable that takes its value: a *string,
// *bool, *int64, *float64 or **yaml.Node.
type schema map[string]any

// read stores the values of a mapping. A key without a value counts as absent. Keys that are not in
// the schema are faults, except for those in tolerated, which get a warning.
func (r *reader) read(n *yaml.Node, what string, keys schema, tolerated ...string) {
	for _, f := range r.fields(n, what) {
		name := f.key.Value
		target, known := keys[name]
		switch {
		case !known && slices.Contains(tolerated, name):
			r.warn(f.key, "%s has no effect in %s", name, what)
		case !known:
			r.fail(f.key, "unknown key %.60q in %s, which has %s", name, what, strings.Join(slices.Sorted(maps.Keys(keys)), ", "))
		case !isNull(f.value):
			r.store(f.value, name, target)
		}
	}
}

func (r *reader) store(n *yaml.Node, name string, target any) {
	switch target := target.(type) {
	case **yaml.Node:
		*target = n
	case *string:
		*target = r.text(n, name)
	case *bool:
		var ok bool
		if *target, ok = booleans[strings.ToLower(n.Value)]; !ok {
			r.fail(n, "%s must be true or false, not %.60q", name, n.Value)
		}
	case *int64:
		number, err := strconv.ParseInt(strings.ReplaceAll(n.Value, "_", ""), 0, 64)
		if *target = max(number, 0); err != nil || number < 0 {
			r.fail(n, "%s must be a whole number from 0, not %.60q", name, n.Value)
		} else if digits := strings.TrimLeft(n.Value, "0"); digits != n.Value && number > 7 && digits[0] <= '9' {
			r.warn(n, "%s is %d, since a leading 0 makes a number octal", name, number)
		}
	case *float64:
		var err error
		if *target, err = strconv.ParseFloat(n.Value, 64); err != nil {
			r.fail(n, "%s must be a number such as 0.25, not %.60q", name, n.Value)
		}
	}
}

// booleans are those of YAML 1.1, which envoyproxy/ratelimit reads.
var booleans = map[string]bool{
	"true": true, "yes": true, "y": true, "on": true, "false": false, "no": false, "n": false, "off": false,
}

// text returns a scalar as it was written, so that 404 and true are text too.
func (r *reader) text(n *yaml.Node, name string) string {
	if n = resolve(n); n.Kind != yaml.ScalarNode {
		r.fail(n, "%s must be a single value", name)
	} else if invisible := textfile.Invisible(n.Value); invisible != "" && n.Style == 0 && n.Line > 0 {
		r.warn(n, "%s has %s", name, invisible)
	}
	return n.Value
}

// list returns the elements of a sequence, or none for a key that is absent.
func (r *reader) list(n *yaml.Node, name string) []*yaml.Node {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		r.fail(n, "%s must be a list, each element beginning with a dash", name)
		return nil
	}
	return n.Content
}

// value returns any YAML as nil, bool, float64, string, []any or map[string]any.
func (r *reader) value(n *yaml.Node) any {
	n = resolve(n)
	value, ok := r.values[n]
	if !ok {
		value = r.newValue(n)
		r.keptBytes += valueBytes + int64(len(n.Value))
		if n.Kind == yaml.MappingNode {
			r.keptBytes += mapBytes
		}
		if r.repeated[n] {
			r.values[n] = value
		}
	}
	return value
}

func (r *reader) newValue(n *yaml.Node) any {
	switch n.Kind {
	case yaml.MappingNode:
		m := map[string]any{}
		for _, f := range r.fields(n, "metadata") {
			m[f.key.Value] = r.value(f.value)
		}
		return m
	case yaml.SequenceNode:
		elements := make([]any, len(n.Content))
		for i, element := range n.Content {
			elements[i] = r.value(element)
		}
		return elements
	}
	truth, isBoolean := booleans[strings.ToLower(n.Value)]
	var number float64
	switch tag := n.ShortTag(); {
	case tag == "!!null":
		return nil
	case isBoolean && (tag == "!!bool" || n.Style == 0):
		return truth
	case (tag == "!!int" || tag == "!!float") && n.Decode(&number) == nil && math.Abs(number) <= math.MaxFloat64:
		return number
	}
	return n.Value
}
