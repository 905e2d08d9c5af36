package web

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/notation"
)

// This file does for the console's page what needs the meaning of a rule, so that the page has no
// parser of its own.

// raiseFactors are what support may multiply a limit by.
var raiseFactors = []int64{2, 5, 10}

// A raise is a larger rule.
type raise struct {
	Factor int64  `json:"factor"`
	Rule   string `json:"rule"`
	Text   string `json:"text"`
}

// raisesOf returns the raises that are valid rules. They keep the period, zone and algorithm, since a
// change of those would start a new count.
func raisesOf(rule notation.Rule) []raise {
	raises := []raise{}
	for _, factor := range raiseFactors {
		raised := rule
		raised.Count, raised.Burst = factor*rule.Count, factor*rule.Burst
		if _, err := notation.Parse(raised.String()); err == nil {
			raises = append(raises, raise{factor, raised.String(), ruleInWords(raised)})
		}
	}
	return raises
}

// ruleInWords writes a rule for people who do not know the notation.
func ruleInWords(rule notation.Rule) string {
	count := withCommas(rule.Count)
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
	case rule.Burst != rule.Count:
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
	if len(words) == 3 && !strings.Contains(words[0], "/") {
		if period, err := notation.ParseDuration(words[2]); err == nil && period%time.Second == 0 {
			words[2] = fmt.Sprint(int64(period / time.Second))
		}
		return words, strings.Join(words, " "), nil
	}
	rule, err := notation.Parse(limit)
	if err != nil {
		return nil, "", err
	}
	count, seconds := rule.Count, int64(rule.Period/time.Second)
	if rule.Period%time.Second != 0 { // CL.INSPECT takes whole seconds, so scale the rate
		inSeconds := big.NewRat(rule.Period.Milliseconds(), 1000)
		count, seconds = count*inSeconds.Denom().Int64(), inSeconds.Num().Int64()
	}
	arguments = []string{fmt.Sprint(rule.Burst - 1), fmt.Sprint(count), fmt.Sprint(seconds)}
	if rule.Window {
		arguments[0] = rule.Kind.String()
	}
	if rule.Calendar != nil {
		arguments[2] = rule.Calendar.String()
	}
	return arguments, ruleInWords(rule), nil
}
