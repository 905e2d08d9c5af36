package keyspace

import "github.com/cellserver/cellserver/internal/sys/invariants"

// Find returns a pointer to key's value, or nil if the table does not have the key. Writing through the pointer
// updates the entry. It is good until the key is deleted, or anything but Find and Delete changes the table.
func (t *Table) Find(hash uint64, key []byte) *int64 {
	if e := t.EntryAt(nil, hash, key); e.Exists() {
		return e.Value()
	}
	return nil
}

// EntryAt returns the key's entry, for a caller who may know the key's place already; afterwards the caller does. A nil place is
// one that nobody knows.
func (t *Table) EntryAt(place *Place, hash uint64, key []byte) Entry {
	if place == nil {
		place = new(Place)
	}
	if !place.isFor(t, hash) {
		t.locate(place, hash)
	} else if place.likely.holds(key) {
		return Entry{place.likely.group, int(place.likely.slot)}
	}
	g, slot := place.segment.find(place.group, hash, key)
	return Entry{g, slot}
}

// Insert adds a key that Find did not find. It uses the slot of a dead entry (value <= now) if its probe meets one. If it
// has to rebuild the key's segment, it first drops the segment's dead entries. It panics on a key longer than MaxKeyBytes.
func (t *Table) Insert(hash uint64, key []byte, value, now int64) {
	t.InsertAt(nil, hash, key, value, now, 0)
}

// InsertAt is Insert for a caller who may know the key's place already, and gives the entry that use.
func (t *Table) InsertAt(place *Place, hash uint64, key []byte, value, now int64, use Use) {
	if len(key) > MaxKeyBytes {
		panic("keyspace: Insert of a key longer than MaxKeyBytes")
	}
	if invariants.Enabled && t.Find(hash, key) != nil {
		panic("keyspace: Insert of an existing key")
	}
	if place == nil {
		place = new(Place)
	}
	if !place.isFor(t, hash) {
		t.locate(place, hash)
	}
	s := place.segment
	t.marks.add(use, EntryBytes(len(key)))
	if t.reclaimed == nil { // putAtHome writes over dead entries and tells nobody
		if grown, ok := s.putAtHome(place.group, hash, key, value, now, use, &t.marks); ok {
			t.entries += grown
			t.checkAfter(s)
			return
		}
	}
	s, to := t.vacancyFor(s, hash, len(key), recordBytes(len(key)), now)
	before := s.live
	if to.group.hasDisplaced() {
		t.removeDisplaced(s, to.group, now)
	}
	s.occupy(to.group, to.slot, entry{hash, value, t.recordFor(s, to, key), use, false})
	t.entries += int(s.live - before)
	t.checkAfter(s)
}

// vacancyFor returns the vacancy for a new key of segment s, whose record takes n bytes, and makes
// room if there is none. After a split the vacancy may be in another segment.
func (t *Table) vacancyFor(s *segment, hash uint64, keyBytes, n int, now int64) (*segment, vacancy) {
	to, ok := s.vacancyFor(hash, keyBytes, n, now)
	if !ok {
		t.makeRoom(s, n, now)
		s = t.splitOverfull(hash, n)
		to, _ = s.vacancyFor(hash, keyBytes, n, now)
	}
	s.noteRecord(n)
	return s, to
}

// recordFor removes a dead entry from the vacancy, and returns a record with the new key.
func (t *Table) recordFor(s *segment, to vacancy, key []byte) uint32 {
	g, slot := to.group, to.slot
	if g.full().has(slot) {
		t.reclaim(s, g, slot)
	}
	record := g.record(slot)
	if to.spare {
		s.arena.write(record+recordHeaderBytes, key)
		s.arena.dead -= uint32(s.recordBytes(record))
		return record
	}
	if record != noRecord {
		s.arena.lost += uint32(s.recordBytes(record))
	}
	return s.arena.append(key, &t.arenaPool)
}

// makeRoom makes a record of n bytes fit into the segment: it drops the dead entries, and where that is not enough it
// rebuilds the segment, or splits one that is as large as may be. Then each of its entries moves once.
//
// A segment that had dead entries to drop is one where keys come and go. Their number varies little (it is random, so by some 30 of
// 900), so the segment soon has as much room as it ever needs, and is not rebuilt any more. To shrink is left to the sweep, which sees
// what stays unused.
func (t *Table) makeRoom(s *segment, n int, now int64) {
	churning := t.dropDead(s, now) > 0
	blocks := blocksWith(int(s.live)+1, churning)
	if churning && blocks <= len(s.groups) && s.arena.mayGrow(n) {
		return
	}
	bytes := s.arena.live() + n
	if s.hasData && !churning && int(s.live) < s.capacity() && bytes+bytes/8 <= maxArenaBytes {
		t.dropWaste(s)
		return
	}
	entries := t.gather(s)
	full := blocks > maxBlocks || bytes+bytes/16 > maxArenaBytes
	if full && t.maySplit(s) {
		t.split(s, entries, churning)
		return
	}
	if churning {
		blocks = max(blocks, len(s.groups))
	}
	if churning || s.arena.wasteful() || int(s.arena.used)+n > int(s.arena.limit) || s.hasData && !s.hasRoomForData(n) {
		old := t.detachArena(s)
		t.refill(s, blocks, entries, &old)
		t.releaseArena(old)
		return
	}
	t.regroup(s, blocks)
	for _, e := range entries {
		s.put(e)
	}
	t.moves.entries += len(entries)
}

// Delete removes key's entry and reports whether there was one.
func (t *Table) Delete(hash uint64, key []byte) bool {
	var place Place
	t.locate(&place, hash)
	s := place.segment
	g, slot := s.find(place.group, hash, key)
	if g == nil {
		return false
	}
	t.remove(s, g, slot)
	t.entries--
	if s.live == 0 {
		t.release(s)
	}
	t.checkAfter(s)
	return true
}
