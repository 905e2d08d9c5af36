package keyspace

// A Tally counts some entries of a table, alive or dead, and the bytes of their keys.
type Tally struct{ Entries, KeyBytes int }

type tally struct {
	Tally
	includes func(data []byte) bool // nil: nothing is counted
}

// TallyPinned makes Tally count the pinned entries whose data passes a test. The table must be empty. The test must not use
// the table, and must always give the same answer for the same data, since it is asked again when the entry goes.
func (s *Strings) TallyPinned(includes func(data []byte) bool) { s.table.tally.includes = includes }

// Tally returns what TallyPinned has asked for.
func (s *Strings) Tally() Tally { return s.table.tally.Tally }

// countInTally is countBytes for a pinned entry.
func (t *Table) countInTally(s *segment, record uint32, change int) {
	if t.tally.includes != nil && t.tally.includes(t.dataOf(s, record)) {
		t.tally.Entries += change
		t.tally.KeyBytes += change * s.arena.keyBytes(record)
	}
}
