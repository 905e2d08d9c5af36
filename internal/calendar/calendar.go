package calendar

import (
	"bytes"
	"errors"
	"maps"
	"regexp"
	"sync"
	"sync/atomic"
	"time"
	_ "time/tzdata" // for machines and images without a zone database

	"github.com/cellserver/cellserver/gcra"
)

// The errors of Parse and Zone.
var (
	ErrPeriod = errors.New("not a calendar period: DAY, WEEK, MONTH or YEAR")
	ErrZone   = errors.New("unknown time zone, want an IANA name such as Europe/Berlin")
)

// maxZones bounds the zones that Parse keeps. The database has some 600, and only a file system
// that ignores case accepts more names.
const maxZones = 1024

// calendars are the periods of one zone, by gcra.CalendarPeriod.
type calendars [gcra.Year + 1]gcra.Calendar

func calendarsOf(zone *time.Location) *calendars {
	var all calendars
	for period := gcra.Day; period <= gcra.Year; period++ {
		all[period] = gcra.Calendar{Period: period, Zone: zone}
		all[period].Cache = &endCache{calendar: all[period]}
	}
	return &all
}

var (
	inUTC = calendarsOf(nil)

	mu     sync.Mutex                            // for those who replace loaded
	loaded atomic.Pointer[map[string]*calendars] // by the zone's name; a published map never changes
)

// Parse reads PERIOD or PERIOD@Zone. The period may be in any case. The caller must not change the
// Calendar. Parse takes no lock and allocates nothing, except at the first use of a zone.
func Parse(word []byte) (*gcra.Calendar, error) {
	name, zoneName, hasZone := bytes.Cut(word, []byte("@"))
	period := gcra.Day
	for len(name) != len(period.String()) || !bytes.EqualFold(name, []byte(period.String())) {
		if period++; period > gcra.Year {
			return nil, ErrPeriod
		}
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
