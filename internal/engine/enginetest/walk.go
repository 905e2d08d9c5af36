package enginetest

import "github.com/cellserver/cellserver/internal/engine"

// Each calls visit for every live key of a database. The bytes of key and value are good until visit returns.
func Each(e *engine.Engine, db int, visit func(key []byte, v engine.Value)) {
	for cursor := e.ScanSegmentValues(db, 0, visit); cursor != 0; {
		cursor = e.ScanSegmentValues(db, cursor, visit)
	}
}

// Digest is the same for engines with the same live keys, and 0 for an empty one. The digests of a
// keyspace's shards combine by exclusive or.
func Digest(e *engine.Engine) (digest uint64) {
	for db := range engine.Databases {
		Each(e, db, func(key []byte, v engine.Value) { digest ^= engine.DigestOfValue(db, key, v) })
	}
	return digest
}
