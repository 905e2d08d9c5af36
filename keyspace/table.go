package keyspace

import "unsafe"

// MaxKeyBytes is the length of the longest key: the most that the two bytes before a key in its record can hold.
const MaxKeyBytes = 1<<16 - 1

// A Table maps keys, any bytes, to int64 values, 0 or more. The value is also the entry's deadline: at any now >= value the entry
// is dead. To Find, Scan and Random a dead entry is an entry like any other (the caller knows the time); Insert drops
// the dead from a segment it has to rebuild, Sweep removes them everywhere.
//
// A Table is for one goroutine at a time.
type Table struct {
	hash      func(key []byte) uint64
	directory []*segment // by the first depth bits of the position; a segment of less depth stands several times
	depth     uint8
	deepest   int // segments as deep as the directory
	segments  int
	entries   int

	groupPool    pool[groupBlock]
	arenaPool    pool[arenaBlock]
	leaving      []*poolSlab // of what the table held before Clear
	leavingBytes int
	moves        moves
	rebuilds     uint64 // of segments, since the table was made
	reclaimed    func(key []byte)
	hasData      bool // the table is that of a Strings
	packing      packing
	classBytes   [classes]int // of slots and records; counted only with data
	marks        marks
	tickets      ticketCount
	tally        tally

	visited Use    // see VisitedUse
	dice    uint64 // of Candidates

	candidate    Candidate
	entryScratch []entry
	keyScratch   []byte
	dataScratch  []byte
	blockScratch []*arenaBlock
}

// An entry is one that is being moved.
type entry struct {
	hash     uint64
	value    int64
	record   uint32
	use      Use
	isVictim bool // of Candidates.Evict
}

// moves counts what rebuilds have moved since the table was made: the bound on one operation is tested by it.
type moves struct{ entries, bytes int }

// New returns an empty table. The hash arguments of the other methods must be hash(key); the table itself calls hash
// only to move entries and to scan.
func New(hash func(key []byte) uint64) *Table {
	t := &Table{hash: hash}
	t.Clear()
	return t
}

// Clear empties the table. It takes the same time for any number of entries: GiveBack returns the memory later.
func (t *Table) Clear() {
	leaving := append(append(t.leaving, t.groupPool.slabs...), t.arenaPool.slabs...)
	*t = Table{
		hash: t.hash, directory: []*segment{newSegment(0, 0, t.hasData)}, deepest: 1, segments: 1,
		leaving: leaving, leavingBytes: t.leavingBytes + t.groupPool.bytes + t.arenaPool.bytes,
		moves: t.moves, rebuilds: t.rebuilds + 1, reclaimed: t.reclaimed, hasData: t.hasData,
		tickets: ticketCount{tell: t.tickets.tell}, tally: tally{includes: t.tally.includes},
	}
}

// TellReclaimed has the table call a function for each dead entry just before it removes it, except in Delete and Clear; nil ends
// that. The key is valid only during the call, in which the table must not be used.
func (t *Table) TellReclaimed(reclaimed func(key []byte)) { t.reclaimed = reclaimed }

// segmentOf returns the segment of the entries with this hash.
func (t *Table) segmentOf(hash uint64) *segment { return t.directory[t.index(position(hash))] }

// segmentAt returns the segment at a cursor of Evict.
func (t *Table) segmentAt(cursor uint64) *segment {
	return t.directory[t.index(cursor&(1<<positionBits-1))]
}

// index returns where in the directory the segment of the position is. The remainder spares the shift a range check.
func (t *Table) index(position uint64) uint64 { return position >> ((positionBits - t.depth) % 64) }

// EntryBytes returns how much of a full table's memory an entry with a key of that length takes. What a table has to
// spare for growth comes on top; Bytes includes it.
func EntryBytes(keyBytes int) int { return slotBytes + recordBytes(keyBytes) }

const slotBytes = int(unsafe.Sizeof(group{})) / slotsPerGroup

// Len returns the number of entries, including dead ones that have not been removed yet.
func (t *Table) Len() int { return t.entries }

// UsedBytes returns how much memory the entries' blocks use. It drops as soon as entries are evicted, and Bytes follows within
// a round of the sweep.
func (t *Table) UsedBytes() int {
	return t.groupPool.used*int(unsafe.Sizeof(groupBlock{})) + t.arenaPool.used*arenaBlockBytes
}

// Bytes returns how much of the system's memory the table holds, in slabs and on Go's heap. It takes the same time for any
// table.
func (t *Table) Bytes() int {
	const (
		pointerBytes = 8
		// A slab has a number, and what pool, slab and the runtime know of it.
		slabBytes    = 160
		segmentBytes = int(unsafe.Sizeof(segment{}))
	)
	listedBytes := 0
	if t.arenaPool.used > t.segments*listedArenaBlocks {
		listedBytes = 2 * pointerBytes // such lists are on the heap, and grow by doubling
	}
	slabs := len(t.groupPool.slabs) + len(t.arenaPool.slabs) + len(t.leaving)
	return t.groupPool.bytes + t.arenaPool.bytes + t.leavingBytes + slabs*slabBytes +
		t.arenaPool.used*listedBytes + t.segments*segmentBytes + len(t.directory)*pointerBytes +
		cap(t.entryScratch)*int(unsafe.Sizeof(entry{})) + cap(t.keyScratch) + cap(t.blockScratch)*pointerBytes +
		cap(t.dataScratch) + int(unsafe.Sizeof(*t))
}
