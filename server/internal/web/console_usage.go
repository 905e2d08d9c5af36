package web

import (
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/notation"
)

// An object is a map of a reply, as JSON has it.
type object = map[string]any

// describeUsage turns a reply of CL.USAGE into objects, and adds what the page needs. The page sends
// its changes for the id in here, so they are for the customer that it shows.
func describeUsage(id string, reply any, now time.Time) object {
	usage := toObject(reply)
	usage["id"] = quoteKey(id)
	usage["now"] = now.UnixMilli() // the browser's clock may be wrong
	if trimmed := strings.TrimSpace(id); trimmed != id && trimmed != "" {
		usage["trimmed"] = quoteKey(trimmed)
	}
	for _, assignment := range toObjects(usage, "assignments") {
		if assignment["kind"] == "limit" {
			describeRule(assignment, "value")
		}
	}
	for _, policy := range toObjects(usage, "policies") {
		for _, limit := range toObjects(policy, "limits") {
			describeRule(limit, "rule")
		}
	}
	return usage
}

// describeRule adds what follows from the rule in a field.
func describeRule(o object, field string) {
	text, _ := o[field].(string)
	rule, err := notation.Parse(text)
	if err != nil { // a node of a later version may know more rules
		o["text"], o["raises"] = text, []raise{}
		return
	}
	o["text"], o["raises"] = ruleInWords(rule), raisesOf(rule)
	o["resets"] = rule.Window && rule.Kind == gcra.Fixed // all at once, and not bit by bit
	o["keeps_usage"] = rule.Window                       // when it is raised
}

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
