package persistence

import (
	"encoding/binary"
	"math/bits"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/replication/revision"
)

// An encoder encodes effects as the blocks of a compact increment.
type encoder struct {
	seed   uint32 // of the file
	header blockHeader

	buf      []byte
	finished int    // buf[:finished] are finished blocks; the rest, if any, is the open one
	db       int    // selected in the open block
	lastKey  []byte // of the open block; it belongs to a batch
}

// begin prepares for blocks that are written at this time, to a file whose first syncedBytes are safe on disk.
func (e *encoder) begin(clockNanos, syncedBytes int64) {
	*e = encoder{seed: e.seed, buf: e.buf[:0], header: blockHeader{clockNanos: clockNanos, syncedBytes: syncedBytes}}
}

// drop forgets the finished blocks.
func (e *encoder) drop() {
	e.buf, e.finished = append(e.buf[:0], e.buf[e.finished:]...), 0
}

// record begins a record, and before it a block if none is open.
func (e *encoder) record(kind recordKind, level eviction.Level) {
	if len(e.buf) == e.finished {
		e.buf = append(e.buf, make([]byte, blockHeaderBytes)...)
	}
	e.buf = append(e.buf, byte(kind)|byte(level)<<kindBits)
}

// batch appends some of the batch's effects.
func (e *encoder) batch(b *Batch, from, to int) {
	for i := from; i < to; i++ {
		r := &b.records[i]
		if int(r.db) != e.db {
			e.db = int(r.db)
			e.numbers(selectRecord, uint64(r.db))
		}
		switch r.effect.kind() {
		case setsTAT:
			e.record(tatRecord, r.effect.level())
			e.buf = binary.LittleEndian.AppendUint64(e.appendKey(b.key(r)), uint64(r.deadline))
		case setsString:
			e.record(stringRecord, r.effect.level())
			e.buf = binary.LittleEndian.AppendUint64(e.appendKey(b.key(r)), uint64(r.deadline))
			e.buf = appendBytes(e.buf, b.value(i))
		case deletes:
			e.record(deleteRecord, 0)
			e.buf = e.appendKey(b.key(r))
		}
		if len(e.buf)-e.finished >= splitBlockBytes {
			e.end()
		}
	}
}

// appendKey returns buf with a key, of which it leaves out the beginning and the end that the last one has too.
func (e *encoder) appendKey(key []byte) []byte {
	head := sharedHead(key, e.lastKey, min(len(key), len(e.lastKey), maxSharedBytes))
	tail := sharedTail(key, e.lastKey, min(len(key)-head, len(e.lastKey), maxSharedBytes))
	e.lastKey = key
	return appendBytes(append(e.buf, byte(head), byte(tail)), key[head:len(key)-tail])
}

// sharedHead returns how many of their first bytes a and b have in common, up to a limit that neither is shorter than.
func sharedHead(a, b []byte, limit int) (n int) {
	for ; n+8 <= limit; n += 8 {
		if differs := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); differs != 0 {
			return n + bits.TrailingZeros64(differs)/8
		}
	}
	for n < limit && a[n] == b[n] {
		n++
	}
	return n
}

// sharedTail is sharedHead for their last bytes.
func sharedTail(a, b []byte, limit int) (n int) {
	for n < limit && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}

func appendBytes(dst, bytes []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(bytes))), bytes...)
}

// numbers appends a record that consists of numbers.
func (e *encoder) numbers(kind recordKind, numbers ...uint64) {
	e.record(kind, 0)
	for _, n := range numbers {
		e.buf = binary.AppendUvarint(e.buf, n)
	}
}

// flush records that a database was emptied.
func (e *encoder) flush(db int) {
	e.numbers(flushRecord, uint64(db))
	e.endFull()
}

// swap records that two databases were swapped.
func (e *encoder) swap(a, b int) {
	e.numbers(swapRecord, uint64(a), uint64(b))
	e.endFull()
}

// script appends a record of package scriptlog, of which the last word says all.
func (e *encoder) script(words [][]byte) {
	e.record(scriptRecord, 0)
	e.buf = appendBytes(e.buf, words[len(words)-1])
	e.endFull()
}

// offset records a replication offset.
func (e *encoder) offset(offset int64) { e.numbers(offsetRecord, uint64(offset)) }

// revision records the revision of the keys.
func (e *encoder) revision(r revision.Revision) {
	e.numbers(revisionRecord, uint64(r.Lineage), r.Term, uint64(r.Offset), r.Alone)
}

// endFull finishes the block if it is large enough.
func (e *encoder) endFull() {
	if len(e.buf)-e.finished >= blockBytes {
		e.end()
	}
}

// end finishes the block, if one is open.
func (e *encoder) end() {
	block := e.buf[e.finished:]
	if len(block) == 0 {
		return
	}
	e.header.bytes = len(block) - blockHeaderBytes
	e.header.put(block, e.seed)
	e.finished, e.db, e.lastKey = len(e.buf), 0, nil // so that each block can be read on its own
}
