package keyspace

import "unsafe"

// Candidates are the entries of a table that may be evicted, for a caller who chooses among them itself.
// Its methods work on one segment, and return the cursor of the next, or 0 after the last. The functions
// that they call must not use the table.
type Candidates struct {
	table        *Table
	strings      *Strings // nil for a Table
	expiringOnly bool
}

// A Candidate is valid during the call that gets it.
type Candidate struct {
	Key, Data []byte // Data is nil in a Table
	Deadline  int64
	Use       Use
}

// Candidates returns all entries.
func (t *Table) Candidates() Candidates { return Candidates{table: t} }

// Candidates returns the entries that Evict may remove.
func (s *Strings) Candidates(expiringOnly bool) Candidates {
	return Candidates{&s.table, s, expiringOnly}
}

// load returns an entry as a Candidate, or nil if it is none.
func (c Candidates) load(s *segment, e *entry) *Candidate {
	t := c.table
	if s.hasData && !t.mayEvict(s, e.record, e.value, c.expiringOnly) {
		return nil
	}
	loaded := &t.candidate
	loaded.Key, loaded.Data = s.arena.key(e.record, &t.keyScratch), t.dataOf(s, e.record)
	loaded.Deadline, loaded.Use = e.value, e.use
	return loaded
}

// Sample visits some entries, alive or dead: about one for every stride bytes, and at least a few. Each
// stands for a part of UsedBytes. It also returns how many entries it has read.
//
// It reads on until the entries are about as long as the segment's are on average. Otherwise it would
// miss a few long keys that take most of the memory.
func (c Candidates) Sample(cursor uint64, stride int, visit func(c *Candidate, bytes int64)) (next uint64, read int) {
	t, s := c.table, c.table.segmentAt(cursor)
	usedBytes := len(s.groups)*int(unsafe.Sizeof(groupBlock{})) + len(s.arena.blocks)*arenaBlockBytes
	meanBytes := slotBytes + s.arena.live()/max(1, int(s.live))
	entries, bytes, groups := t.entryScratch[:0], 0, uint64(len(s.groups)*groupsPerBlock)
	t.dice = scatter(t.dice)
	for i := range groups {
		at := (t.dice>>1 + i) % groups
		g := &s.groups[at/groupsPerBlock][at%groupsPerBlock]
		for m := g.full(); m != 0; m = m.rest() {
			slot := m.first()
			entries = append(entries, entry{value: g.values[slot], record: g.record(slot), use: g.use(slot)})
			bytes += slotBytes + s.recordBytes(g.record(slot))
		}
		if usual := len(entries) * meanBytes; len(entries) > usedBytes/stride && max(bytes-usual, usual-bytes) <= usual/8 {
			break
		}
	}
	t.entryScratch = entries
	for i := range entries {
		if candidate := c.load(s, &entries[i]); candidate != nil {
			visit(candidate, int64(slotBytes+s.recordBytes(entries[i].record))*int64(usedBytes)/int64(bytes))
		}
	}
	return s.end() & (1<<positionBits - 1), len(entries)
}

// evictedShare is the most that Candidates.Evict removes of a segment: one entry in so many.
const evictedShare = 6

// Evict removes the dead entries, and some of those that have one of the uses and that chooses accepts.
// It frees their memory at once.
func (c Candidates) Evict(
	cursor uint64, now int64, among [uses]bool, chooses func(hash uint64, c *Candidate) bool, evicted Evicted,
) (next uint64) {
	t, s := c.table, c.table.segmentAt(cursor)
	t.dropDead(s, now)
	if s.loose() || s.hasAny(func(e entry) bool { return among[e.use] }) {
		entries := t.gather(s)
		if victims := c.choose(s, entries, among, chooses); victims > 0 || s.loose() {
			for i := 0; c.strings != nil && i < victims; i++ {
				c.strings.count(entries[i].value, -1)
			}
			t.evictFirst(s, entries, victims, evicted)
		}
	}
	return s.end() & (1<<positionBits - 1)
}

// choose moves the victims to the front, and returns their number. They come from all over the segment,
// or its other groups would overflow when it shrinks.
func (c Candidates) choose(s *segment, entries []entry, among [uses]bool, chooses func(uint64, *Candidate) bool) (victims int) {
	n := uint64(len(entries))
	if n == 0 {
		return 0
	}
	c.table.dice = scatter(c.table.dice)
	at, step := c.table.dice%n, spreadingStep(n)
	for i := uint64(0); i < n && victims*evictedShare < len(entries); i++ {
		if e := &entries[at]; among[e.use] {
			if candidate := c.load(s, e); candidate != nil && chooses(e.hash, candidate) {
				e.isVictim = true
				victims++
			}
		}
		at += step
		if at >= n {
			at -= n
		}
	}
	return partition(entries, func(e entry) bool { return e.isVictim })
}

// spreadingStep returns a step that reaches each of n places in a circle once, and leaves small gaps
// meanwhile: the first from the golden section on that has no divisor in common with n.
func spreadingStep(n uint64) uint64 {
	for step := n * 618 / 1000; ; step++ {
		a, b := n, step
		for b != 0 {
			a, b = b, a%b
		}
		if a <= 1 {
			return step
		}
	}
}
