package engine

import "github.com/cellserver/cellserver/internal/eviction"

// Reserve makes room in a database for new TATs and for new strings whose keys have these hashes. It
// is for a load: see keyspace.Table.Reserve.
func (e *Engine) Reserve(db int, tats, strings []uint64) {
	e.databases[db].Reserve(tats)
	if len(strings) > 0 {
		e.makeStrings(db)
		e.strings[db].Reserve(strings)
	}
}

// StoreReserved is StoreLeveled, but faster for a new key for which Reserve has made room.
func (e *Engine) StoreReserved(db int, hash uint64, key []byte, tatNanos int64, level eviction.Level) {
	isString := e.hasStrings(db) && e.strings[db].Find(hash, key).Exists()
	if isString || e.effects != nil || tatNanos <= e.now || !e.databases[db].InsertReserved(hash, key, tatNanos, e.setLevel(level)) {
		e.StoreLeveled(Key{DB: db, Hash: hash, Bytes: key}, tatNanos, level)
		return
	}
	stored := Key{DB: db, Hash: hash, Bytes: key}
	e.NoteKey(&stored)
	e.sampleSettled(&stored, 0, tatNanos)
	e.stats.Changes++
}
