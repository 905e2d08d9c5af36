package limiter

import (
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/internal/notation"
)

// ParseRule reads a rule in the notation of the server's policy file, and returns a Limit that lacks
// only its Name and Key. An error wraps [ErrInvalidLimit].
//
//	100/1m burst 20              GCRA; without burst, the Burst is the Count
//	5000/1h window               also sliding and log
//	10000/month@Europe/Berlin    day, week, month or year, by default in UTC
//	10000/month:15               a month that begins on the 15th
func ParseRule(text string) (Limit, error) {
	rule, err := notation.Parse(text)
	if err != nil {
		return Limit{}, fmt.Errorf("%w %.80q: %v", ErrInvalidLimit, text, err)
	}
	lim := Limit{Count: rule.Count, Period: rule.Period}
	if rule.Burst != rule.Count { // else it follows a Count that the caller changes
		lim.Burst = rule.Burst
	}
	if rule.Window {
		lim.Algorithm = Window + Algorithm(slices.Index(windowKinds[Window:], rule.Kind))
	}
	if c := rule.Calendar; c != nil {
		lim.Calendar, lim.FirstDay, lim.Zone = CalendarPeriod(c.Period), c.FirstDay, c.Zone
	}
	return lim, nil
}
