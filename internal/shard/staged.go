package shard

import (
	"slices"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/shard/staging"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/persistence"
)

// staged is the part of a Load that holds back the entries of an RDB file. Package staging says why.
type staged struct {
	area     staging.Area
	active   bool               // new entries go to the area
	reserved *staging.Partition // the tables have room for its entries
	hashes   []newHashes        // by shard and database; empty between two calls
}

// newHashes are those of the keys that a database is about to get.
type newHashes struct{ tats, strings []uint64 }

// Stage makes Store and StoreString hold back their entries, which loads many new keys much faster.
// Until StoreStaged has returned false, the keys must not be looked at or changed in any other way,
// except by eviction and Discard. persistence.ReadRDB calls both.
func (l *Load) Stage() {
	if l.staged == nil {
		l.staged = new(staged)
	}
	l.staged.active = true
}

func (l *Load) isStaging() bool { return l.staged != nil && l.staged.active }

// StoreStaged ends Stage. It stores some of the entries that were held back, and reports whether
// there are more.
func (l *Load) StoreStaged() (more bool) {
	if l.staged == nil {
		return false
	}
	l.staged.active = false
	if p := l.staged.area.First(); p != nil {
		l.storeSome(p)
	}
	if more = l.staged.area.Bytes() > 0; !more {
		l.staged = nil
	}
	return more
}

// Store gives a key a TAT.
func (l *Load) Store(db int, bytes []byte, tatNanos int64) {
	if !l.isStaging() {
		l.Sink.Store(db, bytes, tatNanos)
		return
	}
	var e staging.Entry // a literal would be built elsewhere and copied
	e.DB, e.Hash, e.Key, e.Deadline = db, l.Hash(bytes), bytes, tatNanos
	l.stage(&e)
}

// StoreTATs gives keys their TATs and levels, in order. It waits for the memory of all of them at once.
// No entries may be staged.
func (l *Load) StoreTATs(entries []persistence.TATRecord) {
	var room [keyspace.PreloadKeys]engine.Key
	keys := slices.Grow(room[:0], len(entries))[:len(entries)]
	for i := range entries {
		e, key := &entries[i], &keys[i]
		key.DB, key.Hash, key.Bytes = e.DB, l.Hash(e.Key), e.Key
		l.shards[l.OfHash(key.Hash)].engine.Announce(key)
	}
	for _, shard := range l.shards {
		shard.engine.Preload()
	}
	for i := range entries {
		e, key := &entries[i], &keys[i]
		l.shards[l.OfHash(key.Hash)].engine.StoreLeveled(*key, l.putBack(e.Key, e.TATNanos), e.Level)
	}
}

// StoreString is Sink.StoreString.
func (l *Load) StoreString(db int, bytes, value []byte, expiryMillis int64) {
	if !l.isStaging() {
		l.Sink.StoreString(db, bytes, value, expiryMillis)
		return
	}
	l.stage(&staging.Entry{DB: db, Hash: l.Hash(bytes), Key: bytes, Deadline: expiryMillis, IsString: true, Data: value})
}

func (l *Load) stage(e *staging.Entry) {
	e.Level = l.level
	if len(e.Key)+len(e.Data) <= staging.MaxBytes {
		l.staged.area.Add(e)
		return
	}
	for p := l.staged.area.Of(e.Hash); !p.IsEmpty(); { // it may have an earlier value of the key
		l.storeSome(p)
	}
	l.store(e)
}

func (l *Load) store(e *staging.Entry) {
	if e.IsString {
		l.storeString(engine.Key{DB: e.DB, Hash: e.Hash, Bytes: e.Key}, e.Data, e.Deadline, e.Level)
	} else {
		l.shards[l.OfHash(e.Hash)].engine.StoreReserved(e.DB, e.Hash, e.Key, l.putBack(e.Key, e.Deadline), e.Level)
	}
}

// storeSome stores the first entries of a partition, after it has made room for all of them.
func (l *Load) storeSome(p *staging.Partition) {
	if l.staged.reserved != p {
		l.reserve(p)
		l.staged.reserved = p
	}
	if p.Shift(l.store); p.IsEmpty() {
		l.staged.reserved = nil
	}
}

func (l *Load) reserve(p *staging.Partition) {
	if l.staged.hashes == nil {
		l.staged.hashes = make([]newHashes, len(l.shards)*engine.Databases)
	}
	p.Each(func(e *staging.Entry) {
		if h := &l.staged.hashes[l.OfHash(e.Hash)*engine.Databases+e.DB]; e.IsString {
			h.strings = append(h.strings, e.Hash)
		} else {
			h.tats = append(h.tats, e.Hash)
		}
	})
	for i := range l.staged.hashes {
		h := &l.staged.hashes[i]
		l.shards[i/engine.Databases].engine.Reserve(i%engine.Databases, h.tats, h.strings)
		h.tats, h.strings = h.tats[:0], h.strings[:0]
	}
}
