package keyspace

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// TestSampleGoesByTheHash: it finds just the entries that SampledBytes names, wherever they lie.
func TestSampleGoesByTheHash(t *testing.T) {
	hasher := NewHasher()
	table, all := NewStrings(hasher.Sum), []Candidate(nil)
	for i := range 5000 {
		key, data := fmt.Append(nil, "key:", i), []byte("1")
		if i%2000 == 1999 {
			data = []byte(strings.Repeat("x", 9000))
		}
		all = append(all, Candidate{Key: key, Data: data, Hash: hasher.Sum(key)})
		table.Put(StringEntry{}, hasher.Sum(key), key, data, 10, 0, 0, false)
	}
	for stride := 20; stride < 20_000; stride += stride / 20 {
		got, want := map[uint64]int64{}, map[uint64]int64{}
		for _, c := range all {
			if bytes := c.SampledBytes(stride); bytes > 0 {
				want[c.Hash] = bytes
			}
		}
		for cursor, isDone := uint64(0), false; !isDone; isDone = cursor == 0 {
			cursor, _ = table.Candidates(false).Sample(cursor, stride, func(c *Candidate, bytes int64) { got[c.Hash] += bytes })
		}
		if !maps.Equal(got, want) {
			t.Fatalf("stride %d: %d entries, want %d", stride, len(got), len(want))
		}
	}
}
