package plansync

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/rule/calendar"
)

// billingDay allows the decimals that a column of numbers may have.
var billingDay = regexp.MustCompile(`^0?([1-9]|[12]\d|3[01])(?:[.,]00?)?$`)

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
		return day[1] + cycle, false, nil
	}
	date, err := parseDate(when, zone)
	if err != nil {
		return "", false, fmt.Errorf("the cycle %s %w", quote(cell), err)
	}
	year, month, day := date.Date()
	daysInMonth := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
	return strconv.Itoa(day) + cycle, day == daysInMonth && day < 31, nil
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
