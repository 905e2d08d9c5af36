package keyspace

import "slices"

// An Order determines which entries Evict removes first.
type Order int

const (
	SmallestFirst Order = iota // by value
	Shuffled                   // each entry is as likely as any other
	StaleOnly                  // by value, among the entries whose Use is Stale; see Aging
)

// Evict makes one segment smaller, by a block of slots and its records, and removes as many entries as necessary: first dead
// ones, then live ones in the given order. It calls evicted for each live one after removing them. The key is valid only during
// that call, and evicted must not use the table. Evict returns the cursor of the next segment, 0 after the last, and by how
// much UsedBytes has dropped.
//
// A segment is a random sample of the table's keys, hundreds of them where there are that many, so the smallest values of one are
// among the smallest of all: see TestEvictionOrder.
//
// Each step on a segment with entries removes at least one entry or frees a block. So repeated calls get below any limit, at
// the latest when the table is empty. With StaleOnly that takes calls of Age too: a step removes no more than the stale entries,
// and leaves a segment alone that has none.
func (t *Table) Evict(
	cursor uint64, now int64, order Order, evicted func(hash uint64, key []byte),
) (next uint64, freedBytes int) {
	return t.evict(cursor, now, order, false, func(hash uint64, key []byte, _ int64) { evicted(hash, key) })
}

// An Evicted is told of an entry that was evicted. It must not use the table, or keep the key.
type Evicted func(hash uint64, key []byte, deadline int64)

// EvictEntries is Evict for a caller who also wants the deadlines.
func (t *Table) EvictEntries(cursor uint64, now int64, order Order, evicted Evicted) (next uint64, freedBytes int) {
	return t.evict(cursor, now, order, false, evicted)
}

func (t *Table) evict(
	cursor uint64, now int64, order Order, expiringOnly bool, evicted Evicted,
) (next uint64, freedBytes int) {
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
	isCandidate := func(e entry) bool {
		return (order != StaleOnly || e.use == Stale) && t.mayEvict(s, e.record, e.value, expiringOnly)
	}
	if victims > 0 && !s.hasAny(isCandidate) {
		return next, 0
	}
	entries := t.gather(s)
	candidates := entries
	if order == StaleOnly || s.hasData {
		candidates = entries[:partition(entries, isCandidate)]
	}
	victims = min(victims, len(candidates))
	if order == Shuffled {
		rotate(candidates, scatter(t.rebuilds))
	} else {
		selectSmallest(candidates, victims)
	}
	t.evictFirst(s, entries, victims, evicted)
	return next, before - t.UsedBytes()
}

// evictFirst rebuilds a segment, all of whose entries are listed, without the first ones.
func (t *Table) evictFirst(s *segment, entries []entry, victims int, evicted Evicted) {
	if s.hasData {
		for _, e := range entries[:victims] {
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

// selectSmallest reorders the entries so that the first n are those with the smallest values (Hoare's Find). The pivots are chosen by
// hashes, so no order of the values makes it slow.
func selectSmallest(entries []entry, n int) {
	for low, high := 0, len(entries)-1; low < high; {
		pivot := entries[low+int(scatter(entries[low].hash)%uint64(high-low+1))].value
		i, j := low, high
		for i <= j {
			for entries[i].value < pivot {
				i++
			}
			for entries[j].value > pivot {
				j--
			}
			if i <= j {
				entries[i], entries[j] = entries[j], entries[i]
				i, j = i+1, j-1
			}
		}
		switch {
		case n <= j:
			high = j
		case n >= i:
			low = i
		default:
			return
		}
	}
}
