package storage

import (
	"errors"
	"fmt"
	"hash/maphash"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/shard"
)

// This file works out how much memory the files need, once they have turned out not to fit. Their
// size does not tell, since an AOF may have any number of records for a key. So they are read again,
// and only a sample of the keys is kept.

// explainTooLarge discards what was loaded, and returns the error that ends the start.
func (l *load) explainTooLarge(full *process.FullError) error {
	l.data.Discard()
	l.options.Shadow = nil
	l.store.Log.Warning("Loading has stopped, because %v. Reading the files again to find out how much they need", full)
	for _, oneIn := range []uint64{8, 64, 512} {
		keyBytes, err := l.estimate(oneIn)
		if _, isFull := errors.AsType[*process.FullError](err); isFull {
			continue
		}
		if err != nil {
			return errors.Join(full, err)
		}
		limit := process.LimitFor(keyBytes, l.config.AppendOnly, process.HasFilesInMemory(process.OS{}, l.config))
		return fmt.Errorf("%w: they take about %d MB. Raise the limit to %d MB or more. The files in %s are unchanged",
			full, keyBytes>>20+1, limit>>20+1, l.config.Dir)
	}
	return fmt.Errorf("%w, and neither does a sample of them. Raise the limit. The files in %s are unchanged", full, l.config.Dir)
}

// estimate returns the most memory that the keys take at any point of a load.
func (l *load) estimate(oneIn uint64) (bytes int64, err error) {
	data := l.store.Shards.NewLoad()
	defer data.Discard()
	data.LimitsOnly, data.PutBackNanos = l.data.LimitsOnly, l.data.PutBackNanos
	l.options.Progress = func(done, total int64) error {
		bytes = max(bytes, data.UsedBytes())
		return l.progress(done, total)
	}
	_, _, err = l.read(&sample{&data.Sink, maphash.MakeSeed(), oneIn})
	return max(bytes, data.UsedBytes()) * int64(oneIn), err
}

// A sample is a sink that keeps one key in so many. It must override every method that adds a key.
type sample struct {
	*shard.Sink
	seed  maphash.Seed // not the table's, which would fill unevenly
	oneIn uint64
}

func (s *sample) has(key []byte) bool { return maphash.Bytes(s.seed, key)%s.oneIn == 0 }

func (s *sample) Store(db int, key []byte, tatNanos int64) {
	if s.has(key) {
		s.Sink.Store(db, key, tatNanos)
	}
}

func (s *sample) StoreString(db int, key, value []byte, expiryMillis int64) {
	if s.has(key) {
		s.Sink.StoreString(db, key, value, expiryMillis)
	}
}

func (s *sample) Throttle(db int, key []byte, limit *gcra.Limit, quantity, atNanos int64) {
	if s.has(key) {
		s.Sink.Throttle(db, key, limit, quantity, atNanos)
	}
}
