package keyspace

// A Use is two bits that the table keeps with each entry for its caller. Package engine records there
// how much of its limit a key has spent, and Candidates.Evict selects entries by it.
type Use uint8

// uses is the number of different Uses.
const uses = 1 << useBits

// An Entry refers to a key's slot, for as long as a pointer from Find would. The zero Entry stands
// for a missing key.
type Entry struct {
	group *group
	slot  int
}

// Exists reports whether the table has the key, alive or dead. The other methods require that.
func (e Entry) Exists() bool { return e.group != nil }

// Value returns a pointer to the entry's value, as Find does.
func (e Entry) Value() *int64 { return &e.group.values[uint(e.slot)%slotsPerGroup] }

// Use returns the entry's use, or 0 if it does not exist.
func (e Entry) Use() Use {
	if !e.Exists() {
		return 0
	}
	return e.group.use(e.slot)
}

// Mark gives a use to the entry of a key of that length.
func (t *Table) Mark(e Entry, keyBytes int, use Use) {
	if old := e.group.use(e.slot); (old == 0) != (use == 0) {
		t.marks.move(old, use, EntryBytes(keyBytes))
	}
	e.group.setUse(e.slot, use)
}

// Mark gives an entry a use.
func (s *Strings) Mark(e StringEntry, use Use) {
	if old := e.group.use(e.slot); (old == 0) != (use == 0) {
		s.table.marks.move(old, use, slotBytes+e.segment.recordBytes(e.group.record(e.slot)))
	}
	e.group.setUse(e.slot, use)
}

// marks has the bytes of the slots and records of all entries with the use 0, and then of those with any other.
type marks [2]int

func (m *marks) add(use Use, bytes int) { m[min(use, 1)] += bytes }

func (m *marks) move(from, to Use, bytes int) {
	m.add(from, -bytes)
	m.add(to, bytes)
}

// FilledBytes returns what the slots and records of all entries take. Unlike UsedBytes, it follows each entry.
func (t *Table) FilledBytes() int { return t.marks[0] + t.marks[1] }

// FilledBytes is Table.FilledBytes.
func (s *Strings) FilledBytes() int { return s.table.FilledBytes() }

// UnmarkedBytes returns how much of UsedBytes belongs to the entries with the use 0, alive or dead. Unused
// space is shared out by the entries' sizes.
func (t *Table) UnmarkedBytes() int {
	unmarked, marked := t.marks[0], t.marks[1]
	if unmarked == 0 {
		return 0
	}
	return int(float64(t.UsedBytes()) * (float64(unmarked) / float64(unmarked+marked)))
}

// UnmarkedBytes is Table.UnmarkedBytes.
func (s *Strings) UnmarkedBytes() int { return s.table.UnmarkedBytes() }

// HasMarked reports whether any entry has a use other than 0.
func (t *Table) HasMarked() bool { return t.marks[1] > 0 }

// HasMarked is Table.HasMarked.
func (s *Strings) HasMarked() bool { return s.table.HasMarked() }

// UnmarkAll gives every entry the use 0. It reads no key, and takes about a millisecond for a million entries.
func (t *Table) UnmarkAll() {
	for at := uint64(0); t.HasMarked() && at < 1<<positionBits; at = t.segmentAt(at).end() {
		blocks := t.segmentAt(at).groups
		prefetchBlocks(blocks)
		for _, block := range blocks {
			for i := range block {
				block[i].clearUses()
			}
		}
	}
	t.marks = marks{t.marks[0] + t.marks[1], 0}
}

// UnmarkAll is Table.UnmarkAll.
func (s *Strings) UnmarkAll() { s.table.UnmarkAll() }

// VisitedUse returns the use of the entry that an Evicted or a TicketFilter is being called for, or the
// Visitor of EachAt or Both.ScanSegment.
func (t *Table) VisitedUse() Use { return t.visited }

// VisitedUse is Table.VisitedUse.
func (s *Strings) VisitedUse() Use { return s.table.visited }
