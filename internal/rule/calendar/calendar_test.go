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

func TestOnlyParseTakesTimeOfDay(t *testing.T) {
	for word, want := range map[string]string{
		"month:15T18:30": "MONTH:15T18:30", "month:1t00:00:07@Asia/Tokyo": "MONTH:1T00:00:07@Asia/Tokyo",
		"MONTH:31T23:59:59": "MONTH:31T23:59:59", "month:15T00:00:00": "MONTH:15",
	} {
		if c, err := Parse([]byte(word)); err != nil || c.String() != want {
			t.Errorf("Parse of %s: %v, %v; want %s", word, c, err, want)
		}
		if _, err := ParseInRule([]byte(word)); err != ErrTimeInRule {
			t.Errorf("ParseInRule of %s: %v, want %v", word, err, ErrTimeInRule)
		}
	}
	for _, clock := range []string{"", "18", "1830", "24:00", "18:60", "18:30:60", "18.30", "18:30.07", "+1:30", "1 :30", "18:30:07Z", "1::30"} {
		if _, err := Parse([]byte("month:15T" + clock)); err != ErrTime {
			t.Errorf("the time %q: %v, want %v", clock, err, ErrTime)
		}
	}
}

func TestParseOfKnownZoneAllocatesNothing(t *testing.T) {
	word := []byte("month@America/Argentina/Buenos_Aires")
	if n := testing.AllocsPerRun(10, func() { _, _ = Parse(word) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
