package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/limiter"
)

// extensionKeys are those of metadata.cellserver.
var extensionKeys = []string{
	"algorithm", "burst", "period", "calendar", "zone", "limits", "on_failure", "lease", "count_by", "headroom", "overdraw",
	"policy", "plan_from", "rule", "hash",
}

// addWarning leaves out a warning that an alias repeats, and any beyond maxFaults.
func addWarning(warnings []string, position, format string, args ...any) []string {
	if len(warnings) >= maxFaults {
		return warnings
	}
	if text := position + ": " + fmt.Sprintf(format, args...); !slices.Contains(warnings, text) {
		return append(warnings, text)
	}
	return warnings
}

// warnOfMisplacedKeys looks among the fields of metadata for those meant for metadata.cellserver.
func (r *reader) warnOfMisplacedKeys(fields []field, hasLimit bool) {
	for _, f := range fields {
		name := f.key.Value
		switch program, _, _ := strings.Cut(strings.ToLower(name), "."); {
		case name == "cellserver":
		case program == "cellserver" || program == "cellgate":
			r.warn(f.key, "metadata.%s does not change the rule; metadata.cellserver would", name)
		case f.value.Anchor != "" && len(f.value.Content) > 0: // it stands here to be used elsewhere
		case name == "zone" && !slices.ContainsFunc(fields, func(f field) bool { return f.key.Value == "calendar" }):
			// Alone it would not work in metadata.cellserver either, and it is a usual name for a label.
		case name == "policy" && hasLimit:
			// Beside numbers it is a usual name for a label too.
		case name == "hash" && len(f.value.Value) > len("false"): // a checksum
		case name == "rule" && !inNotation(f.value.Value): // a label again
		case slices.Contains(extensionKeys, name):
			r.warn(f.key, "metadata.%s does not change the rule; metadata.cellserver.%[1]s would", name)
		}
	}
}

func inNotation(text string) bool {
	_, err := notation.Parse(text)
	return err == nil
}

// warnings returns those that only the rules of a domain together show.
func (d *Domain) warnings() []string {
	if len(d.top.nodes) == 0 {
		return []string{fmt.Sprintf("%s: the domain %q has no rules, so the file may be cut off", d.position, d.Name)}
	}
	warnings := d.top.warnOfSiblings(nil)
	names := map[string]bool{}
	for rule := range d.top.all {
		if rule.Name != "" {
			names[rule.Name] = true
		}
	}
	for rule := range d.top.all {
		for _, name := range rule.Replaces {
			if !names[name] {
				warnings = addWarning(warnings, rule.Position, "replaces names %.60q, but no rule of the domain has this name", name)
			}
		}
	}
	return warnings
}

func (l *level) all(yield func(*Rule) bool) { l.walk(yield) }

// warnOfSiblings looks for a rule for some values that seems meant to change only the count of the
// rule for their key.
func (l *level) warnOfSiblings(warnings []string) []string {
	for _, n := range l.nodes {
		if general := l.written(Entry{Key: n.key}); n.rule != nil && general != nil && general.rule != nil {
			if lost := n.rule.losesFrom(general.rule.Body); lost != "" {
				otherwise := "metadata: {cellserver: {}}"
				if n.rule.extended {
					otherwise = "period: " + notation.FormatDuration(n.rule.unit)
				}
				warnings = addWarning(warnings, n.position, "the rule does not inherit %s from the rule for its key at %s; "+
					"repeat it, or write %s if that is meant", lost, general.position, otherwise)
			}
		}
		warnings = n.children.warnOfSiblings(warnings)
	}
	return warnings
}

// losesFrom names a setting of general that b lacks, although b says nothing against it. Only those
// count whose loss lets more requests pass than b seems to allow.
func (b *Body) losesFrom(general *Body) string {
	switch {
	case b.bare || b.Named != nil || b.Shadow || len(b.Limits) == 0 || b.Limits[0].Count == 0:
		return ""
	case general.Named != nil && !b.extended:
		return "policy" // so a block by support would not apply
	case general.Named != nil || len(general.Limits) == 0:
		return ""
	}
	switch first := &general.Limits[0]; {
	case first.Calendar != 0 && b.byUnit && (b.unit == general.unit || b.unit == UnitLength(first.Calendar.String())):
		return "calendar"
	case b.extended:
	case b.byUnit && first.Period > general.unit && b.unit == general.unit:
		return "period"
	case general.ownFailureMode && first.OnFailure == limiter.FailClosed:
		return "on_failure"
	case len(general.Limits) > 1:
		return "limits"
	case general.countBy != nil:
		return "count_by"
	}
	return ""
}
