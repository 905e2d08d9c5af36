package gcra

import (
	"math"
	"strconv"
	"time"
)

// A CalendarPeriod is a period whose length the calendar decides.
type CalendarPeriod uint8

// The calendar periods. Each begins at midnight.
const (
	Day  CalendarPeriod = iota + 1
	Week                // from Monday
	Month
	Year
)

var calendarPeriodNames = [...]string{Day: "DAY", Week: "WEEK", Month: "MONTH", Year: "YEAR"}

// shortestHours bounds the length of each period from below, in any time zone.
var shortestHours = [...]uint64{Day: 12, Week: 6 * 24, Month: 27 * 24, Year: 364 * 24}

// String returns the period's name in commands, or "" if it is none of the four.
func (p CalendarPeriod) String() string {
	if p > Year {
		return ""
	}
	return calendarPeriodNames[p]
}

// A Calendar divides time into the days, weeks, months or years of a time zone.
type Calendar struct {
	Period CalendarPeriod
	Zone   *time.Location // nil means UTC

	// FirstDay, from 1 to 31, is the day on which a Month begins, such as a billing day. A month that is
	// too short for it begins on its last day. 0 means 1.
	FirstDay int

	// Cache, if set, answers in End's place. It must return what End does without it.
	Cache interface{ End(now int64) int64 }
}

// String returns the calendar as commands have it: MONTH, MONTH:15 or MONTH@Europe/Berlin.
func (c *Calendar) String() string {
	name := c.Period.String()
	if c.Period == Month && c.FirstDay > 1 {
		name += ":" + strconv.Itoa(c.FirstDay)
	}
	if c.Zone == nil || c.Zone == time.UTC {
		return name
	}
	return name + "@" + c.Zone.String()
}

// End returns the end of the period that contains now: the first instant at which the zone's clocks
// show the next period's first day, also where they skip or repeat midnight. Both times are Unix
// nanoseconds, and an end past the year 2262 is math.MaxInt64.
func (c *Calendar) End(now int64) int64 {
	if c.Cache != nil {
		return c.Cache.End(now)
	}
	t := time.Unix(0, now).UTC()
	if c.Zone != nil {
		t = t.In(c.Zone)
	}
	end := firstShowing(t, c.nextMidnight(t))
	if end > math.MaxInt64/nanosPerSecond {
		return math.MaxInt64
	}
	return end * nanosPerSecond
}

// nextMidnight returns what clocks show when the period after t's begins, in seconds since they
// showed 1970.
func (c *Calendar) nextMidnight(t time.Time) int64 {
	year, month, day := t.Date()
	switch c.Period {
	case Week:
		day += 7 - (int(t.Weekday())+6)%7
	case Month:
		if day >= c.firstDayIn(year, month) {
			month++
		}
		day = c.firstDayIn(year, month)
	case Year:
		year, month, day = year+1, time.January, 1
	default:
		day++
	}
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Unix()
}

// firstDayIn returns the day of that month on which a Month begins.
func (c *Calendar) firstDayIn(year int, month time.Month) int {
	if c.FirstDay <= 1 {
		return 1
	}
	return min(c.FirstDay, time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day())
}

// firstShowing returns the first Unix second from t on at which the clocks of t's zone show that
// reading or a later one. time.Date makes no such promise around a change of the offset.
func firstShowing(t time.Time, reading int64) int64 {
	for {
		_, offset := t.Zone()
		at := max(reading-int64(offset), t.Unix())
		_, change := t.ZoneBounds()
		if !change.IsZero() && !change.After(t) { // as on the last day of a leap year
			change = t.Add(time.Hour)
		}
		if change.IsZero() || at < change.Unix() {
			return at
		}
		t = change
	}
}

// shortest returns a length that no period falls below, or 0 if Period is invalid.
func (c *Calendar) shortest() span {
	if c.Period > Year {
		return span{}
	}
	return span{nanos: shortestHours[c.Period] * uint64(time.Hour)}
}
