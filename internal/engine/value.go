package engine

import (
	"math"
	"strconv"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
)

// This file shows every key as Redis would: a string with an expiry, whichever table has it.

const (
	// MaxStringBytes is the length of the longest value.
	MaxStringBytes = keyspace.MaxDataBytes
	// NoExpiry is the expiry of a key that lives until it is deleted.
	NoExpiry = keyspace.Never

	nanosPerMilli = 1_000_000
	tatDigits     = 19
)

// A Value is what a key holds: a TAT, or any other string.
type Value struct {
	TATNanos int64  // 0 unless the key is a TAT
	Bytes    []byte // nil for a TAT
	// ExpiryMillis is the last Unix millisecond in which a string lives, or NoExpiry. For a TAT it is
	// the TAT, rounded up.
	ExpiryMillis int64
}

// TATValue returns the value of a key with this TAT, which must be above 0.
func TATValue(tatNanos int64) Value {
	return Value{TATNanos: tatNanos, ExpiryMillis: (tatNanos-1)/nanosPerMilli + 1}
}

// IsTAT reports whether the value is kept as a TAT.
func (v Value) IsTAT() bool { return v.TATNanos != 0 }

// AppendText appends the value as GET returns it.
func (v Value) AppendText(dst []byte) []byte {
	if v.IsTAT() {
		return strconv.AppendInt(dst, v.TATNanos, 10)
	}
	return append(dst, v.Bytes...)
}

// Clone returns a value with bytes of its own.
func (v Value) Clone() Value {
	if !v.IsTAT() {
		v.Bytes = append([]byte{}, v.Bytes...)
	}
	return v
}

// endNanos returns the instant from which on the key is dead.
func (v Value) endNanos() int64 {
	switch {
	case v.IsTAT():
		return v.TATNanos
	case v.ExpiryMillis >= math.MaxInt64/nanosPerMilli:
		return math.MaxInt64
	}
	return (v.ExpiryMillis + 1) * nanosPerMilli
}

// parseTAT returns the number in a string, if it is written as a TAT is.
func parseTAT(text []byte) (tatNanos int64, ok bool) {
	if len(text) != tatDigits {
		return 0, false
	}
	var n uint64
	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	return int64(n), gcra.IsTAT(int64(n))
}

// Value returns the value of a live key. Its bytes are valid until the engine returns another
// value, and may be stored again.
func (e *Engine) Value(key Key) (v Value, live bool) {
	_, v, live = e.findValue(&key)
	e.countLookup(v.endNanos())
	return v, live
}

// View is Value with bytes that belong to the table. They are valid until the engine is used again, and must not be stored.
func (e *Engine) View(key Key) (v Value, live bool) {
	_, v, live = e.findStored(&key)
	e.countLookup(v.endNanos())
	return v, live
}

// Measure is Value for a caller who needs only the expiry and the length, and takes as long for a value of any length.
func (e *Engine) Measure(key Key) (expiryMillis int64, length int, live bool) {
	v := absent
	if entry := e.stringEntry(&key); e.lives(entry) {
		v.ExpiryMillis, length, live = *entry.Value(), e.strings[key.DB].DataBytes(entry), true
	} else if tatNanos, isTAT := e.peek(&key); isTAT {
		var digits [tatDigits]byte
		v = TATValue(tatNanos)
		length, live = len(v.AppendText(digits[:0])), true
	}
	e.countLookup(v.endNanos())
	return v.ExpiryMillis, length, live
}

// NoteUse counts a read of a live key as a use of it, for when keys are evicted.
func (e *Engine) NoteUse(key Key) { e.recent.Note(key.Hash) }

// PeekValue is Value without counting a hit or a miss.
func (e *Engine) PeekValue(key Key) (v Value, live bool) {
	_, v, live = e.findValue(&key)
	return v, live
}

// absent is the value of a key that is not live. It ended before any time that the engine can have.
var absent = Value{ExpiryMillis: -1}

func (e *Engine) findValue(key *Key) (entry keyspace.Entry, v Value, live bool) {
	if entry, v, live = e.findStored(key); v.Bytes != nil {
		e.text = append(e.text[:0], v.Bytes...)
		v.Bytes = e.text
	}
	return entry, v, live
}

// findStored is findValue with bytes that belong to the table.
func (e *Engine) findStored(key *Key) (entry keyspace.Entry, v Value, live bool) {
	if found, data := e.findString(key); data != nil {
		return found.Entry, Value{Bytes: data, ExpiryMillis: *found.Value()}, true
	}
	if entry = e.find(key); entry.Exists() && *entry.Value() > e.now {
		return entry, TATValue(*entry.Value()), true
	}
	return entry, absent, false
}

// StoreValue gives the key a value that comes from elsewhere: its TAT if it has one, and otherwise its bytes
// and expiry, as StoreString does. Nothing says how long its limit is, so it is kept like a long one.
func (e *Engine) StoreValue(key Key, v Value) { e.StoreValueLeveled(key, v, eviction.Unknown) }

// StoreValueLeveled is StoreValue for a caller who knows the key's level.
func (e *Engine) StoreValueLeveled(key Key, v Value, level eviction.Level) {
	if tatNanos, isTAT := e.tatOf(v); isTAT {
		e.StoreLeveled(key, tatNanos, level)
	} else {
		e.StoreVerbatimLeveled(key, v.Bytes, v.ExpiryMillis, level)
	}
}

// tatOf returns the TAT as which a value is stored, if it is one.
func (e *Engine) tatOf(v Value) (tatNanos int64, isTAT bool) {
	if v.IsTAT() {
		return v.TATNanos, true
	}
	tatNanos, isTAT = parseTAT(v.Bytes)
	return tatNanos, isTAT && tatNanos > e.now && v.ExpiryMillis > e.stringClock() && v.ExpiryMillis != NoExpiry &&
		gcra.AgreesWithExpiry(tatNanos, min(v.ExpiryMillis, math.MaxInt64/nanosPerMilli)*nanosPerMilli)
}

// StoreString gives the key a value of up to MaxStringBytes, and an expiry in Unix milliseconds or
// NoExpiry. An expiry in the past deletes the key. A value that is its own expiry in nanoseconds,
// by gcra.AgreesWithExpiry, is stored as a TAT unless that has passed.
func (e *Engine) StoreString(key Key, value []byte, expiryMillis int64) {
	if tatNanos, isTAT := e.tatOf(Value{Bytes: value, ExpiryMillis: expiryMillis}); isTAT {
		e.Store(key, tatNanos)
	} else {
		e.StoreVerbatim(key, value, expiryMillis)
	}
}

// StoreVerbatim is StoreString for a caller who has found that the value is not a TAT. A load needs
// it: its engine does not know the time yet, and would take a TAT that has passed for a live one.
func (e *Engine) StoreVerbatim(key Key, value []byte, expiryMillis int64) {
	e.StoreVerbatimLeveled(key, value, expiryMillis, byExpiry)
}

// StoreVerbatimLeveled is StoreVerbatim for a caller who knows the key's level.
func (e *Engine) StoreVerbatimLeveled(key Key, value []byte, expiryMillis int64, level eviction.Level) {
	if expiryMillis <= e.stringClock() {
		e.Delete(key)
		return
	}
	e.NoteKey(&key)
	e.boundSiblings(&key, false)
	e.recent.Note(key.Hash)
	e.storeString(&key, e.stringEntry(&key), value, expiryMillis, level, e.sinks)
}
