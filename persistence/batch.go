package persistence

import (
	"bytes"

	"github.com/cellserver/cellserver/internal/eviction"
)

// Batch collects the effects on one shard's keys until they go to a log. It keeps only the last effect on each key, so a key
// that changes a thousand times costs one record. The zero value is an empty batch. It belongs to the shard's owner, since
// effects must arrive in the order in which they were applied.
type Batch struct {
	records []record
	slots   []uint32 // a hash table of positions in records, plus one; 0: free. Its length is a power of two
	keys    []byte   // of all records
	spans   []span   // of the records, by position, up to the last one that has had a string
	values  []byte   // of all spans
	epoch   uint64   // of the log when the batch was last empty

	level eviction.Level // that Set and SetString give their keys
}

// record says that a key has this TAT or string, or is gone.
type record struct {
	hash      uint64
	deadline  int64 // the TAT, or the expiry of a string
	keyStart  uint32
	keyLength uint16
	db        uint8
	effect    effect
}

// An effect is one of the constants, and above that the key's level. So a record takes 24 bytes.
type effect uint8

const levelShift = 2

func (e effect) with(level eviction.Level) effect { return e | effect(level)<<levelShift }
func (e effect) level() eviction.Level            { return eviction.Level(e >> levelShift) }
func (e effect) kind() effect                     { return e % (1 << levelShift) }

const (
	setsTAT effect = iota
	setsString
	deletes
)

const (
	// fullRecords and fullKeyBytes are how much a batch holds, at most by the effects of one pass more, before the log takes it,
	// whatever the policy: about a megabyte. If new keys come by the hundred thousand, they must not fill the memory.
	// Strings count as keys do.
	fullRecords  = 1 << 14
	fullKeyBytes = 1 << 20
	// minSlots is the size of the first table.
	minSlots = 64
	// keptRecords is the largest batch whose memory is reused after it has been written.
	keptRecords = 2 * fullRecords
	// keptSlotsPerRecord keeps small batches from clearing the table of an earlier, large one each time.
	keptSlotsPerRecord = 1024
)

// Set records that the key has this TAT. The hash is any function of the key's bytes.
func (b *Batch) Set(db int, hash uint64, key []byte, tatNanos int64) {
	i := b.position(db, hash, key)
	b.records[i].deadline, b.records[i].effect = tatNanos, setsTAT.with(b.level)
}

// Delete records that the key is gone.
func (b *Batch) Delete(db int, hash uint64, key []byte) {
	i := b.position(db, hash, key)
	b.records[i].effect = deletes
}

// Flush drops the effects on a database that is emptied. The emptying itself has to be recorded elsewhere.
func (b *Batch) Flush(db int) {
	b.flushSpans(db)
	kept := b.records[:0]
	for _, r := range b.records {
		if int(r.db) != db {
			kept = append(kept, r)
		}
	}
	b.records = kept
	b.rehash(len(b.slots))
}

// Len returns how many keys have effects in the batch.
func (b *Batch) Len() int { return len(b.records) }

// bytes is about how much memory the batch takes: each record has its place in a table too.
func (b *Batch) bytes() int { return len(b.keys) + len(b.values) + 40*len(b.records) + 12*len(b.spans) }

func (b *Batch) isFull() bool {
	return len(b.records) >= fullRecords || len(b.keys)+len(b.values) >= fullKeyBytes
}

// position returns where the key's record is, creating it if necessary.
func (b *Batch) position(db int, hash uint64, key []byte) int {
	if len(b.records) >= len(b.slots)/2 {
		b.rehash(max(minSlots, 2*len(b.slots)))
	}
	mask := uint64(len(b.slots) - 1)
	slot := scatter(hash) & mask
	for ; b.slots[slot] != 0; slot = (slot + 1) & mask {
		r := &b.records[b.slots[slot]-1]
		if r.hash == hash && int(r.db) == db && bytes.Equal(b.key(r), key) {
			return int(b.slots[slot] - 1)
		}
	}
	b.records = append(b.records, record{hash: hash, db: uint8(db), keyStart: uint32(len(b.keys)), keyLength: uint16(len(key))})
	b.slots[slot] = uint32(len(b.records))
	b.keys = append(b.keys, key...)
	return len(b.records) - 1
}

func (b *Batch) key(r *record) []byte {
	return b.keys[r.keyStart : r.keyStart+uint32(r.keyLength)]
}

// scatter mixes a hash, some bits of which are the same for all keys of a shard.
func scatter(hash uint64) uint64 {
	hash *= 0x9e3779b97f4a7c15
	return hash ^ hash>>32
}

func (b *Batch) rehash(slots int) {
	if slots == len(b.slots) {
		clear(b.slots)
	} else {
		b.slots = make([]uint32, slots)
	}
	mask := uint64(slots - 1)
	for i, r := range b.records {
		slot := scatter(r.hash) & mask
		for b.slots[slot] != 0 {
			slot = (slot + 1) & mask
		}
		b.slots[slot] = uint32(i) + 1
	}
}

// absorb adds the effects of a later batch.
func (b *Batch) absorb(later *Batch) {
	for i := range later.records {
		r := &later.records[i]
		b.level = r.effect.level()
		switch r.effect.kind() {
		case setsTAT:
			b.Set(int(r.db), r.hash, later.key(r), r.deadline)
		case setsString:
			b.SetString(int(r.db), r.hash, later.key(r), later.value(i), r.deadline)
		case deletes:
			b.Delete(int(r.db), r.hash, later.key(r))
		}
	}
	b.level = eviction.Unknown
}

// empty drops all effects but keeps the memory, unless there is a lot of it.
func (b *Batch) empty() {
	if len(b.records) > keptRecords || len(b.keys)+len(b.values) > 2*fullKeyBytes {
		*b = Batch{}
		return
	}
	if len(b.slots) > keptSlotsPerRecord*max(1, len(b.records)) {
		b.slots = nil
	}
	b.records, b.keys = b.records[:0], b.keys[:0]
	b.spans, b.values = b.spans[:0], b.values[:0]
	clear(b.slots)
}
