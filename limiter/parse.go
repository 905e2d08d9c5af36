package limiter

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/cellserver/cellserver/internal/rule/notation"
)

// ParseRule reads a rule in the notation of the server's policy file, and returns a Limit that lacks
// only its Name and Key. An error wraps [ErrInvalidLimit].
//
//	100/1m burst 20              GCRA; without burst, the Burst is the Count
//	5000/1h window               also sliding and log
//	10000/month@Europe/Berlin    day, week, month or year, by default in UTC
//	10000/month:15               a month that begins on the 15th
//	200 per day, 60/min, 10k/mo  other spellings of such rules
//	0/month, unlimited/month     a Limit that is MayBeZero, or Unlimited
//
// A bucket that rounding makes over 1% faster gets one warning in [slog.Default]. That takes more
// than ten million tokens a second.
func ParseRule(text string) (Limit, error) {
	lim, err := parseRule(text)
	if warning := notation.Warning(text); err == nil && warning != "" && isNewWarning(warning) {
		slog.Warn("limiter: "+warning, "rule", text)
	}
	return lim, err
}

// parseRule gives no warning, so it suits the server's replies, in which an unlimited bucket has a huge rate.
func parseRule(text string) (Limit, error) {
	rule, err := notation.Parse(text)
	if err != nil {
		return Limit{}, fmt.Errorf("%w %.80q: %v", ErrInvalidLimit, text, err)
	}
	return limitOf(rule), nil
}

// maxWarnings bounds the memory and the log of a program that parses ever new rules.
const maxWarnings = 100

var warned = struct {
	sync.Mutex
	of map[string]bool
}{of: map[string]bool{}}

func isNewWarning(warning string) bool {
	warned.Lock()
	defer warned.Unlock()
	if warned.of[warning] || len(warned.of) == maxWarnings {
		return false
	}
	warned.of[warning] = true
	return true
}

func limitOf(rule notation.Rule) Limit {
	lim := Limit{Period: rule.Period, MayBeZero: rule.Count == 0, Unlimited: rule.Unlimited}
	if !rule.Unlimited {
		lim.Count = rule.Count
	}
	if rule.Burst != rule.Count { // else it follows a Count that the caller changes
		lim.Burst = rule.Burst
	}
	if rule.Window {
		lim.Algorithm = Window + Algorithm(slices.Index(windowKinds[Window:], rule.Kind))
	}
	if c := rule.Calendar; c != nil {
		lim.Calendar, lim.FirstDay, lim.Zone = CalendarPeriod(c.Period), c.FirstDay, c.Zone
	}
	return lim
}
