package calendar

import (
	"bytes"
	"errors"
	"maps"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	_ "time/tzdata" // for machines and images without a zone database

	"github.com/cellserver/cellserver/gcra"
)

// The errors of Parse and Zone.
var (
	ErrPeriod = errors.New("not a calendar period: DAY, WEEK, MONTH or YEAR")
	ErrDay    = errors.New("the first day of a month must be from 1 to 31, as in MONTH:15")
	ErrTime   = errors.New("the time of a billing day must be from 00:00 to 23:59:59, as in 15T18:30 or 15T18:30:07")
	ErrZone   = errors.New("unknown time zone, want an IANA name such as Europe/Berlin")

	ErrTimeInRule = errors.New("a rule's month begins at midnight: only a caller's billing day can have a time, as in CL.ASSIGN id CYCLE 15T18:30")
)

var shortestHours = [...]time.Duration{gcra.Day: 12, gcra.Week: 6 * 24, gcra.Month: 27 * 24, gcra.Year: 364 * 24}

// Shortest returns a length that a period never falls below in any zone. Package gcra bounds a
// window's count by the same lengths.
func Shortest(period gcra.CalendarPeriod) time.Duration { return shortestHours[period] * time.Hour }

// maxZones bounds the zones that Parse keeps. The database has some 600, and only a file system
// that ignores case accepts more names.
const maxZones = 1024

// calendars are the periods of one zone: by gcra.CalendarPeriod, and then the months that begin on
// the 2nd to the 31st.
type calendars [gcra.Year + lastDay]gcra.Calendar

const lastDay = 31

func calendarsOf(zone *time.Location) *calendars {
	var all calendars
	for i := int(gcra.Day); i < len(all); i++ {
		all[i] = gcra.Calendar{Period: gcra.CalendarPeriod(i), Zone: zone}
		if i > int(gcra.Year) {
			all[i].Period, all[i].FirstDay = gcra.Month, i-int(gcra.Year)+1
		}
		all[i].Cache = &endCache{calendar: all[i]}
	}
	return &all
}

// indexOf returns the place in calendars of PERIOD or MONTH:DAY.
func indexOf(word []byte) (int, error) {
	name, digits, hasDay := bytes.Cut(word, []byte(":"))
	period := gcra.Day
	for len(name) != len(period.String()) || !bytes.EqualFold(name, []byte(period.String())) {
		if period++; period > gcra.Year {
			return 0, ErrPeriod
		}
	}
	if !hasDay {
		return int(period), nil
	}
	day, err := strconv.ParseUint(string(digits), 10, 8)
	switch {
	case period != gcra.Month:
		return 0, ErrPeriod
	case err != nil && bytes.ContainsAny(digits, "Tt"):
		return 0, ErrTimeInRule
	case err != nil || len(digits) > 2 || day < 1 || day > lastDay:
		return 0, ErrDay
	case day == 1:
		return int(gcra.Month), nil
	}
	return int(gcra.Year) + int(day) - 1, nil
}

var (
	inUTC = calendarsOf(nil)

	mu     sync.Mutex                            // for those who replace loaded
	loaded atomic.Pointer[map[string]*calendars] // by the zone's name; a published map never changes
)

// ParseInRule reads PERIOD or PERIOD@Zone, where MONTH:15 is a month that begins on the 15th. The period
// may be in any case. The caller must not change the Calendar. ParseInRule takes no lock and allocates
// nothing, except at the first use of a zone.
func ParseInRule(word []byte) (*gcra.Calendar, error) {
	name, zoneName, hasZone := bytes.Cut(word, []byte("@"))
	period, err := indexOf(name)
	if err != nil {
		return nil, err
	}
	if !hasZone {
		return &inUTC[period], nil
	}
	if zones := loaded.Load(); zones != nil {
		if all := (*zones)[string(zoneName)]; all != nil {
			return &all[period], nil
		}
	}
	zone, err := Zone(string(zoneName))
	if err != nil {
		return nil, err
	}
	return &remember(zone)[period], nil
}

func remember(zone *time.Location) *calendars {
	mu.Lock()
	defer mu.Unlock()
	all := calendarsOf(zone)
	zones := map[string]*calendars{zone.String(): all}
	if old := loaded.Load(); old != nil && len(*old) < maxZones {
		maps.Copy(zones, *old)
	}
	loaded.Store(&zones)
	return all
}

// zoneName matches the names in the IANA database. It leaves out what else time.LoadLocation finds
// on some machines: other spellings of a path, localtime, and the zones with leap seconds.
var zoneName = regexp.MustCompile(`^[A-Z][\w+-]{0,31}(/[A-Z][\w+-]{0,31}){0,2}$`)

// Zone returns the time zone with an IANA name. Local is refused, since nodes may differ in it.
func Zone(name string) (*time.Location, error) {
	if name == "Local" || !zoneName.MatchString(name) {
		return nil, ErrZone
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, ErrZone
	}
	return zone, nil
}
