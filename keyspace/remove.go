package keyspace

// remove takes an entry out of its segment.
func (t *Table) remove(s *segment, g *group, slot int) {
	if g.displaced(slot) {
		s.unpass(g, slot, t.hash(s.arena.key(g.record(slot), &t.keyScratch)))
	}
	if s.hasData {
		t.countBytes(s, g.record(slot), g.values[slot], -1)
	}
	recordBytes := s.vacate(g, slot)
	t.marks.add(g.use(slot), -slotBytes-recordBytes)
	t.packing.owed += int64(recordBytes)
}

// reclaim removes a dead entry.
func (t *Table) reclaim(s *segment, g *group, slot int) {
	if t.reclaimed != nil {
		t.reclaimed(s.arena.key(g.record(slot), &t.keyScratch))
	}
	t.remove(s, g, slot)
}

// removeDisplaced removes the dead entries of a group that are displaced, so that lookups do not come here for them any
// more. Other dead entries may stay until their slot is wanted.
func (t *Table) removeDisplaced(s *segment, g *group, now int64) {
	for m := g.dead(now); m != 0; m = m.rest() {
		if slot := m.first(); g.displaced(slot) {
			t.reclaim(s, g, slot)
		}
	}
}

// removeDead removes the dead entries of a group, but does not count them out of the table.
func (t *Table) removeDead(s *segment, g *group, now int64) (removed int) {
	dead := g.dead(now)
	for m := dead; m != 0; m = m.rest() {
		t.reclaim(s, g, m.first())
	}
	return dead.len()
}

// dropDead removes the dead entries of a segment and returns their number.
func (t *Table) dropDead(s *segment, now int64) (removed int) {
	prefetchBlocks(s.groups)
	for _, block := range s.groups {
		for i := range block {
			removed += t.removeDead(s, &block[i], now)
		}
	}
	t.entries -= removed
	return removed
}
