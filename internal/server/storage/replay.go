package storage

import (
	"hash/maphash"
	"strconv"

	"github.com/cellserver/cellserver/persistence"
)

// replayAgainstSnapshot reports whether the AOF has at some time had each value that the snapshot has. An AOF
// that was on when the snapshot was taken has, and one that was off has not. It keeps no keys.
func (l *load) replayAgainstSnapshot() (aof *persistence.Loaded, hasHadAll bool, err error) {
	unseen := make(map[uint64]struct{})
	seed := maphash.MakeSeed()
	snapshot := &valueWatcher{persistence.Discard(l.data.KeepsString), seed, func(value uint64) { unseen[value] = struct{}{} }}
	if _, err := persistence.LoadSnapshot(l.store.Disk, snapshotPath(l.config), l.options, snapshot); err != nil {
		return nil, false, err
	}
	keys := l.store.Shards.NewLoad() // commands such as INCR need the earlier value
	defer keys.Discard()
	keys.LimitsOnly = l.data.LimitsOnly
	replay := &valueWatcher{keys, seed, func(value uint64) { delete(unseen, value) }}
	aof, err = persistence.LoadLog(logPlace(l.config, l.store), l.options, replay)
	return aof, len(unseen) == 0, err
}

// A valueWatcher is a sink that reports a hash of each key with its value.
type valueWatcher struct {
	persistence.Sink
	seed maphash.Seed
	see  func(hash uint64)
}

func (w *valueWatcher) Store(db int, key []byte, tatNanos int64) {
	var digits [20]byte
	w.report(db, key, strconv.AppendInt(digits[:0], tatNanos, 10))
	w.Sink.Store(db, key, tatNanos)
}

func (w *valueWatcher) StoreString(db int, key, value []byte, expiryMillis int64) {
	w.report(db, key, value)
	w.Sink.StoreString(db, key, value, expiryMillis)
}

func (w *valueWatcher) report(db int, key, value []byte) {
	w.see(maphash.Comparable(w.seed, [3]uint64{uint64(db), maphash.Bytes(w.seed, key), maphash.Bytes(w.seed, value)}))
}
