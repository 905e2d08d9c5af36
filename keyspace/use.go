package keyspace

// A Use is what the table remembers of how an entry was used lately, in two bits. Callers raise it
// with Entry.Mark, Age lowers it, and Evict with the order StaleOnly removes the lowest.
type Use uint8

// The uses, from the first to be evicted to the last.
const (
	Stale   Use = iota // not used since it was aged
	Fresh              // inserted lately, and not used again
	Reused             // used again after its insertion
	Favored            // used in a way that the caller values more

	uses = iota
)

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

// Use returns the entry's use, or Fresh if it does not exist.
func (e Entry) Use() Use {
	if !e.Exists() {
		return Fresh
	}
	return e.group.use(e.slot)
}

// VisitedUse returns the use of the entry that an Evicted or a TicketFilter is being called for, or the
// Visitor of EachAt or Both.ScanSegment.
func (t *Table) VisitedUse() Use { return t.visited }

// VisitedUse is Table.VisitedUse.
func (s *Strings) VisitedUse() Use { return s.table.visited }

// Aging lowers the uses of entries as far as needed to keep some of them Stale. Its caller visits
// all segments of its tables in rounds. Each round counts the uses, and the counts decide what the
// next round lowers, so a small table of busy keys does not age while a large one is flooded.
//
// The zero Aging is ready; its first round only counts.
type Aging struct {
	counted [uses]int // in this round, after lowering
	lowered Use       // this round lowers each use up to this one by a step
}

// NextRound ends a round.
//
// Reused and Favored entries age only while they are over three quarters of all, so no number of
// keys that are used once can push them out. Fresh entries age once they outnumber the Stale ones.
// That gives a new key time for its second use, and leaves Evict a choice among the Stale.
func (a *Aging) NextRound() {
	protected := a.counted[Reused] + a.counted[Favored]
	switch {
	case protected > 3*(a.counted[Stale]+a.counted[Fresh]):
		a.lowered = Favored
	case a.counted[Fresh] > a.counted[Stale]:
		a.lowered = Fresh
	default:
		a.lowered = Stale
	}
	a.counted = [uses]int{}
}

// Age visits the segment at a cursor of Evict for the current round.
func (t *Table) Age(cursor uint64, aging *Aging) { t.age(cursor, false, aging) }

func (t *Table) age(cursor uint64, expiringOnly bool, aging *Aging) {
	s := t.segmentAt(cursor)
	for _, block := range s.groups {
		for i := range block {
			g := &block[i]
			for m := g.full(); m != 0; m = m.rest() {
				if s.hasData && !t.mayEvict(s, g.record(m.first()), g.values[m.first()], expiringOnly) {
					continue
				}
				use := g.use(m.first())
				if Stale < use && use <= aging.lowered {
					use--
					g.setUse(m.first(), use)
				}
				aging.counted[use]++
			}
		}
	}
}
