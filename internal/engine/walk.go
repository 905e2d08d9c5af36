package engine

import (
	"encoding/binary"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/keyspace"
)

// ScanValues calls visit for about count live keys of a database from cursor on and returns the next
// cursor. 0 begins, and 0 returned ends. A key that lives from the first call of such a walk to the
// last is visited once. The bytes of key and value are good until visit returns.
func (e *Engine) ScanValues(db int, cursor uint64, count int, visit func(key []byte, v Value)) (next uint64) {
	return e.both(db).Scan(cursor, count, func(key []byte, deadline int64, data []byte) {
		e.visitLive(key, deadline, data, visit)
	})
}

// ScanSegmentValues is ScanValues for as many entries as are cheapest to visit: up to 2,016, with
// about half a megabyte of keys and values at most.
func (e *Engine) ScanSegmentValues(db int, cursor uint64, visit func(key []byte, v Value)) (next uint64) {
	return e.both(db).ScanSegment(cursor, func(key []byte, deadline int64, data []byte) {
		e.visitLive(key, deadline, data, visit)
	})
}

// MostInSlot bounds the number of a hash slot's keys on a node of a cluster. It reads no key.
func (e *Engine) MostInSlot(slot int) int { return e.both(0).MostInSlot(slot) }

func (e *Engine) both(db int) keyspace.Both {
	return keyspace.Both{Table: e.databases[db], Strings: e.strings[db]}
}

func (e *Engine) visitLive(key []byte, deadline int64, data []byte, visit func(key []byte, v Value)) {
	switch {
	case data == nil && deadline > e.now:
		visit(key, TATValue(deadline))
	case data != nil && deadline > e.stringClock():
		visit(key, Value{Bytes: data, ExpiryMillis: deadline})
	}
}

// Scan is ScanValues for the TATs alone.
func (e *Engine) Scan(db int, cursor uint64, count int, visit func(key []byte, tatNanos int64)) (next uint64) {
	return e.databases[db].Scan(cursor, count, func(key []byte, tatNanos int64) {
		if tatNanos > e.now {
			visit(key, tatNanos)
		}
	})
}

// ScanSegment is Scan for as many entries as are cheapest to visit.
func (e *Engine) ScanSegment(db int, cursor uint64, visit func(key []byte, tatNanos int64)) (next uint64) {
	return e.databases[db].ScanSegment(cursor, func(key []byte, tatNanos int64) {
		if tatNanos > e.now {
			visit(key, tatNanos)
		}
	})
}

// ScanStrings is ScanValues for the keys that are not TATs, or with a count of 0 ScanSegmentValues.
func (e *Engine) ScanStrings(db int, cursor uint64, count int, visit func(key []byte, v Value)) (next uint64) {
	live := func(key []byte, deadline int64, data []byte) { e.visitLive(key, deadline, data, visit) }
	switch {
	case !e.hasStrings(db):
		return 0
	case count == 0:
		return e.strings[db].ScanSegment(cursor, live)
	}
	return e.strings[db].Scan(cursor, count, live)
}

// randomTries is how often Random draws.
const randomTries = 64

// Random returns a live key of a database, each about equally likely, chosen by the random numbers that draw returns. Among
// very many dead entries, which a sweep removes within seconds, it may find none where there is one. The key's bytes are good
// until the next call.
func (e *Engine) Random(db int, draw func() uint64) (key []byte, found bool) {
	for range randomTries {
		drawn, endNanos, any := e.drawEntry(db, draw)
		if any && endNanos > e.now {
			return drawn, true
		}
	}
	return nil, false
}

// drawEntry returns an entry of either table, alive or dead, and when it dies.
func (e *Engine) drawEntry(db int, draw func() uint64) (key []byte, endNanos int64, found bool) {
	if strings, _ := e.Strings(db); strings > 0 && draw()%uint64(e.Len(db)) < uint64(strings) {
		key, expiryMillis, found := e.strings[db].Random(draw())
		return key, Value{ExpiryMillis: expiryMillis}.endNanos(), found
	}
	return e.databases[db].Random(draw())
}

// SampleTTL draws so many entries of a database by the random numbers that draw returns. It returns how many of them were
// alive and how many dead, and for how long those drawn live on average, in nanoseconds, the dead with 0. Keys without an
// expiry count as alive, and are left out of the average.
func (e *Engine) SampleTTL(db, samples int, draw func() uint64) (live, dead int, meanNanos float64) {
	expiring := 0
	for range samples {
		_, endNanos, found := e.drawEntry(db, draw)
		switch {
		case !found:
			return 0, 0, 0
		case endNanos == math.MaxInt64:
			live++
			continue
		case endNanos > e.now:
			live++
			meanNanos += float64(endNanos - e.now)
		default:
			dead++
		}
		expiring++
	}
	return live, dead, meanNanos / float64(max(1, expiring))
}

// DigestOf returns one live entry's part of a keyspace's digest. The parts combine by exclusive or, so the digest depends
// neither on the order of the entries, nor on the hash seed or the number of shards.
func DigestOf(db int, key []byte, tatNanos int64) uint64 {
	record := binary.BigEndian.AppendUint64([]byte{byte(db)}, uint64(tatNanos))
	return xxhash.Sum64(append(record, key...))
}

// DigestOfValue is DigestOf for a value of either kind.
func DigestOfValue(db int, key []byte, v Value) uint64 {
	if v.IsTAT() {
		return DigestOf(db, key, v.TATNanos)
	}
	record := binary.BigEndian.AppendUint64([]byte{Databases + byte(db)}, uint64(v.ExpiryMillis))
	record = binary.BigEndian.AppendUint64(record, uint64(len(key)))
	return xxhash.Sum64(append(append(record, key...), v.Bytes...))
}
