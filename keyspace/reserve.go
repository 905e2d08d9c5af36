package keyspace

import "github.com/cellserver/cellserver/internal/sys/slab"

// Reserve makes room for new keys with these hashes, which it reorders. The segments get the shape
// that inserting the keys one by one would leave, without the rebuilds on the way. So the table then
// takes no more memory, and its next rebuilds are spread out. Segments of long records still split
// while they are filled.
//
// It takes time in proportion to the hashes, so it is for a table that serves no client yet.
func (t *Table) Reserve(hashes []uint64) {
	if len(hashes) > 0 {
		slab.Prepare(len(hashes) * slotBytes * 4 / 3) // segments are about three quarters full
		t.reserve(0, 0, hashes, t.entries+len(hashes))
	}
}

// Reserve is Table.Reserve.
func (s *Strings) Reserve(hashes []uint64) { s.table.Reserve(hashes) }

// InsertReserved is a faster InsertAt for a segment that has room and no spare records, as after Reserve.
// It does nothing and returns false for any other segment, and if the table has the key.
func (t *Table) InsertReserved(hash uint64, key []byte, value int64, use Use) bool {
	s := t.segmentOf(hash)
	if int(s.live) >= s.capacity() || s.arena.dead != s.arena.lost || len(key) > MaxKeyBytes ||
		!s.arena.hasRoom(recordBytes(len(key))) {
		return false
	}
	if g, _ := s.find(s.at(s.home(hash)), hash, key); g != nil {
		return false
	}
	s.noteRecord(recordBytes(len(key)))
	s.put(entry{hash, value, s.arena.append(key, &t.arenaPool), use, false})
	t.entries++
	t.marks.add(use, EntryBytes(len(key)))
	t.checkAfter(s)
	return true
}

// reserve is Reserve for the hashes in the range of positions with that start and depth. The table
// will have that many entries.
func (t *Table) reserve(start uint64, depth uint8, hashes []uint64, entries int) {
	if len(hashes) == 0 {
		return
	}
	s, half := t.segmentAt(start), uint64(1)<<(positionBits-depth-1)
	if s.depth == depth {
		if n := int(s.live) + len(hashes); n <= maxEntries {
			t.resize(s, n)
			return
		}
		if !t.maySplitFor(s, entries) {
			return
		}
		t.split(s, t.gather(s), false)
		// A load fills the lower half first, and split would leave it room for keys that never come.
		t.resize(s, int(s.live))
	}
	n := partitionHashes(hashes, half)
	if depth >= slotPositionBits && len(hashes) > maxEntries && (n == 0 || n == len(hashes)) {
		return // beyond the bits of the slot, only a key that is repeated does this
	}
	t.reserve(start, depth+1, hashes[:n], entries)
	t.reserve(start+half, depth+1, hashes[n:], entries)
}

// partitionHashes reorders hashes so that those whose position lacks a bit come first, and returns
// their number. It has no branch on the bit, which can't be guessed.
func partitionHashes(hashes []uint64, bit uint64) (n int) {
	for i, hash := range hashes {
		hashes[i], hashes[n] = hashes[n], hash
		n += int((position(hash)&bit - 1) >> 63)
	}
	return n
}

// resize gives the segment the blocks that it would have after growing to n entries. A segment that
// comes from a split begins with about half of maxEntries.
func (t *Table) resize(s *segment, n int) {
	blocks := blocksWith(min(n, maxEntries/2), false)
	for blocks*entriesPerBlock < n {
		blocks = blocksWith(blocks*entriesPerBlock+1, false)
	}
	blocks = min(blocks, blocksFor(n)) // as eviction leaves it, so that what a full server saves fits it again
	if blocks == len(s.groups) {
		return
	}
	entries := t.gather(s)
	old := t.detachArena(s)
	t.refill(s, blocks, entries, &old)
	t.releaseArena(old)
	t.checkAfter(s)
}
