package web

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/keyrule"
	"github.com/cellserver/cellserver/internal/notation"
)

// This file does for the console's page what needs the meaning of a rule, so that the page has no
// parser of its own.

// refuseWarning refuses a rule that may not mean what its author thinks. Whoever types one into the
// console would not see the server's warning.
func refuseWarning(text string) error {
	if warning := notation.Warning(text); warning != "" {
		return errors.New(warning)
	}
	return nil
}

// refuseDoubtfulOverride is refuseWarning for the rule in a command, if that is CL.ASSIGN id LIMIT.
func refuseDoubtfulOverride(words []string) error {
	if words[0] == "CL.ASSIGN" && len(words) > 5 && notation.Lower(words[2]) == "limit" {
		return refuseWarning(words[5])
	}
	return nil
}

// parseRule reads a rule that a person has typed.
func parseRule(text string) (notation.Rule, error) {
	rule, err := notation.ParseInPolicy(text)
	return rule, cmp.Or(err, refuseWarning(text))
}

// doubled returns a rule with twice the count and burst as text, or the rule itself if that is too much.
func doubled(rule notation.Rule) string {
	twice := rule
	twice.Count, twice.Burst = 2*rule.Count, 2*rule.Burst
	if _, err := notation.ParseInPolicy(twice.Stored()); err != nil {
		return rule.Stored()
	}
	return twice.Stored()
}

// ruleInWords writes a rule for people who do not know the notation.
func ruleInWords(rule notation.Rule) string {
	count := withCommas(rule.Count)
	if rule.Unlimited {
		count = "unlimited"
	}
	if rule.Concurrent {
		return count + " in flight"
	}
	if c := rule.Calendar; c != nil {
		text := count + " per " + notation.Lower(c.Period.String())
		if c.FirstDay > 1 {
			text += fmt.Sprintf(" from day %d", c.FirstDay)
		}
		if c.Zone != nil && c.Zone != time.UTC {
			text += " (" + c.Zone.String() + ")"
		}
		return text
	}
	switch period := periodInWords(rule.Period); {
	case rule.Window && rule.Kind != gcra.Fixed:
		return count + " in any " + period
	case rule.Burst != rule.Count && !rule.Unlimited:
		return count + " per " + period + " (" + withCommas(rule.Burst) + " at once)"
	default:
		return count + " per " + period
	}
}

var unitNames = map[string]string{"ms": "millisecond", "s": "second", "m": "minute", "h": "hour", "d": "day"}

func periodInWords(period time.Duration) string {
	text := notation.FormatDuration(period)
	unit := strings.TrimLeft(text, "0123456789")
	if n := strings.TrimSuffix(text, unit); n != "1" {
		return n + " " + unitNames[unit] + "s"
	}
	return unitNames[unit]
}

func withCommas(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

// inspectArguments turns a limit, as a person has typed it, into the arguments of CL.INSPECT after
// the key. It also returns how the limit was understood. The limit is a rule, or those arguments
// themselves, in which the period may have a unit.
func inspectArguments(limit string) (arguments []string, understood string, err error) {
	words := notation.Words(limit)
	if len(words) == 2 && notation.Lower(words[0]) == "permits" {
		return words, strings.Join(words, " "), nil
	}
	rule, err := notation.ParseInPolicy(limit)
	if err == nil && rule.RoundingWarning() == "" { // a key that has such a rate must still be readable
		err = refuseWarning(limit)
	}
	if len(words) == 3 && strings.Trim(words[1], "0123456789") == "" && !strings.Contains(limit, "/") {
		if period, err := notation.ParseDuration(words[2]); err == nil && period%time.Second == 0 {
			words[2] = fmt.Sprint(int64(period / time.Second))
		}
		return words, strings.Join(words, " "), refuseWarning(notation.Words(limit)[2])
	}
	if err != nil {
		return nil, "", err
	}
	if rule.Count == 0 || rule.Unlimited {
		return nil, "", errors.New("only a policy has rules of 0 and unlimited: find the customer instead")
	}
	if rule.Concurrent {
		return []string{"PERMITS", strconv.FormatInt(rule.Count, 10)}, ruleInWords(rule), nil
	}
	stored := keyrule.Rule{
		Window: rule.Window, Kind: rule.Kind, Calendar: rule.Calendar,
		Burst: rule.Burst, Count: rule.Count, PeriodMs: rule.Period.Milliseconds(),
	}
	return keyrule.Words(stored.InSeconds()), ruleInWords(rule), nil
}
