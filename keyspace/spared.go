package keyspace

// This file tells which entries of a Strings table eviction must spare, and counts their bytes.

// A class says when an entry may be evicted.
type class uint8

const (
	expiring class = iota // always
	lasting               // unless only expiring ones may: its deadline is Never
	pinned                // never: Strings.Put was told to pin it

	classes = iota
)

// lastEvicted returns the highest class that an eviction may remove.
func lastEvicted(expiringOnly bool) class {
	if expiringOnly {
		return expiring
	}
	return lasting
}

// classOf returns the class of the segment's entry with that record and value.
func (s *segment) classOf(record uint32, value int64) class {
	switch {
	case !s.hasData:
		return expiring
	case s.arena.isPinned(record):
		return pinned
	case value == Never:
		return lasting
	}
	return expiring
}

// mayEvict reports whether an eviction may remove that entry of the segment. It reads the record
// only if the table has pinned entries.
func (t *Table) mayEvict(s *segment, record uint32, value int64, expiringOnly bool) bool {
	if t.classBytes[pinned] == 0 {
		return !expiringOnly || value != Never
	}
	return s.classOf(record, value) <= lastEvicted(expiringOnly)
}

// countBytes counts an entry with data in (+1) or out (-1) of classBytes.
func (t *Table) countBytes(s *segment, record uint32, value int64, change int) {
	class, bytes := s.classOf(record, value), slotBytes+s.recordBytes(record)
	t.classBytes[class] += change * bytes
	if class != pinned {
		return
	}
	t.countInTally(s, record, change)
	if value != Never {
		t.countTicket(s, record, bytes, change)
	}
}

// SparedBytes estimates how much of UsedBytes belongs to the entries that Evict spares. It is less
// than UsedBytes exactly if Evict may remove any.
func (s *Strings) SparedBytes(expiringOnly bool) int {
	var all, spared int
	for c, bytes := range s.table.classBytes {
		if all += bytes; class(c) > lastEvicted(expiringOnly) {
			spared += bytes
		}
	}
	if spared == all {
		return s.UsedBytes()
	}
	return int(float64(s.UsedBytes()) * (float64(spared) / float64(all)))
}
