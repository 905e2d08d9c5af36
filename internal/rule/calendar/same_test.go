package calendar

import (
	"testing"
	"time"
)

func TestSame(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"month:15", "month:15@Etc/UTC", true},
		{"month", "month:1@GMT", true},
		{"day@Asia/Kolkata", "day@Asia/Calcutta", true},
		{"day@Europe/Kyiv", "day@Europe/Kiev", true},
		{"week@US/Eastern", "week@America/New_York", true},
		{"month:15T18:30", "month:15T18:30:00@GMT", true},
		{"month:15T00:00:01", "month:15", false},
		{"day", "day@Europe/London", false},
		{"day@Europe/Berlin", "day@Europe/Paris", false}, // they differed until 1980
		{"day@America/Denver", "day@America/Phoenix", false},
		{"day@Etc/GMT+1", "day@Etc/GMT-1", false},
		{"month:15@Asia/Kolkata", "month:16@Asia/Calcutta", false},
		{"day@Asia/Kolkata", "week@Asia/Calcutta", false},
	} {
		a, errA := Parse([]byte(c.a))
		b, errB := Parse([]byte(c.b))
		if errA != nil || errB != nil {
			t.Fatal(c, errA, errB)
		}
		if Same(a, b) != c.want || Same(b, a) != c.want || Same(a, nil) {
			t.Errorf("%s and %s: want %v", c.a, c.b, c.want)
		}
	}
}

func TestZoneIDGoesByOffsetsAndForgetsOldZones(t *testing.T) {
	ids := map[uint32]bool{}
	for offset := range 2 * maxZones {
		ids[ZoneID(time.FixedZone("one name", offset))] = true
	}
	cached := 0
	for range zoneIDs.Range {
		cached++
	}
	if len(ids) != 2*maxZones || !ids[ZoneID(nil)] || cached > maxZones {
		t.Errorf("%d fingerprints, %d cached", len(ids), cached)
	}
}
