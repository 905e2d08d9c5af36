package gcra

import (
	"math"
	"strconv"
	"time"
)

// A CalendarPeriod is a period whose length the calendar decides.
type CalendarPeriod uint8

// The calendar periods. Each begins at midnight, except for a Month with a FirstSecond.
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
	// FirstSecond, below 86,400, is the time of that day at which a Month begins, as the zone's clocks show it.
	FirstSecond int

	// FixedEnd, unless 0, is the end of the period of every instant before it, in Unix ns. It keeps a count
	// in its month while the month's beginning moves.
	FixedEnd int64

	// Cache, if set, answers in End's place. It must return what End does without it.
	Cache interface{ End(now int64) int64 }
}

// String returns the calendar as commands have it: MONTH, MONTH:15, MONTH:15T18:30 or MONTH@Europe/Berlin.
func (c *Calendar) String() string {
	name := c.Period.String()
	if c.Period == Month && (c.FirstDay > 1 || c.FirstSecond > 0) {
		name += ":" + string(c.AppendBeginning(nil))
	}
	if c.Zone == nil || c.Zone == time.UTC {
		return name
	}
	return name + "@" + c.Zone.String()
}

// AppendBeginning appends when a Month begins: 15, 15T18:30 or 15T18:30:07.
func (c *Calendar) AppendBeginning(b []byte) []byte {
	b = strconv.AppendInt(b, int64(max(c.FirstDay, 1)), 10)
	if c.FirstSecond == 0 {
		return b
	}
	twoDigits := func(before byte, n int) { b = append(b, before, byte('0'+n/10), byte('0'+n%10)) }
	twoDigits('T', c.FirstSecond/3600)
	twoDigits(':', c.FirstSecond/60%60)
	if seconds := c.FirstSecond % 60; seconds > 0 {
		twoDigits(':', seconds)
	}
	return b
}

// End returns the end of the period that contains now: the first instant at which the zone's clocks
// reach the next period's beginning, also where they skip or repeat it. Both times are Unix
// nanoseconds, and an end past the year 2262 is math.MaxInt64.
func (c *Calendar) End(now int64) int64 {
	if now < c.FixedEnd && c.FixedEnd != 0 {
		return c.FixedEnd
	}
	if c.Cache != nil {
		return c.Cache.End(now)
	}
	t := time.Unix(0, now).UTC()
	if c.Zone != nil {
		t = t.In(c.Zone)
	}
	var end int64
	if c.Period == Month && c.FirstSecond > 0 {
		end = c.nextBeginning(t)
	} else {
		end = firstShowing(t, c.nextMidnight(t))
	}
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

// nextBeginning returns the first Unix second after t at which a Month with a FirstSecond begins. The
// clocks alone do not tell that: in a repeated hour, they show a time before a beginning that has passed.
func (c *Calendar) nextBeginning(t time.Time) int64 {
	const daySeconds = 24 * 60 * 60 // more than any zone's offset
	year, month, _ := t.Date()
	for ; ; month++ {
		reading := time.Date(year, month, c.firstDayIn(year, month), 0, 0, c.FirstSecond, 0, time.UTC).Unix()
		if reading+daySeconds < t.Unix() {
			continue // it has passed in every zone
		}
		if at := firstShowing(time.Unix(reading-daySeconds, 0).In(t.Location()), reading); at > t.Unix() {
			return at
		}
	}
}

// firstDayIn returns the day of that month on which a Month begins.
func (c *Calendar) firstDayIn(year int, month time.Month) int {
	if c.FirstDay <= 28 { // every month has that day
		return max(c.FirstDay, 1)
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
