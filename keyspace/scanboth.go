package keyspace

import "cmp"

// Both walks over a Table and a Strings with the same hash as if they were one table. A key that
// moves from one to the other during a walk is still visited exactly once. Strings may be nil.
//
// A visitor gets nil data for an entry of the Table. Key and data are valid during that call only,
// and it must not change either table.
type Both struct {
	Table   *Table
	Strings *Strings
}

// A Visitor is called for each entry of a walk over Both.
type Visitor func(key []byte, deadline int64, data []byte)

// Scan is Table.Scan. It visits about count entries of each table at most.
func (b Both) Scan(cursor uint64, count int, visit Visitor) (next uint64) {
	if b.Strings == nil || b.Strings.Len() == 0 {
		return b.Table.Scan(cursor, count, func(key []byte, value int64) { visit(key, value, nil) })
	}
	end := func(t *Table) uint64 {
		if next := t.Scan(cursor, count, func([]byte, int64) {}); next != 0 {
			return next
		}
		return 1 << positionBits
	}
	return b.scanRange(cursor&(1<<positionBits-1), min(end(b.Table), end(&b.Strings.table)), visit)
}

// ScanSegment is Table.ScanSegment. It goes as far as the shorter of the cursor's two segments.
func (b Both) ScanSegment(cursor uint64, visit Visitor) (next uint64) {
	end := b.Table.segmentAt(cursor).end()
	if b.Strings != nil {
		end = min(end, b.Strings.table.segmentAt(cursor).end())
	}
	return b.scanRange(cursor&(1<<positionBits-1), end, visit)
}

// Scan is Table.Scan.
func (s *Strings) Scan(cursor uint64, count int, visit Visitor) (next uint64) {
	next = s.table.Scan(cursor, count, func([]byte, int64) {})
	s.table.scanRange(cursor&(1<<positionBits-1), cmp.Or(next, 1<<positionBits), visit)
	return next
}

// ScanSegment is Table.ScanSegment.
func (s *Strings) ScanSegment(cursor uint64, visit Visitor) (next uint64) {
	end := s.table.segmentAt(cursor).end()
	s.table.scanRange(cursor&(1<<positionBits-1), end, visit)
	return end & (1<<positionBits - 1)
}

func (b Both) scanRange(from, to uint64, visit Visitor) (next uint64) {
	b.Table.scanRange(from, to, visit)
	if b.Strings != nil {
		b.Strings.table.scanRange(from, to, visit)
	}
	return to & (1<<positionBits - 1)
}

// scanRange visits the entries whose position is at least from and less than to.
func (t *Table) scanRange(from, to uint64, visit Visitor) {
	for at := from; at < to; {
		s := t.segmentAt(at)
		whole := from <= s.start && s.end() <= to
		if whole && !s.hasData { // values would push the keys out of the cache again
			s.arena.preload()
		}
		for _, block := range s.groups {
			for i := range block {
				g := &block[i]
				for m := g.full(); m != 0; m = m.rest() {
					record := g.record(m.first())
					key := s.arena.key(record, &t.keyScratch)
					if !whole && position(t.hash(key))-from >= to-from {
						continue
					}
					var data []byte
					if s.hasData {
						data = s.arena.data(record, &t.dataScratch)
					}
					t.visited = g.use(m.first())
					visit(key, g.values[m.first()], data)
				}
			}
		}
		at = s.end()
	}
}

// MostInSlot bounds the number of a hash slot's keys, under a Hasher made by ForSlots. It reads no entry.
func (b Both) MostInSlot(slot int) int {
	if b.Strings == nil {
		return b.Table.mostInSlot(slot)
	}
	return b.Table.mostInSlot(slot) + b.Strings.table.mostInSlot(slot)
}

func (t *Table) mostInSlot(slot int) (entries int) {
	for at, end := CursorsOfSlot(slot); at < end; at = t.segmentAt(at).end() {
		entries += int(t.segmentAt(at).live)
	}
	return entries
}

// DirectoryBytes returns what the directories take of Go's heap, which UsedBytes leaves out. That is next
// to nothing, unless most keys are of one hash slot: then it is up to 16 bytes for each.
func (b Both) DirectoryBytes() int {
	entries := len(b.Table.directory)
	if b.Strings != nil {
		entries += len(b.Strings.table.directory)
	}
	return entries * 8
}
