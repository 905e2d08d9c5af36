package keyspace

import "github.com/cellserver/cellserver/internal/sys/invariants"

// gather lists the segment's entries in the table's scratch, good until the next gather.
func (t *Table) gather(s *segment) []entry { return t.entriesFrom(s, 0) }

// entriesFrom lists the segment's entries of a position of at least from, in the table's scratch.
func (t *Table) entriesFrom(s *segment, from uint64) []entry {
	prefetchBlocks(s.arena.blocks)
	entries := t.entryScratch[:0]
	for _, block := range s.groups {
		for i := range block {
			g := &block[i]
			for m := g.full(); m != 0; m = m.rest() {
				slot := m.first()
				hash := t.hash(s.arena.key(g.record(slot), &t.keyScratch))
				if position(hash) >= from {
					entries = append(entries, entry{hash, g.values[slot], g.record(slot), g.use(slot), false})
				}
			}
		}
	}
	t.entryScratch = entries
	return entries
}

// regroup leaves the segment with the given number of blocks, all slots empty.
func (t *Table) regroup(s *segment, blocks int) {
	t.rebuilds++
	if surplus := len(s.groups) - blocks; surplus > 0 {
		t.groupPool.give(s.groups[blocks:])
		s.groups = s.groups[:blocks]
	}
	for len(s.groups) < blocks {
		s.groups = append(s.groups, t.groupPool.take())
	}
	for _, block := range s.groups {
		*block = groupBlock{}
	}
	s.live, s.arena.lost = 0, s.arena.dead
}

// refill fills the segment, given that many blocks, with entries whose records are in old.
func (t *Table) refill(s *segment, blocks int, entries []entry, old *arena) {
	t.regroup(s, blocks)
	for _, e := range entries {
		e.record = t.copyRecord(s, old, e.record)
		s.put(e)
	}
	s.arena.limit = max(maxArenaBytes, s.arena.used+s.arena.used/8)
	t.moves.entries += len(entries)
	t.moves.bytes += int(s.arena.used)
}

// absorb moves the entries of upper into lower.
func (t *Table) absorb(lower, upper *segment, now int64) {
	t.dropDead(lower, now)
	t.dropDead(upper, now)
	blocks := blocksFor(int(lower.live + upper.live))
	entries := t.gather(lower)
	t.regroup(lower, blocks)
	for _, e := range entries {
		lower.put(e)
	}
	t.moves.entries += len(entries)

	before := lower.arena.used
	entries = t.gather(upper)
	for _, e := range entries {
		e.record = t.copyRecord(lower, &upper.arena, e.record)
		lower.put(e)
	}
	lower.arena.limit = max(maxArenaBytes, lower.arena.limit)
	t.moves.entries += len(entries)
	t.moves.bytes += int(lower.arena.used - before)
	t.release(upper)
}

// detachArena leaves the segment with an arena of no blocks and returns the old one, to be read until releaseArena.
// Only one can be detached at a time: its list of blocks is in the table's scratch.
func (t *Table) detachArena(s *segment) arena {
	t.rebuilds++
	old := s.arena
	t.blockScratch = append(t.blockScratch[:0], old.blocks...)
	old.blocks = t.blockScratch
	clear(s.arena.blocks)
	s.arena, s.longest = arena{blocks: s.arena.blocks[:0]}, 0
	return old
}

func (t *Table) releaseArena(a arena) {
	if invariants.Enabled {
		for _, block := range a.blocks {
			scramble(block)
		}
	}
	t.arenaPool.give(a.blocks)
}

// scramble makes it show when a key is used after it was good.
func scramble(block *arenaBlock) {
	for i := range block {
		block[i] = 0xdb
	}
}

// release gives back the blocks of a segment that has no entries.
func (t *Table) release(s *segment) {
	t.regroup(s, 0)
	t.releaseArena(s.arena)
	s.arena = arena{blocks: s.arenaList[:0]}
}
