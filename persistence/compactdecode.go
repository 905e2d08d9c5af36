package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/replication/revision"
)

// A decodedRecord is a record of a compact increment. Its kind says which fields are set.
type decodedRecord struct {
	kind     recordKind
	level    eviction.Level
	db       int
	key      []byte
	value    []byte // a string, or the last word of a script's record
	number   int64  // a TAT, a string's expiry, the other database of a swap, or a replication offset
	revision revision.Revision
}

// A decoder reads the records of one block after another. It copies keys and values, so that they outlive
// the block, until reuse is called.
type decoder struct {
	rest    []byte // of the block
	db      int
	lastKey []byte
	copies  []byte
	err     error // the first fault in the block
}

var errRecordEnd = errors.New("a block ends in the middle of a record")

// begin turns to the records of the next block.
func (d *decoder) begin(records []byte) { *d = decoder{rest: records, copies: d.copies} }

// reuse says that the records so far are no longer needed.
func (d *decoder) reuse() {
	d.copies = append(d.copies[:0], d.lastKey...)
	d.lastKey = d.copies
}

// next reads the next record other than a selectRecord. It returns false at the end of the block, or with err set.
func (d *decoder) next(r *decodedRecord) bool {
	for len(d.rest) > 0 {
		r.kind, r.level, r.db = recordKind(d.rest[0]%(1<<kindBits)), eviction.Level(d.rest[0]>>kindBits), d.db
		if d.rest = d.rest[1:]; r.level >= levels {
			d.fail(fmt.Errorf("a record with the eviction level %d", r.level))
		}
		switch r.kind {
		case tatRecord:
			r.key, r.number = d.key(), d.time()
		case stringRecord:
			r.key, r.number, r.value = d.key(), d.time(), d.value(MaxStringBytes)
		case deleteRecord:
			r.key = d.key()
		case selectRecord:
			d.db = d.database()
			continue
		case flushRecord:
			r.db = d.database()
		case swapRecord:
			r.db, r.number = d.database(), int64(d.database())
		case scriptRecord:
			r.value = d.value(MaxKeyBytes)
		case offsetRecord:
			r.number = int64(d.number(math.MaxInt64))
		case revisionRecord:
			r.revision = revision.Revision{
				Lineage: uint32(d.number(math.MaxUint32)), Term: d.number(math.MaxUint64),
				Offset: int64(d.number(math.MaxInt64)), Alone: d.number(math.MaxUint64),
			}
		default:
			d.fail(fmt.Errorf("a record of the unknown kind %d", r.kind))
		}
		return d.err == nil
	}
	return false
}

// fail ends the block.
func (d *decoder) fail(err error) {
	if d.rest = nil; d.err == nil {
		d.err = err
	}
}

// take returns the next n bytes, or nil.
func (d *decoder) take(n int) (taken []byte) {
	if n > len(d.rest) {
		d.fail(errRecordEnd)
		return nil
	}
	taken, d.rest = d.rest[:n], d.rest[n:]
	return taken
}

func (d *decoder) number(most uint64) uint64 {
	n, size := binary.Uvarint(d.rest)
	switch {
	case size == 0:
		d.fail(errRecordEnd)
	case size < 0 || n > most:
		d.fail(fmt.Errorf("a record has a length or number above its limit of %d", most))
	default:
		d.rest = d.rest[size:]
		return n
	}
	return 0
}

func (d *decoder) database() int { return int(d.number(math.MaxUint8)) }

func (d *decoder) time() int64 {
	if word := d.take(8); word != nil {
		return int64(binary.LittleEndian.Uint64(word))
	}
	return 0
}

func (d *decoder) value(maxBytes uint64) []byte {
	start := len(d.copies)
	d.copies = append(d.copies, d.take(int(d.number(maxBytes)))...)
	return d.copies[start:]
}

func (d *decoder) key() []byte {
	shared := d.take(2)
	if shared == nil {
		return nil
	}
	head, tail, last := int(shared[0]), int(shared[1]), d.lastKey
	if max(head, tail) > len(last) {
		d.fail(errors.New("a key shares more than the key before it has"))
		return nil
	}
	middle, start := d.take(int(d.number(uint64(MaxKeyBytes-head-tail)))), len(d.copies)
	d.copies = append(append(append(d.copies, last[:head]...), middle...), last[len(last)-tail:]...)
	d.lastKey = d.copies[start:]
	return d.lastKey
}
