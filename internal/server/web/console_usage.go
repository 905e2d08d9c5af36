package web

import (
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// An object is a map of a reply, as JSON has it.
type object = map[string]any

// describeUsage turns a reply of CL.USAGE into objects, and adds what the page needs. The page sends
// its changes for the id in here, so they are for the customer that it shows.
func describeUsage(id string, reply any, now time.Time) object {
	usage := toObject(reply)
	usage["id"] = describe.Name(id)
	usage["now"] = now.UnixMilli() // the browser's clock may be wrong
	if trimmed := strings.TrimSpace(id); trimmed != id && trimmed != "" {
		usage["trimmed"] = describe.Name(trimmed)
	}
	assignments := toObjects(usage, "assignments")
	usage["version"] = versionOf(assignments)
	for _, assignment := range assignments {
		if assignment["kind"] == "limit" {
			describeRule(assignment, "value", now)
		}
	}
	for _, policy := range toObjects(usage, "policies") {
		for _, limit := range toObjects(policy, "limits") {
			describeRule(limit, "rule", now)
		}
	}
	return usage
}

// describeRule adds what follows from the rule in a field.
func describeRule(o object, field string, now time.Time) {
	text, _ := o[field].(string)
	rule, err := notation.ParseInForce(text)
	if err != nil { // a node of a later version may know more rules
		o["text"] = text
		return
	}
	o["text"], o["doubled"] = describe.Rule(rule), doubled(rule)
	o["resets"] = isFixedWindow(rule)
	o["takes_extra"] = rule.Window
	if rule.Calendar != nil {
		o["period_ends_at"] = rule.Calendar.End(now.UnixNano()) / int64(time.Millisecond)
	}
}

// isFixedWindow reports whether a rule's usage resets all at once, and not bit by bit.
func isFixedWindow(rule notation.Rule) bool { return rule.Window && rule.Kind == gcra.Fixed }

// toObject converts a list that alternates names and values.
func toObject(reply any) object {
	list, _ := reply.([]any)
	o := make(object, len(list)/2)
	for ; len(list) >= 2; list = list[2:] {
		name, _ := list[0].(string)
		o[name] = list[1]
	}
	return o
}

// toObjects converts the elements of the list in a field, in place, and returns them.
func toObjects(o object, field string) []object {
	list, _ := o[field].([]any)
	objects := make([]object, len(list))
	for i, element := range list {
		objects[i] = toObject(element)
	}
	o[field] = objects
	return objects
}

// toStrings converts a list of strings.
func toStrings(reply any) []string {
	list, _ := reply.([]any)
	texts := make([]string, len(list))
	for i, element := range list {
		texts[i], _ = element.(string)
	}
	return texts
}

// textOf returns the string in a field, or "" if it is nil or missing.
func textOf(o object, field string) string {
	text, _ := o[field].(string)
	return text
}

// intOf returns the integer in a field, or 0 if it is nil or missing.
func intOf(o object, field string) int64 {
	n, _ := o[field].(int64)
	return n
}
