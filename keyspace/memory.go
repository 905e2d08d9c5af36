package keyspace

// compact moves the segment's blocks out of slabs that the table should give back. It moves at most as much as a rebuild of the
// segment.
func (t *Table) compact(s *segment) {
	movedGroups := t.groupPool.compact(s.groups)
	movedRecords := t.arenaPool.compact(s.arena.blocks)
	if movedGroups || movedRecords {
		t.rebuilds++
	}
}

const (
	// surplusSlabs is how many a table may have beyond its need before giveBackSurplus works: a megabyte.
	surplusSlabs = 16
	// compactedSegments are looked at in one step. So a round is over before the table has shrunk by 2%.
	compactedSegments = 8
)

// giveBackSurplus must follow each rebuild that has freed memory for other keys. Those may be in another
// table, and a flood adds far more of them than a container has room for before Sweep comes round.
func (t *Table) giveBackSurplus() {
	if max(len(t.groupPool.slabs)-t.groupPool.needed(), len(t.arenaPool.slabs)-t.arenaPool.needed()) < surplusSlabs {
		return
	}
	for range compactedSegments {
		s := t.segmentAt(t.packing.compacted)
		t.packing.compacted = s.end()
		t.compact(s)
	}
	t.GiveBack()
}

// GiveBack returns a few unused slabs to the system, which takes some tens of microseconds, and reports whether there are more.
// Sweep and Clear leave such slabs.
func (t *Table) GiveBack() (more bool) {
	if len(t.leaving) == 0 {
		moreGroups, moreRecords := t.groupPool.trim(), t.arenaPool.trim()
		return moreGroups || moreRecords
	}
	for range min(trimmed, len(t.leaving)) {
		last := len(t.leaving) - 1
		t.leavingBytes -= t.leaving[last].bytes
		t.leaving[last].Free()
		t.leaving[last] = nil
		t.leaving = t.leaving[:last]
	}
	if len(t.leaving) == 0 {
		t.leaving = nil
	}
	return true
}
