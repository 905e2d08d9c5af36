package plansync

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/calendar"
)

// billingDay allows the decimals that a column of numbers may have, or a time as CL.ASSIGN takes it.
var billingDay = regexp.MustCompile(`^0?([1-9]|[12]\d|3[01])(?:[.,]00?|([Tt][\d:]+))?$`)

// parseCycle returns a billing day as the server spells it. zoneCell is that of the zone's column, if
// any. mayBeLater says that the day is from a date which ends a short month, and so fits later days too.
func parseCycle(cell, zoneCell string) (cycle string, mayBeLater bool, err error) {
	text, _ := unwrap(cell)
	zoneName, _ := unwrap(zoneCell)
	if isNull(zoneCell) {
		zoneName = ""
	}
	when, ownZone, hasZone := strings.Cut(text, "@")
	when, ownZone = strings.TrimSpace(when), strings.TrimSpace(ownZone)
	var zone *time.Location
	if hasZone && zoneName != "" && ownZone != zoneName {
		return "", false, fmt.Errorf("the cycle %s has another time zone than %s in the same row: keep one of them", quote(cell), quote(zoneCell))
	} else if zoneName = cmp.Or(ownZone, zoneName); hasZone || zoneName != "" {
		// Unlike calendar.Zone, this remembers the zones that it has loaded.
		month, err := calendar.Parse([]byte("month@" + zoneName))
		if err != nil && hasZone {
			return "", false, fmt.Errorf("the cycle %s has an unknown time zone: write an IANA name, as in 15@Europe/Berlin", quote(cell))
		} else if err != nil {
			return "", false, fmt.Errorf("the time zone %s is unknown: write an IANA name, such as Europe/Berlin", quote(zoneCell))
		}
		zone, cycle = cmp.Or(month.Zone, time.UTC), "@"+zoneName
	}
	if day := billingDay.FindStringSubmatch(when); day != nil {
		beginning, err := policy.ParseCycle(day[1] + day[2])
		if err != nil {
			return "", false, fmt.Errorf("the cycle %s is invalid: %w", quote(cell), err)
		}
		return beginning + cycle, false, nil
	}
	date, isMoment, err := parseDate(when)
	switch {
	case err != nil:
		return "", false, fmt.Errorf("the cycle %s %w", quote(cell), err)
	case !isMoment:
	case hasZone, zone != nil && secondOfDay(date.In(zone)) == 0:
		date = date.In(zone)
	case zone == nil && secondOfDay(date) == 0: // a date that was stored as a timestamp
	default:
		// Billing systems renew at a fixed time in UTC. In the customer's zone, that time moves with daylight
		// saving time, and may fall on a day that short months treat differently.
		date, cycle = date.UTC(), "@UTC"
	}
	year, month, day := date.Date()
	daysInMonth := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
	beginning := (&gcra.Calendar{FirstDay: day, FirstSecond: secondOfDay(date)}).AppendBeginning(nil)
	return string(beginning) + cycle, day == daysInMonth && day < 31, nil
}

func secondOfDay(t time.Time) int { return (t.Hour()*60+t.Minute())*60 + t.Second() }

// cutDay returns the day 0 for an empty cycle.
func cutDay(cycle string) (day int, timeAndZone string) {
	timeAndZone = strings.TrimLeft(cycle, "0123456789")
	day, _ = strconv.Atoi(strings.TrimSuffix(cycle, timeAndZone))
	return day, timeAndZone
}
