package engine

import "github.com/cellserver/cellserver/keyspace"

// StoreVerbatim is StoreString for a caller who has found that the value is not a TAT. A load needs
// it: its engine does not know the time yet, and would take a TAT that has passed for a live one.
func (e *Engine) StoreVerbatim(key Key, value []byte, expiryMillis int64) {
	if expiryMillis <= e.stringClock() {
		e.Delete(key)
		return
	}
	entry := e.stringEntry(&key)
	if entry.Exists() {
		entry.Mark(keyspace.Reused)
	}
	e.storeString(&key, entry, value, expiryMillis)
}
