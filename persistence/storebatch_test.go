package persistence

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// An orderSink lists what it is told to store.
type orderSink struct {
	StringSink
	told []string
}

func (s *orderSink) Store(db int, key []byte, tatNanos int64) {
	s.told = append(s.told, fmt.Sprint(db, string(key), tatNanos))
}

func (s *orderSink) StoreString(db int, key, value []byte, _ int64) {
	s.told = append(s.told, fmt.Sprint(db, string(key), string(value)))
}

type preloadingSink struct {
	orderSink
	preloaded, runs int
}

func (s *preloadingSink) Preload(_ int, keys [][]byte) {
	s.preloaded += len(keys)
	s.runs++
}

// A sink that preloads is told the same, in the same order, as one that does not: across databases,
// strings and long keys, and up to where a file is cut.
func TestBatchedStoresKeepTheirOrder(t *testing.T) {
	const tats = 500
	var entries []byte
	for i := range tats {
		key := fmt.Sprint("k", i%300)
		switch {
		case i%170 == 0:
			entries = append(entries, opSelectDB, byte(i/170))
		case i%97 == 0:
			entries = AppendStringEntry(entries, []byte(key), []byte("text"), NoExpiry)
		case i%101 == 0:
			key = strings.Repeat(key, 9000)
		case i == 1:
			key = ""
		}
		entries = AppendEntry(entries, []byte(key), 2e18+int64(i))
	}
	file := rdbFile(9, entries)
	keepsAll := DiscardLike(func([]byte) bool { return true })
	for _, length := range []int{len(file), len(file) - 100} {
		plain, batched := &orderSink{StringSink: keepsAll}, &preloadingSink{orderSink: orderSink{StringSink: keepsAll}}
		for _, sink := range []Sink{plain, batched} {
			_, _, err := ReadRDBInto(bytes.NewReader(file[:length]), RDBOptions{Databases: 16}, sink)
			if (err == nil) != (length == len(file)) {
				t.Fatalf("%d of %d bytes: %v", length, len(file), err)
			}
		}
		if !slices.Equal(batched.told, plain.told) {
			t.Errorf("%d bytes: %d stores with batches differ from %d without", length, len(batched.told), len(plain.told))
		}
		if length == len(file) && (batched.preloaded != tats || batched.runs > tats/20) {
			t.Errorf("%d of %d keys preloaded in %d runs", batched.preloaded, tats, batched.runs)
		}
	}
}
