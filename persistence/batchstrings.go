package persistence

import "slices"

// A span is the place of a record's string in Batch.values.
type span struct{ start, length, room uint32 }

// SetString records that the key has a value that is not a TAT, and an expiry in Unix milliseconds
// or NoExpiry. A value takes the place of the key's last one, and a place that is too small is
// replaced by one of at least twice the size. So however often a key changes, it takes less than
// four times its longest value.
func (b *Batch) SetString(db int, hash uint64, key, value []byte, expiryMillis int64) {
	i := b.position(db, hash, key)
	b.records[i].deadline, b.records[i].effect = expiryMillis, setsString.with(b.level)
	if missing := i + 1 - len(b.spans); missing > 0 {
		b.spans = append(b.spans, make([]span, missing)...)
	}
	s := &b.spans[i]
	if s.length = uint32(len(value)); s.length > s.room {
		s.start, s.room = uint32(len(b.values)), max(s.length, 2*s.room)
		b.values = slices.Grow(b.values, int(s.room))[:s.start+s.room]
	}
	copy(b.values[s.start:], value)
}

// value returns the string of the record at a position.
func (b *Batch) value(i int) []byte {
	s := b.spans[i]
	return b.values[s.start : s.start+s.length]
}

// flushSpans drops the spans of the records that Flush is about to drop.
func (b *Batch) flushSpans(db int) {
	kept := b.spans[:0]
	for i, s := range b.spans {
		if int(b.records[i].db) != db {
			kept = append(kept, s)
		}
	}
	if b.spans = kept; len(kept) == 0 {
		b.values = b.values[:0]
	}
}
