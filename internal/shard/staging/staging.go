package staging

import (
	"encoding/binary"
	"unsafe"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/slab"
)

const (
	// partitions divide 20 million short keys into parts of under 3 MB, which a cache holds.
	partitions = 256
	// partitionShift selects the first bits of a key's position in a table: see package keyspace.
	partitionShift = 40

	// An entry is: hash uint64 | deadline int64 | database, level and stringFlag | key | data, if it has any.
	// Key and data each follow their length, a uvarint.
	fixedBytes     = 17
	maxHeaderBytes = fixedBytes + 2*binary.MaxVarintLen16
	stringFlag     = 0x80
	levelShift     = 4

	// MaxBytes is the most that the key and the data of an entry may have together. Longer ones could
	// leave half of each slab unused.
	MaxBytes = slab.Bytes / 3
)

// An Entry is a key with its value.
type Entry struct {
	DB       int // below 16
	Level    eviction.Level
	Hash     uint64
	Deadline int64 // a TAT, or the expiry of a string
	IsString bool
	Key      []byte
	Data     []byte // of a string
}

// An Area holds entries. The zero Area is empty. It is for one goroutine at a time.
type Area struct {
	partitions [partitions]Partition
	bytes      int
}

// A Partition holds the entries of one range of positions, in the order in which they were added.
type Partition struct {
	area  *Area
	slabs []filledSlab
}

type filledSlab struct {
	*slab.Slab
	entries []byte
}

// Bytes returns how much memory the entries take.
func (a *Area) Bytes() int { return a.bytes }

// Of returns the partition for the keys with this hash.
func (a *Area) Of(hash uint64) *Partition {
	p := &a.partitions[hash>>partitionShift%partitions]
	p.area = a
	return p
}

// First returns the first partition that has entries, or nil.
func (a *Area) First() *Partition {
	for i := range a.partitions {
		if p := &a.partitions[i]; !p.IsEmpty() {
			return p
		}
	}
	return nil
}

// Add copies an entry of at most MaxBytes into its partition.
func (a *Area) Add(e *Entry) {
	p := a.Of(e.Hash)
	if p.IsEmpty() || len(p.last().entries)+maxHeaderBytes+len(e.Key)+len(e.Data) > slab.Bytes {
		// A huge page would be shared by many partitions, and stay until the last of them is stored.
		s := slab.TakeBrief()
		p.slabs = append(p.slabs, filledSlab{s, unsafe.Slice((*byte)(s.Memory()), slab.Bytes)[:0]})
	}
	last := p.last()
	b := binary.LittleEndian.AppendUint64(last.entries, e.Hash)
	b = binary.LittleEndian.AppendUint64(b, uint64(e.Deadline))
	head := byte(e.DB) | byte(e.Level)<<levelShift
	if e.IsString {
		b = appendBytes(appendBytes(append(b, head|stringFlag), e.Key), e.Data)
	} else {
		b = appendBytes(append(b, head), e.Key)
	}
	a.bytes += len(b) - len(last.entries)
	last.entries = last.entries[:len(b)]
}

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func (p *Partition) last() *filledSlab { return &p.slabs[len(p.slabs)-1] }

// IsEmpty reports whether the partition has no entries.
func (p *Partition) IsEmpty() bool { return len(p.slabs) == 0 }

// Each visits all entries in order. An entry is valid during its visit.
func (p *Partition) Each(visit func(*Entry)) {
	for _, s := range p.slabs {
		each(s.entries, visit)
	}
}

// Shift visits the first entries, 64 KiB at most, and frees their memory. The partition must not be empty.
func (p *Partition) Shift(visit func(*Entry)) {
	slab.Prepare(slab.Bytes) // for the tables that get them
	each(p.slabs[0].entries, visit)
	p.freeFirst()
}

// Clear drops all entries.
func (a *Area) Clear() {
	for p := a.First(); p != nil; p = a.First() {
		p.freeFirst()
	}
}

func (p *Partition) freeFirst() {
	p.area.bytes -= len(p.slabs[0].entries)
	p.slabs[0].Free()
	p.slabs[0] = filledSlab{}
	p.slabs = p.slabs[1:]
}

func each(b []byte, visit func(*Entry)) {
	var e Entry
	for len(b) > 0 {
		e.Hash, e.Deadline = binary.LittleEndian.Uint64(b), int64(binary.LittleEndian.Uint64(b[8:]))
		e.DB, e.Level, e.IsString = int(b[16]%(1<<levelShift)), eviction.Level(b[16]&^stringFlag>>levelShift), b[16]&stringFlag != 0
		if e.Key, b = cutBytes(b[fixedBytes:]); e.IsString {
			e.Data, b = cutBytes(b)
		} else {
			e.Data = nil
		}
		visit(&e)
	}
}

func cutBytes(b []byte) (first, rest []byte) {
	length, n := binary.Uvarint(b)
	return b[n : n+int(length)], b[n+int(length):]
}
