package policy

import "github.com/cellserver/cellserver/gcra"

// AllowsLess reports whether a limit is stricter than the one that it replaces, which may be nil.
func AllowsLess(was, is *Limit) bool {
	switch {
	case is.NeverRefuses:
		return false
	case was == nil || was.NeverRefuses:
		return true
	case !was.Rule.Window && !is.Rule.Window && is.Rule.Burst < was.Rule.Burst:
		return true
	case is.Concurrent && was.Concurrent:
		return is.Rule.Count < was.Rule.Count
	}
	return float64(is.Rule.Count)*periodSeconds(&was.Arguments) < float64(was.Rule.Count)*periodSeconds(&is.Arguments)
}

var calendarDays = [...]float64{gcra.Day: 1, gcra.Week: 7, gcra.Month: 30, gcra.Year: 360}

// periodSeconds returns the length of a rule's period, by which counts in different periods compare. A year
// has twelve months, so that yearly billing of the same amount is no downgrade either way.
func periodSeconds(l *gcra.Limit) float64 {
	if l.Calendar != nil {
		return calendarDays[l.Calendar.Period] * 24 * 60 * 60
	}
	return float64(l.Period) / 1000 // a policy's limits are in milliseconds
}
