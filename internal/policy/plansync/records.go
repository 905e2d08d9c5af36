package plansync

import (
	"encoding/binary"
	"iter"
	"strings"
)

// blockBytes is the step in which a recordList grows.
const blockBytes = 64 << 10

// A record is a number and some strings.
type record struct {
	number int64
	fields []string
}

// A recordList packs records into blocks. Unlike a slice of structs, it takes about one byte beside
// each string, is not copied when it grows, and has almost no pointers for the collector to follow.
type recordList struct {
	blocks  []*strings.Builder
	count   int
	scratch []byte
}

// add appends a record, and returns its position for at.
func (l *recordList) add(number int64, fields ...string) (position int64) {
	packed := binary.AppendUvarint(l.scratch[:0], uint64(number))
	packed = binary.AppendUvarint(packed, uint64(len(fields)))
	for _, field := range fields {
		packed = append(binary.AppendUvarint(packed, uint64(len(field))), field...)
	}
	last := len(l.blocks) - 1
	if last < 0 || l.blocks[last].Len()+len(packed) > blockBytes {
		l.blocks, last = append(l.blocks, &strings.Builder{}), last+1
		l.blocks[last].Grow(max(blockBytes, len(packed)))
	}
	position = int64(last)*blockBytes + int64(l.blocks[last].Len())
	l.blocks[last].Write(packed)
	l.scratch = packed
	l.count++
	return position
}

// at returns a record whose strings share the list's memory.
func (l *recordList) at(position int64) record {
	r, _ := unpack(l.blocks[position/blockBytes].String()[position%blockBytes:])
	return r
}

// all returns the records in their order, with their positions.
func (l *recordList) all() iter.Seq2[int64, record] {
	return func(yield func(int64, record) bool) {
		for i, block := range l.blocks {
			for offset := 0; offset < block.Len(); {
				r, size := unpack(block.String()[offset:])
				if !yield(int64(i)*blockBytes+int64(offset), r) {
					return
				}
				offset += size
			}
		}
	}
}

// drain returns the records in their order and empties the list. It frees each block on the way, so
// that another list can grow into that memory.
func (l *recordList) drain() iter.Seq[record] {
	return func(yield func(record) bool) {
		for position, r := range l.all() {
			l.blocks[position/blockBytes] = nil
			if !yield(r) {
				break
			}
		}
		*l = recordList{}
	}
}

func unpack(packed string) (r record, size int) {
	next := func() int64 {
		n, width := binary.Uvarint([]byte(packed[size:min(size+binary.MaxVarintLen64, len(packed))]))
		size += width
		return int64(n)
	}
	r.number = next()
	r.fields = make([]string, next())
	for i := range r.fields {
		length := int(next())
		r.fields[i], size = packed[size:size+length], size+length
	}
	return r, size
}

// packBool returns a field that is empty for false.
func packBool(b bool) string {
	if b {
		return "y"
	}
	return ""
}
