package rules

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/limiter"
)

// loadZone returns the time zone with an IANA name, or nil for UTC. It goes through calendar.Parse,
// which keeps each zone, since loading one takes longer than reading a rule.
func loadZone(name string) (*time.Location, error) {
	c, err := calendar.Parse([]byte("day@" + name))
	if err != nil || name == "UTC" {
		return nil, err
	}
	return c.Zone, nil
}

// UntilWindowEnds returns how long the fixed window that contains now still lasts.
func (lim *Limit) UntilWindowEnds(now time.Time) time.Duration {
	nanos := now.UnixNano()
	if lim.Calendar == 0 {
		return lim.Period - time.Duration(nanos)%lim.Period
	}
	c := gcra.Calendar{Period: gcra.CalendarPeriod(lim.Calendar), FirstDay: lim.FirstDay, Zone: lim.Zone}
	return time.Duration(c.End(nanos) - nanos)
}

// UseCalendarMonths does what USE_CALENDAR_MONTH_RATE_LIMIT does in envoyproxy/ratelimit: fixed
// windows with the unit month, of rules and of overrides, count by the months of UTC. A rule's own
// algorithm, period or calendar stays.
//
// It changes the rules of the Set's files, so call it before the Set is in use. After an error the
// Set must not be used.
func (s *Set) UseCalendarMonths() error {
	s.calendarMonths = true
	var faults []error
	for rule := range s.Rules() {
		if !rule.monthly {
			continue
		}
		first := &rule.Limits[0]
		first.setCalendar(limiter.Month)
		if slices.ContainsFunc(rule.Limits[1:], first.sharesKeys) && len(faults) < maxFaults {
			faults = append(faults, fmt.Errorf("%s: with USE_CALENDAR_MONTH_RATE_LIMIT, the rule has two limits for the calendar month; remove one", rule.Position))
		}
	}
	return errors.Join(faults...)
}

// setCalendar replaces the period of a window with a calendar period in UTC.
func (lim *Limit) setCalendar(period limiter.CalendarPeriod) {
	lim.Period, lim.Calendar = 0, period
	lim.setSuffix()
}
