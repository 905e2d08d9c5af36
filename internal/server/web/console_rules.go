package web

import (
	"cmp"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// This file does for the console's page what needs the meaning of a rule, so that the page has no
// parser of its own.

// refuseDoubtfulOverride is describe.RefuseWarning for the rule in a command, if that is CL.ASSIGN id LIMIT.
func refuseDoubtfulOverride(words []string) error {
	if words[0] == "CL.ASSIGN" && len(words) > 5 && notation.Lower(words[2]) == "limit" {
		return describe.RefuseWarning(words[5])
	}
	return nil
}

// parseRule reads a rule that a person has typed.
func parseRule(text string) (notation.Rule, error) {
	rule, err := notation.ParseInPolicy(text)
	return rule, cmp.Or(err, describe.RefuseWarning(text))
}

// doubled returns a rule with twice the count and burst as text, or the rule itself if that is too much.
func doubled(rule notation.Rule) string {
	rule = rule.AtMidnight() // an override cannot have the time of a billing day
	twice := rule
	twice.Count, twice.Burst = 2*rule.Count, 2*rule.Burst
	if _, err := notation.ParseInPolicy(twice.Stored()); err != nil {
		return rule.Stored()
	}
	return twice.Stored()
}
