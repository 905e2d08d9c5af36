package keyspace

// This file finds entries by a part of their hash, for a caller who keeps an index without keys.

// locationBits are those of a hash that choose the segment and the home group.
const locationBits = 1<<48 - 1<<7

// EachAt visits the entries, alive or dead, whose hash has bits 47 to 7 of that one. The data is nil in
// a table without any. visit may look up other keys, but must not change the table.
func (t *Table) EachAt(hash uint64, visit Visitor) { t.eachAt(hash, 0, visit) }

// EachAt is Table.EachAt.
func (s *Strings) EachAt(hash uint64, visit Visitor) { s.table.eachAt(hash, 0, visit) }

// eachAt is EachAt for a caller who also knows the bits of the tag under a mask.
func (t *Table) eachAt(hash, tagMask uint64, visit Visitor) {
	s := t.segmentOf(hash)
	p := s.home(hash)
	for range len(s.groups) * groupsPerBlock {
		g := s.at(p)
		for m := g.matchingLow(tagFull|hash&tagMask, tagFull|tagMask); m != 0; m = m.rest() {
			if g.displaced(m.first()) != (p.steps > 0) { // it has another home
				continue
			}
			record := g.record(m.first())
			if key := s.arena.key(record, &t.keyScratch); (t.hash(key)^hash)&locationBits == 0 {
				t.visited = g.use(m.first())
				visit(key, g.values[m.first()], t.dataOf(s, record))
			}
		}
		if !g.passed() {
			return
		}
		p = s.next(p)
	}
}

// dataOf returns the data of a record, or nil in a table without any.
func (t *Table) dataOf(s *segment, record uint32) []byte {
	if !s.hasData {
		return nil
	}
	return s.arena.data(record, &t.dataScratch)
}

// ScanSegmentAt visits the entries of a segment from those that EachAt would find on. It returns where
// the next segment begins, as bits 48 to 7 of a hash.
func (s *Strings) ScanSegmentAt(hash uint64, visit Visitor) (next uint64) {
	end := s.table.segmentOf(hash).end()
	s.table.scanRange(position(hash&locationBits), end, visit)
	return end << (48 - positionBits)
}

// InOneSegment reports whether two hashes have the same segment.
func (s *Strings) InOneSegment(a, b uint64) bool { return s.table.segmentOf(a) == s.table.segmentOf(b) }

// EachWith visits the entries that are alive at now and have exactly that hash. place is as for EntryAt. Without such an
// entry, it costs about as much as a lookup that finds nothing. visit must not use the table.
func (t *Table) EachWith(place *Place, hash uint64, now int64, visit Visitor) {
	var located Place
	if place == nil || !place.isFor(t, hash) {
		place = &located
		t.locate(place, hash)
	}
	s, g := place.segment, place.group
	for p := s.home(hash); ; g = s.at(p) {
		for m := g.matching(tagOf(hash)) & g.full(); m != 0; m = m.rest() {
			if value := g.values[m.first()]; value > now {
				record := g.record(m.first())
				if key := s.arena.key(record, &t.keyScratch); t.hash(key) == hash {
					visit(key, value, t.dataOf(s, record))
				}
			}
		}
		if p = s.next(p); !g.passed() || p.steps == len(s.groups)*groupsPerBlock {
			return
		}
	}
}

// EachWith is Table.EachWith.
func (s *Strings) EachWith(hash uint64, now int64, visit Visitor) {
	s.table.EachWith(nil, hash, now, visit)
}
