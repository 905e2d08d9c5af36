package calendar

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

// Go has no table of the names that the tz database links, so zones are compared by their offsets in
// these years. Builds of the database differ on linked zones only before 1970.
const firstYear, lastYear = 1970, 2100

var (
	zoneIDs     sync.Map     // by *time.Location
	zoneIDCount atomic.Int64 // of all that were ever added
)

// Same reports whether two calendars have the same periods, whatever their zones are called. nil is
// the same only as nil.
func Same(a, b *gcra.Calendar) bool {
	if a == nil || b == nil {
		return a == b
	}
	beginAlike := max(a.FirstDay, 1) == max(b.FirstDay, 1) && a.FirstSecond == b.FirstSecond
	return a.Period == b.Period && beginAlike && SameZone(a.Zone, b.Zone)
}

// SameZone reports whether the clocks of two zones have agreed since 1970, as those of Asia/Kolkata and
// Asia/Calcutta have. nil is UTC.
func SameZone(a, b *time.Location) bool { return a == b || ZoneID(a) == ZoneID(b) }

// ZoneID returns a fingerprint that is equal for two names of one zone. nil is UTC. It must not be
// stored or sent, since a new tz database can change it. It is cached by the pointer, which Parse
// keeps the same for a name.
func ZoneID(zone *time.Location) uint32 {
	if zone == nil {
		zone = time.UTC
	}
	if id, ok := zoneIDs.Load(zone); ok {
		return id.(uint32)
	}
	if zoneIDCount.Add(1)%maxZones == 0 {
		zoneIDs.Clear()
	}
	id := crc32.ChecksumIEEE(offsetsOf(zone))
	zoneIDs.Store(zone, id)
	return id
}

// offsetsOf encodes each offset that a zone takes in the compared years, with the second when it does.
func offsetsOf(zone *time.Location) (b []byte) {
	last := 0
	for t := time.Date(firstYear, time.January, 1, 0, 0, 0, 0, time.UTC).In(zone); t.UTC().Year() <= lastYear; {
		if _, offset := t.Zone(); offset != last {
			b, last = binary.AppendVarint(binary.AppendVarint(b, t.Unix()), int64(offset)), offset
		}
		_, change := t.ZoneBounds()
		if change.IsZero() {
			break
		}
		if !change.After(t) { // as on the last day of a leap year
			change = t.Add(time.Hour)
		}
		t = change
	}
	return b
}
