package plansync

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/calendar"
)

var (
	// billingDay allows the decimals that a column of numbers may have.
	billingDay = regexp.MustCompile(`^0?([1-9]|[12]\d|3[01])(?:[.,]00?)?$`)
	// isoTime matches a date, which a time and then an offset may follow, as ISO 8601 and databases write them.
	isoTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::[0-5]\d(?:[.,]\d+)?)? ?(?:(Z|UTC)|([-+]\d\d):?(\d\d)?)?)?$`)
)

// parseCycle returns a billing day as the server spells it. zoneCell is that of the zone's column, if
// any. mayBeLater says that the day is from a date which ends a short month, and so fits later days too.
func parseCycle(cell, zoneCell string) (cycle string, mayBeLater bool, err error) {
	text, _ := unwrap(cell)
	zoneName, _ := unwrap(zoneCell)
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
		return day[1] + cycle, false, nil
	}
	date, isDate := parseDate(when, zone)
	if !isDate {
		return "", false, fmt.Errorf("the cycle %s is not a day of the month: write 1 to 31 or a date, as in 15, 15@Europe/Berlin or 2026-01-15",
			quote(cell))
	}
	year, month, day := date.Date()
	daysInMonth := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
	return strconv.Itoa(day) + cycle, day == daysInMonth && day < 31, nil
}

// parseDate converts a timestamp that has an offset to a zone, unless that is nil. Any other date stays
// as it is written.
func parseDate(text string, zone *time.Location) (date time.Time, ok bool) {
	parts := isoTime.FindStringSubmatch(text)
	if parts == nil {
		return date, false
	}
	day, clock, utc, hours, minutes := parts[1], parts[2], parts[3], parts[4], parts[5]
	date, err := time.Parse("2006-01-02 15:04 -0700", day+" "+cmp.Or(clock, "00:00")+" "+cmp.Or(hours, "+00")+cmp.Or(minutes, "00"))
	if zone != nil && utc+hours != "" {
		date = date.In(zone)
	}
	return date, err == nil
}

// withLaterDay returns a cycle with the day of another, which may be empty, if that day is later.
func withLaterDay(cycle, other string) string {
	dayOf := func(cycle string) (day int, zone string) {
		digits, _, _ := strings.Cut(cycle, "@")
		day, _ = strconv.Atoi(digits)
		return day, cycle[len(digits):]
	}
	day, zone := dayOf(cycle)
	otherDay, _ := dayOf(other)
	return strconv.Itoa(max(day, otherDay)) + zone
}
