package persistence

// RecordOffset declares that every change up to this offset of the replication stream has been
// appended. The next write records that after those changes, and rewrites keep it. LoadLog returns
// the highest offset that it finds in Stream.Offset, so files that lose changes lose their offsets.
func (l *Log) RecordOffset(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.offset = max(l.offset, offset)
}
