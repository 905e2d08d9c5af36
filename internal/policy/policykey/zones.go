package policykey

import "strings"

const (
	// utc is the zone that a key does not name.
	utc = "UTC"
	// maxZones is above the number of names in the tz database.
	maxZones = 1024
)

// AppendInZone appends the key of a calendar window with another name in place of that of its zone.
func AppendInZone(b, key []byte, zone, other string) []byte {
	if zone != utc {
		key = key[:len(key)-len("@")-len(zone)]
	}
	if b = append(b, key...); other != utc {
		b = append(append(b, '@'), other...)
	}
	return b
}

// zoneOf returns the name of the zone in a suffix, or "" unless it is that of a calendar window.
func zoneOf(suffix string) string {
	_, period, _ := strings.Cut(suffix, ":w/")
	if _, zone, hasZone := strings.Cut(period, "@"); hasZone {
		return zone
	}
	if period == "" || period[0] <= '9' { // a length, such as 1h
		return ""
	}
	return utc
}

func (s *Suffixes) addZone(name string) {
	if name == "" || s.zones[name] || len(s.zones) == maxZones {
		return
	}
	if s.zones == nil {
		s.zones = map[string]bool{}
	}
	s.zones[name], s.newZones = true, append(s.newZones, name)
}

// TakeNewZones returns the names of the time zones that suffixes have brought since the last call, also
// those for which the set had no room.
func (s *Suffixes) TakeNewZones() (names []string) {
	if s.newZones != nil {
		names, s.newZones = s.newZones, nil
	}
	return names
}
