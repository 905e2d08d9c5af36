package keyspace

import "math"

// Never is the deadline of an entry that lives until it is deleted.
const Never = math.MaxInt64

// Strings is a table in which each entry has up to MaxDataBytes of data besides its deadline. It is
// a Table whose records are longer, and has the same bounds on the work of one operation. Keys have
// the same cursors in all tables with one hash.
//
// A Strings is for one goroutine at a time.
type Strings struct {
	table   Table
	lasting int    // entries whose deadline is Never
	scratch []byte // for data that lies across blocks
	endings endings
}

// NewStrings is New for a table with data.
func NewStrings(hash func(key []byte) uint64) *Strings {
	s := &Strings{table: Table{hash: hash, hasData: true}}
	s.table.Clear()
	return s
}

// A StringEntry refers to a key's slot and data until the table is changed. The deadline must not
// be written through it.
type StringEntry struct {
	Entry
	segment *segment
}

// Find returns the key's entry, alive or dead, if it has one.
func (s *Strings) Find(hash uint64, key []byte) StringEntry {
	var place Place
	return s.FindAt(&place, hash, key)
}

// FindAt is Find for a caller who may know the key's place already. The place must not be nil.
func (s *Strings) FindAt(place *Place, hash uint64, key []byte) StringEntry {
	entry := s.table.EntryAt(place, hash, key)
	return StringEntry{entry, place.segment}
}

// IsIn reports whether a place, which may be nil, was last located in that table.
func (p *Place) IsIn(s *Strings) bool { return p != nil && p.table == &s.table }

// DataBytes returns the length of Data, without copying any.
func (s *Strings) DataBytes(e StringEntry) int {
	a := &e.segment.arena
	return a.usedBytes(a.dataHeader(e.group.record(e.slot)))
}

// Data returns the data of an entry that exists. It is never nil. It is valid until the next call
// that returns data or changes the table, and must be copied before it is passed to Put.
func (s *Strings) Data(e StringEntry) []byte {
	return e.segment.arena.data(e.group.record(e.slot), &s.scratch)
}

// Put gives a key that data, deadline and use. old is what Find returned for the key. With pin, Evict
// leaves the entry alone until the next Put. Put panics on a key longer than MaxKeyBytes and on data
// longer than MaxDataBytes.
func (s *Strings) Put(old StringEntry, hash uint64, key, data []byte, deadline, now int64, use Use, pin bool) {
	if len(key) > MaxKeyBytes || len(data) > MaxDataBytes {
		panic("keyspace: Put of a key or of data that is too long")
	}
	s.count(deadline, +1)
	room := roomFor(len(data))
	if old.Exists() {
		s.count(*old.Value(), -1)
		a, record := &old.segment.arena, old.group.record(old.slot)
		oldRoom := a.uint16At(a.dataHeader(record))
		if fits(len(data), oldRoom) {
			mayChangeClass := pin || s.table.classBytes[pinned] > 0 || (deadline == Never) != (*old.Value() == Never)
			if mayChangeClass {
				s.table.countBytes(old.segment, record, *old.Value(), -1)
			}
			a.writeData(record, data, pin)
			s.Mark(old, use)
			if *old.Value() = deadline; mayChangeClass {
				s.table.countBytes(old.segment, record, deadline, +1)
			}
			return
		}
		if !pin || deadline != Never { // what is kept for good seldom grows again
			room = roomAfter(len(data), oldRoom)
		}
		s.table.remove(old.segment, old.group, old.slot)
		s.table.entries--
	}
	s.insert(entry{hash: hash, value: deadline, use: use}, key, data, room, now, pin)
}

func (s *Strings) insert(e entry, key, data []byte, room int, now int64, pin bool) {
	s.endings.add(key)
	t := &s.table
	n := recordBytes(len(key)) + dataHeaderBytes + room
	segment, to := t.vacancyFor(t.segmentOf(e.hash), e.hash, len(key), n, now)
	before := segment.live
	if to.group.hasDisplaced() {
		t.removeDisplaced(segment, to.group, now)
	}
	e.record = t.recordFor(segment, to, key)
	if !to.spare {
		segment.arena.appendRoom(room, &t.arenaPool)
	}
	segment.arena.writeData(e.record, data, pin)
	t.countBytes(segment, e.record, e.value, +1)
	t.marks.add(e.use, slotBytes+n)
	segment.occupy(to.group, to.slot, e)
	t.entries += int(segment.live - before)
	t.checkAfter(segment)
}

func (s *Strings) count(deadline int64, change int) {
	if deadline == Never {
		s.lasting += change
	}
}

// Delete removes the key's entry and reports whether there was one.
func (s *Strings) Delete(hash uint64, key []byte) bool {
	if e := s.Find(hash, key); e.Exists() {
		s.count(*e.Value(), -1)
		return s.table.Delete(hash, key)
	}
	return false
}

// Clear is Table.Clear.
func (s *Strings) Clear() {
	s.table.Clear()
	s.lasting, s.endings = 0, endings{}
}

// Len returns the number of entries, including dead ones that have not been removed yet.
func (s *Strings) Len() int { return s.table.entries }

// Lasting returns the number of entries whose deadline is Never.
func (s *Strings) Lasting() int { return s.lasting }

// StringBytes is EntryBytes for an entry with data of that length.
func StringBytes(keyBytes, dataBytes int) int {
	return EntryBytes(keyBytes) + dataHeaderBytes + roomFor(dataBytes)
}

// UsedBytes is Table.UsedBytes.
func (s *Strings) UsedBytes() int { return s.table.UsedBytes() }

// Bytes is Table.Bytes.
func (s *Strings) Bytes() int { return s.table.Bytes() + cap(s.scratch) }

// TellReclaimed is Table.TellReclaimed.
func (s *Strings) TellReclaimed(reclaimed func(key []byte)) { s.table.TellReclaimed(reclaimed) }

// Sweep is Table.Sweep.
func (s *Strings) Sweep(cursor uint64, now int64, budget int) (next uint64, looked, removed int) {
	return s.table.Sweep(cursor, now, budget)
}

// GiveBack is Table.GiveBack.
func (s *Strings) GiveBack() (more bool) { return s.table.GiveBack() }

// CanPack is Table.CanPack.
func (s *Strings) CanPack() bool { return s.table.CanPack() }

// Pack is Table.Pack.
func (s *Strings) Pack() { s.table.Pack() }

// Random is Table.Random.
func (s *Strings) Random(r uint64) (key []byte, deadline int64, ok bool) { return s.table.Random(r) }

// Evict is Table.Evict, but it removes no pinned entry, nor one whose deadline is Never if
// expiringOnly is set. It leaves a segment alone that has no others.
func (s *Strings) Evict(cursor uint64, now int64, expiringOnly bool, evicted Evicted) (next uint64, freedBytes int) {
	return s.table.evict(cursor, now, expiringOnly, func(hash uint64, key []byte, deadline int64) {
		s.count(deadline, -1)
		evicted(hash, key, deadline)
	})
}

// AddStrings is Add for a key in a table with data.
func (p *Preload) AddStrings(s *Strings, hash uint64, key []byte) *Place {
	place := p.Add(&s.table, hash, key)
	p.lengths[p.keys-1] += dataHeaderBytes + preloadedDataBytes
	return place
}

// AddRead is AddStrings for a key that will not be inserted. It returns the key's place, for FindAt.
func (p *Preload) AddRead(s *Strings, hash uint64, key []byte) *Place {
	p.reads |= 1 << p.keys
	return p.AddStrings(s, hash, key)
}

// preloadedDataBytes reaches into the next cache line where a short value may.
const preloadedDataBytes = 32
