package keyspace

const (
	// packedShare is the least waste that Pack rebuilds a segment for: one byte in so many of its
	// records. So it moves at most that many bytes for each one that was removed.
	packedShare = 64
	// eagerShare is the same for PackAt.
	eagerShare = 20
	// packLooks is the most segments that a step of Pack looks at: a few microseconds.
	packLooks = 64
)

// packing is the progress of Pack.
type packing struct {
	cursor    uint64
	compacted uint64 // the cursor of giveBackSurplus
	// owed is how many segments are still to be looked at. Each byte of a removed record adds one, so
	// a search that finds nothing costs in proportion to the removals, and nothing without any.
	owed int64
}

// CanPack reports whether Pack may find something, because entries were removed since it has looked.
func (t *Table) CanPack() bool { return t.packing.owed > 0 }

// Pack frees the space that removed entries have left, for a caller who is short of memory. A step
// rebuilds one segment at most, and only if that lowers UsedBytes. It removes no entry, not even a
// dead one. To free more, call it again while CanPack says so.
func (t *Table) Pack() {
	p := &t.packing
	p.owed = min(p.owed, 2*int64(t.segments)) // a whole round, even if segments split meanwhile
	for range min(p.owed, packLooks) {
		s := t.segmentAt(p.cursor)
		p.cursor, p.owed = s.end(), p.owed-1
		if s.loose() {
			t.rebuildSmaller(s)
			t.giveBackSurplus()
			t.checkAfter(s)
			return
		}
	}
}

// PackAt frees the space that removals have left around a hash, once that is a twentieth, and gives it
// back to the system. A caller who calls it after each Delete needs neither Pack nor Sweep for them.
func (t *Table) PackAt(hash uint64) {
	if s := t.segmentOf(hash); s.arena.dead > s.arena.used/eagerShare && s.loose() {
		t.rebuildSmaller(s)
		t.giveBackSurplus()
		t.checkAfter(s)
	}
}

// PackAt is Table.PackAt.
func (s *Strings) PackAt(hash uint64) { s.table.PackAt(hash) }

// loose reports whether the segment has waste that is worth a rebuild, which would free a block.
func (s *segment) loose() bool {
	a := &s.arena
	return a.dead > a.used/packedShare &&
		(blocksFor(int(s.live)) < len(s.groups) || blocksForBytes(1+a.live()) < len(a.blocks))
}

// rebuildSmaller gives the segment no more blocks than its entries need, and none that it lacks.
func (t *Table) rebuildSmaller(s *segment) {
	entries := t.gather(s)
	old := t.detachArena(s)
	t.refill(s, min(len(s.groups), blocksFor(len(entries))), entries, &old)
	t.releaseArena(old)
}
