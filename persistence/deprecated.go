package persistence

// Forget drops the effects on a database that has been emptied.
//
// Deprecated: Use [Batch.Flush].
func (b *Batch) Forget(db int) { b.Flush(db) }

// Skipped returns how many things were left out, not counting expired keys.
//
// Deprecated: Add up the fields that are of interest.
func (f *Found) Skipped() int64 { return f.OtherTypes + f.OtherStrings + f.LongKeys + f.Functions }

// FlushDatabase records that a database was emptied. The caller holds all shards, and has flushed
// the database from their batches.
//
// Deprecated: Use [ShardLog.Flush].
func (l *Log) FlushDatabase(db int) { l.flushDatabase(db) }

// SwapDatabases records that two databases were swapped. The caller holds all shards, and has
// appended their batches.
//
// Deprecated: Use [ShardLog.Swap].
func (l *Log) SwapDatabases(a, b int) { l.swapDatabases(a, b) }

// Database begins a database and says how many entries to expect, so that Redis can size its table.
//
// Deprecated: [RDBWriter.Write] begins a database by itself.
func (w *RDBWriter) Database(db, entries int) {
	w.selectDB(db)
	w.buf = appendLength(append(w.buf, opResizeDB), uint64(entries))
	w.buf = appendLength(w.buf, uint64(entries)) // all have an expiry
}
