package describe

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// RefuseWarning refuses a rule that may not mean what its author thinks. Whoever types one into the
// console would not see the server's warning.
func RefuseWarning(text string) error {
	if warning := notation.Warning(text); warning != "" {
		return errors.New(warning)
	}
	return nil
}

// InspectArguments turns a limit, as a person has typed it, into the arguments of CL.INSPECT after
// the key. It also returns how the limit was understood. The limit is a rule, or those arguments
// themselves, in which the period may have a unit.
func InspectArguments(limit string) (arguments []string, understood string, err error) {
	words := notation.Words(limit)
	if len(words) == 2 && notation.Lower(words[0]) == "permits" {
		return words, strings.Join(words, " "), nil
	}
	rule, err := notation.ParseInPolicy(limit)
	if len(words) == 3 && strings.Trim(words[1], "0123456789") == "" && !strings.Contains(words[0], "/") {
		if period, err := notation.ParseDuration(words[2]); err == nil && period%time.Second == 0 {
			words[2] = fmt.Sprint(int64(period / time.Second))
		} else if err != nil && strings.HasSuffix(words[2], "M") { // the server would only miss an integer
			return nil, "", fmt.Errorf("the period %w", err)
		}
		return words, strings.Join(words, " "), nil
	}
	if err != nil {
		return nil, "", err
	}
	return inspectRule(rule)
}

// InspectRankedRule is InspectArguments for the Rule of a RankedKey. Nobody has typed that, so it means
// what it says, however unusual that is.
func InspectRankedRule(text string) (arguments []string, understood string, err error) {
	rule, err := notation.ParseInPolicy(text)
	if err != nil {
		return nil, "", err
	}
	return inspectRule(rule)
}

func inspectRule(rule notation.Rule) (arguments []string, understood string, err error) {
	if rule.Count == 0 || rule.Unlimited {
		return nil, "", errors.New("only a policy has rules of 0 and unlimited: find the customer instead")
	}
	if rule.Concurrent {
		return []string{"PERMITS", strconv.FormatInt(rule.Count, 10)}, Rule(rule), nil
	}
	stored := keyrule.Rule{
		Window: rule.Window, Kind: rule.Kind, Calendar: rule.Calendar,
		Burst: rule.Burst, Count: rule.Count, PeriodMs: rule.Period.Milliseconds(),
	}
	return keyrule.Words(stored.InSeconds()), Rule(rule), nil
}
