package calendar

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for word, want := range map[string]string{
		"DAY": "DAY", "week": "WEEK", "Month": "MONTH", "YEAR": "YEAR", "day@UTC": "DAY",
		"month@Europe/Berlin": "MONTH@Europe/Berlin", "DAY@Etc/GMT+5": "DAY@Etc/GMT+5",
		"WEEK@America/Argentina/Buenos_Aires": "WEEK@America/Argentina/Buenos_Aires",
		"DAY@America/Port-au-Prince":          "DAY@America/Port-au-Prince",
	} {
		if c, err := Parse([]byte(word)); err != nil || c.String() != want {
			t.Errorf("%s: %v, %v; want %s", word, c, err, want)
		}
	}
	for _, word := range []string{"", "HOUR", "DAYS", "@UTC", "WEE\u212a", "1.5"} {
		if _, err := Parse([]byte(word)); err != ErrPeriod {
			t.Errorf("%q: %v", word, err)
		}
	}
	for _, zone := range []string{
		"", "Local", "localtime", "Mars/Olympus", "Europe", "Europe//Berlin", "./Europe/Berlin", "right/Europe/Berlin",
		"../zoneinfo/UTC", "+02:00", "UTC\n", strings.Repeat("A", 5000),
	} {
		if _, err := Parse([]byte("DAY@" + zone)); err != ErrZone {
			t.Errorf("%.40q: %v", zone, err)
		}
	}
}

func TestParseOfKnownZoneAllocatesNothing(t *testing.T) {
	word := []byte("month@America/Argentina/Buenos_Aires")
	if n := testing.AllocsPerRun(10, func() { _, _ = Parse(word) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
