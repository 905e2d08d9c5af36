package policy

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// AllowsLess reports whether a limit is stricter than the one that it replaces, which may be nil.
func AllowsLess(was, is *Limit) bool {
	switch {
	case is.NeverRefuses:
		return false
	case was == nil || was.NeverRefuses:
		return true
	case !was.Rule.Window && !is.Rule.Window && is.Rule.Burst < was.Rule.Burst:
		return true
	}
	return float64(is.Rule.Count)*periodSeconds(was.Rule) < float64(was.Rule.Count)*periodSeconds(is.Rule)
}

var calendarDays = [...]float64{gcra.Day: 1, gcra.Week: 7, gcra.Month: 30, gcra.Year: 360}

// periodSeconds returns the length of a rule's period, by which counts in different periods compare. A year
// has twelve months, so that yearly billing of the same amount is no downgrade either way.
func periodSeconds(r notation.Rule) float64 {
	switch {
	case r.Concurrent:
		return 1
	case r.Calendar != nil:
		return calendarDays[r.Calendar.Period] * 24 * 60 * 60
	}
	return r.Period.Seconds()
}
