package keyspace

import "slices"

// An Evicted is told of an entry that was evicted. It must not use the table, or keep the key.
type Evicted func(hash uint64, key []byte, deadline int64)

// Evict makes one segment smaller, by a block of slots and its records, and removes as many entries as necessary: first dead
// ones, then live ones at random. It calls evicted for each live one after removing them. Evict returns the cursor of the next
// segment, 0 after the last, and by how much UsedBytes has dropped.
//
// Each step on a segment with entries removes at least one entry or frees a block. So repeated calls get below any limit, at
// the latest when the table is empty.
func (t *Table) Evict(cursor uint64, now int64, evicted Evicted) (next uint64, freedBytes int) {
	return t.evict(cursor, now, false, evicted)
}

func (t *Table) evict(cursor uint64, now int64, expiringOnly bool, evicted Evicted) (next uint64, freedBytes int) {
	s := t.segmentAt(cursor)
	next = s.end() & (1<<positionBits - 1)
	if s.live == 0 {
		return next, 0
	}
	before := t.UsedBytes()
	t.dropDead(s, now)
	victims := int(s.live) - entriesIn(len(s.groups)-1)
	switch {
	case victims < 0:
		victims = 0
	case len(s.groups) == 1 && s.hasData: // few entries, which may be large
		victims = (int(s.live) + 7) / 8
	case len(s.groups) == 1:
		victims = (int(s.live) + 1) / 2
	}
	isCandidate := func(e entry) bool { return t.mayEvict(s, e.record, e.value, expiringOnly) }
	if victims > 0 && !s.hasAny(isCandidate) {
		return next, 0
	}
	entries := t.gather(s)
	candidates := entries
	if s.hasData {
		candidates = entries[:partition(entries, isCandidate)]
	}
	victims = min(victims, len(candidates))
	rotate(candidates, scatter(t.rebuilds))
	t.evictFirst(s, entries, victims, evicted)
	return next, before - t.UsedBytes()
}

// evictFirst rebuilds a segment, all of whose entries are listed, without the first ones.
func (t *Table) evictFirst(s *segment, entries []entry, victims int, evicted Evicted) {
	for _, e := range entries[:victims] {
		t.marks.add(e.use, -slotBytes-s.recordBytes(e.record))
		if s.hasData {
			t.countBytes(s, e.record, e.value, -1)
		}
	}
	old := t.detachArena(s)
	t.refill(s, min(len(s.groups), blocksFor(len(entries)-victims)), entries[victims:], &old)
	t.entries -= victims
	for _, e := range entries[:victims] {
		t.visited = e.use
		evicted(e.hash, old.key(e.record, &t.keyScratch), e.value)
	}
	t.releaseArena(old)
	t.giveBackSurplus()
	t.checkAfter(s)
}

// hasAny reports whether the condition holds for an entry of the segment, given without its hash.
func (s *segment) hasAny(condition func(entry) bool) bool {
	for _, block := range s.groups {
		for i := range block {
			g := &block[i]
			for m := g.full(); m != 0; m = m.rest() {
				if slot := m.first(); condition(entry{value: g.values[slot], record: g.record(slot), use: g.use(slot)}) {
					return true
				}
			}
		}
	}
	return false
}

// entriesIn returns the largest number of entries for which blocksFor returns the given number of blocks.
func entriesIn(blocks int) int {
	n := blocks * entriesPerBlock * 16 / 17
	for blocksFor(n+1) <= blocks {
		n++
	}
	return n
}

// rotate begins the list at a random entry.
func rotate(entries []entry, r uint64) {
	if len(entries) > 0 {
		first := int(r % uint64(len(entries)))
		slices.Reverse(entries[:first])
		slices.Reverse(entries[first:])
		slices.Reverse(entries)
	}
}
