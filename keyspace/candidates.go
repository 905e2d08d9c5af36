package keyspace

// Candidates are the entries of a table that may be evicted, for a caller who chooses among them itself.
// Its methods work on one segment, and return the cursor of the next, or 0 after the last. The functions
// that they call must not use the table.
type Candidates struct {
	table        *Table
	strings      *Strings // nil for a Table
	expiringOnly bool
	markedOnly   bool
}

// A Candidate is valid during the call that gets it.
type Candidate struct {
	Key, Data []byte // Data is nil in a Table
	Deadline  int64
	Use       Use
	Hash      uint64
}

// sampleBits are the low bits of a hash, which say whether its entry is in a sample. The highest of them
// choose the home group, so a sample lies in the first groups of each segment.
const sampleBits = 23

// SampledBytes returns how many bytes the entry stands for in a Sample with that stride, or 0 if it is
// not in it.
func (c *Candidate) SampledBytes(stride int) int64 {
	bytes := EntryBytes(len(c.Key))
	if c.Data != nil {
		bytes += dataHeaderBytes + len(c.Data)
	}
	if c.Hash%(1<<sampleBits)*uint64(stride) >= uint64(bytes)<<sampleBits {
		return 0
	}
	return int64(max(bytes, stride))
}

// Candidates returns all entries.
func (t *Table) Candidates() Candidates { return Candidates{table: t} }

// Candidates returns the entries that Evict may remove.
func (s *Strings) Candidates(expiringOnly bool) Candidates {
	return Candidates{table: &s.table, strings: s, expiringOnly: expiringOnly}
}

// Marked returns those of the candidates whose use is not 0.
func (c Candidates) Marked() Candidates {
	c.markedOnly = true
	return c
}

// load returns an entry as a Candidate, or nil if it is none.
func (c Candidates) load(s *segment, e *entry) *Candidate {
	t := c.table
	if c.markedOnly && e.use == 0 || s.hasData && !t.mayEvict(s, e.record, e.value, c.expiringOnly) {
		return nil
	}
	loaded := &t.candidate
	loaded.Key, loaded.Data = s.arena.key(e.record, &t.keyScratch), t.dataOf(s, e.record)
	loaded.Deadline, loaded.Use, loaded.Hash = e.value, e.use, e.hash
	return loaded
}

// Sample visits some entries, alive or dead: about one for every stride bytes, and the same ones each
// time. It also returns how many entries it has read.
func (c Candidates) Sample(cursor uint64, stride int, visit func(c *Candidate, bytes int64)) (next uint64, read int) {
	t, s := c.table, c.table.segmentAt(cursor)
	groups := len(s.groups) * groupsPerBlock
	lastHome := groups * (slotBytes + s.longestRecord()) / max(1, stride)
	for at, isPassed := 0, false; at < groups && (at <= lastHome || isPassed); at++ {
		g := &s.groups[at/groupsPerBlock][at%groupsPerBlock]
		// Probes go on from either group of a pair, and may enter the next pair at its second.
		isPassed = g.passed() || at%2 == 0 && isPassed
		for m := g.full(); m != 0; m = m.rest() {
			slot := m.first()
			if at > lastHome && !g.displaced(slot) {
				continue
			}
			read++
			if candidate := c.load(s, &entry{value: g.values[slot], record: g.record(slot), use: g.use(slot)}); candidate != nil {
				candidate.Hash = t.hash(candidate.Key)
				if bytes := candidate.SampledBytes(stride); bytes > 0 {
					visit(candidate, bytes)
				}
			}
		}
	}
	return s.end() & (1<<positionBits - 1), read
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
