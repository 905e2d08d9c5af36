package limiter

import (
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
)

// A CalendarPeriod is a period that begins at midnight in a time zone, and whose length the
// calendar decides. The zero value is none.
type CalendarPeriod uint8

// The calendar periods. A Week begins on Monday.
const (
	Day   = CalendarPeriod(gcra.Day)
	Week  = CalendarPeriod(gcra.Week)
	Month = CalendarPeriod(gcra.Month)
	Year  = CalendarPeriod(gcra.Year)
)

// calendarNames are part of stored keys.
var calendarNames = [...]string{Day: "day", Week: "week", Month: "month", Year: "year"}

// String returns "day", "week", "month" or "year", and "" for the zero value.
func (p CalendarPeriod) String() string {
	if p > Year {
		return "CalendarPeriod(" + strconv.Itoa(int(p)) + ")"
	}
	return calendarNames[p]
}

// shortestPeriod returns Period, or the least that a calendar period can last.
func (lim *Limit) shortestPeriod() time.Duration {
	if lim.Calendar != 0 {
		return calendar.Shortest(gcra.CalendarPeriod(lim.Calendar))
	}
	return lim.Period
}

// calendar returns the limit's calendar as a server reads it from a command, or nil if the limit
// has none or a server does not know the zone's name.
func (lim *Limit) calendar() *gcra.Calendar {
	if lim.Calendar == 0 {
		return nil
	}
	var word [64]byte
	c, _ := calendar.ParseInRule(keyrule.AppendCalendar(word[:0], lim.Calendar.String(), lim.FirstDay, lim.Zone))
	return c
}

// zoneProbes are a day in winter and one in summer.
var zoneProbes = [...]time.Time{
	time.Date(2020, time.January, 15, 0, 0, 0, 0, time.UTC),
	time.Date(2020, time.July, 15, 0, 0, 0, 0, time.UTC),
}

// hasIANAZone reports whether the name of Zone means the same zone to a server. The name alone does
// not tell: time.Local can have that of $TZ, and a time.FixedZone any.
func (lim *Limit) hasIANAZone() bool {
	if lim.Zone == nil || lim.Zone == time.UTC {
		return true
	}
	c := lim.calendar()
	if c == nil || lim.Zone == time.Local {
		return false
	}
	for _, t := range zoneProbes {
		name, offset := t.In(lim.Zone).Zone()
		if c.Zone != nil {
			t = t.In(c.Zone)
		}
		if wantName, wantOffset := t.Zone(); name != wantName || offset != wantOffset {
			return false
		}
	}
	return true
}

// calendarFault returns what is wrong with Calendar, FirstDay and Zone, or "".
func (lim *Limit) calendarFault() string {
	switch {
	case lim.FirstDay != 0 && lim.Calendar != Month:
		return "a FirstDay needs the Calendar Month"
	case lim.FirstDay < 0 || lim.FirstDay > 31:
		return "FirstDay must be from 1 to 31"
	case lim.Calendar == 0 && lim.Zone != nil:
		return "a Zone needs a Calendar"
	case lim.Calendar == 0:
		return ""
	case lim.Calendar > Year:
		return "unknown Calendar"
	case lim.Algorithm != Window:
		return "only a Window can have a Calendar"
	case lim.Period != 0:
		return "a limit with a Calendar has no Period"
	case !lim.hasIANAZone():
		return "Zone must be loaded by an IANA name such as Europe/Berlin, and cannot be Local or a FixedZone"
	}
	return ""
}
