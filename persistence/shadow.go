package persistence

import (
	"bytes"
	"sync/atomic"
)

// A Shadow remembers strings that a Redis still has, though the sink may not.
//
// Redis logs INCR, APPEND or PERSIST as they were called, and a DEL when a key expires. Until that
// DEL its commands refer to the key, whatever our clock says. The sink forgets a key at its expiry,
// and would take the next INCR for the first of a counter that never expires. So the shadow has a
// copy of each string with an expiry until the DEL comes. It also knows which strings were left out,
// so that an APPEND does not make a value of their end.
//
// A cellserver sends whole values and no DEL, so the shadow is unbounded only while the source is
// known to be a Redis. Then it has no more keys than that does.
//
// The zero value is empty. A shadow belongs to one history: an RDB file and the commands after it.
type Shadow struct {
	databases map[int]map[string]knownString
	bytes     int // about, since it was last cleared
	source    sourceKind
	// forFiles says that the time stands still, so a live key stays in the sink, and that the sink
	// may keep nothing or put times back, so all of a Redis's strings are best taken from here.
	forFiles bool
	// incomplete says that strings were left out of which the shadow does not know.
	incomplete bool
	edits      atomic.Uint64
}

type sourceKind int

const (
	anySource        sourceKind = iota // the shadow has the latest strings, up to maxShadowBytes
	redisSource                        // it has all
	cellserverSource                   // it has none
)

const (
	// maxShadowBytes bounds a shadow that is probably of no use: enough for some 100,000 counters.
	maxShadowBytes = 16 << 20
	// shadowEntryBytes is about what an entry takes beside its key and value.
	shadowEntryBytes = 96
)

// A knownString is what is known of a key at the source.
type knownString struct {
	value        []byte
	expiryMillis int64
	exists       bool
	leftOut      bool // it exists, but its value is unknown
}

// Edits returns how many commands have changed a string in a way that must not be repeated, as INCR
// does. Any goroutine may call it.
func (s *Shadow) Edits() uint64 { return s.edits.Load() }

// FromCellserver says that the commands now come from a cellserver, and frees the memory.
func (s *Shadow) FromCellserver() {
	s.databases, s.bytes, s.source, s.incomplete = nil, 0, cellserverSource, false
}

// Reconnected says that the commands may come from another server from now on.
func (s *Shadow) Reconnected() {
	if s.source == cellserverSource {
		s.source = anySource
	}
}

// note records the value that a key was given, and what judgeFor made of it.
func (s *Shadow) note(db int, key, value []byte, expiryMillis int64, v verdict, kept bool) {
	var needed bool
	switch {
	case s.source == cellserverSource || v == alive:
	case !kept:
		s.leaveOut(db, key, expiryMillis)
		return
	case v == hasExpired:
		needed = !isTATRecord(value, expiryMillis)
	case s.forFiles:
		needed = s.source == redisSource
	default:
		needed = expiryMillis != NoExpiry
	}
	if needed {
		s.put(db, key, knownString{value: bytes.Clone(value), expiryMillis: expiryMillis, exists: true})
	} else {
		s.forget(db, key)
	}
}

// leaveOut records that the source has a string whose value is unknown here.
func (s *Shadow) leaveOut(db int, key []byte, expiryMillis int64) {
	s.put(db, key, knownString{expiryMillis: expiryMillis, exists: true, leftOut: true})
}

func (s *Shadow) put(db int, key []byte, known knownString) {
	if s.source != redisSource {
		if s.bytes += len(key) + len(known.value) + shadowEntryBytes; s.bytes > maxShadowBytes {
			s.clear()
		}
	}
	if s.databases == nil {
		s.databases = map[int]map[string]knownString{}
	}
	if s.databases[db] == nil {
		s.databases[db] = map[string]knownString{}
	}
	s.databases[db][string(key)] = known
}

func (s *Shadow) clear() {
	for _, strings := range s.databases {
		for _, known := range strings {
			s.incomplete = s.incomplete || known.leftOut
		}
	}
	s.databases, s.bytes = nil, 0
}

func (s *Shadow) find(db int, key []byte) knownString { return s.databases[db][string(key)] }

func (s *Shadow) forget(db int, key []byte) {
	if s.databases != nil {
		delete(s.databases[db], string(key))
	}
}

func (s *Shadow) flush(db int) { delete(s.databases, db) }

func (s *Shadow) swap(a, b int) {
	if s.databases != nil {
		s.databases[a], s.databases[b] = s.databases[b], s.databases[a]
	}
}
