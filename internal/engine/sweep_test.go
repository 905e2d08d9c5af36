package engine

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/keyspace"
)

// TestSweepCountsAllThatItReclaims: keys die in the middle of a round, so that the table drops some
// of them when it shrinks.
func TestSweepCountsAllThatItReclaims(t *testing.T) {
	for _, keys := range []int{100, 1000, 20_000} {
		for life := time.Second; life < 4*time.Second; life += 300 * time.Millisecond {
			hasher := keyspace.NewHasher()
			e := New(hasher)
			e.Advance(start)
			for i := range keys {
				name := []byte{byte(i), byte(i >> 8)}
				e.Store(Key{Hash: hasher.Sum(name), Bytes: name}, start+int64(life))
			}
			for now := int64(start); e.Len(0) > 0; now += int64(100 * time.Millisecond) {
				e.Advance(now)
				e.Sweep(true)
			}
			if got := e.Stats().Expired; got != uint64(keys) {
				t.Errorf("%d keys that live for %v: %d are counted", keys, life, got)
			}
		}
	}
}
