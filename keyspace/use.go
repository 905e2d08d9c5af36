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

// Mark records the entry's latest use.
func (e Entry) Mark(use Use) { e.group.setUse(e.slot, use) }

// Use returns the entry's use, or 0 if it does not exist.
func (e Entry) Use() Use {
	if !e.Exists() {
		return 0
	}
	return e.group.use(e.slot)
}

// VisitedUse returns the use of the entry that an Evicted or a TicketFilter is being called for, or the
// Visitor of EachAt or Both.ScanSegment.
func (t *Table) VisitedUse() Use { return t.visited }

// VisitedUse is Table.VisitedUse.
func (s *Strings) VisitedUse() Use { return s.table.visited }
