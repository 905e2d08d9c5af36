package keyspace

import "testing"

// Evict prefers no entry: neither small values nor, after some rounds, a part of the keys.
func TestEvictionShuffled(t *testing.T) {
	n := scaled(100_000)
	table, _ := filled(uint64(n), goodHash) // the value of key i is i
	cursor := uint64(0)
	for table.Len() > n/2 {
		cursor, _ = table.Evict(cursor, -1, func(uint64, []byte, int64) {})
	}
	small := 0
	table.Scan(0, n, func(_ []byte, value int64) {
		if value < int64(n/2) {
			small++
		}
	})
	if share := float64(small) / float64(table.Len()); share < 0.45 || share > 0.55 {
		t.Errorf("%.2f of the entries left are of the smaller half", share)
	}
}

// TestEvictionEnds: repeated steps empty any table, whatever its keys and hash.
func TestEvictionEnds(t *testing.T) {
	for _, h := range hashes {
		table := New(h.hash)
		for i := range uint64(scaled(4000)) {
			insert(table, string(appendKey(nil, i)), 5, never)
		}
		steps, cursor := 0, uint64(0)
		for ; table.Len() > 0; steps++ {
			before, used := table.Len(), table.UsedBytes()
			live := table.directory[table.index(cursor)].live
			next, freed := table.Evict(cursor, 0, func(uint64, []byte, int64) {})
			if live > 0 && freed == 0 && table.Len() == before || used-freed != table.UsedBytes() {
				t.Fatalf("%s: step %d frees %d bytes and leaves %d of %d entries", h.name, steps, freed, table.Len(), before)
			}
			cursor = next
		}
		mustCheck(t, table)
	}
}

// BenchmarkEvict is the steady state at a limit: each new key may make one step of eviction necessary.
func BenchmarkEvict(b *testing.B) {
	const n = 500_000
	table, _ := filled(n, goodHash)
	limit := table.UsedBytes()
	var buffer [16]byte
	cursor, evicted := uint64(0), 0
	before := table.moves
	b.ResetTimer()
	for i := range b.N {
		key := appendKey(buffer[:0], uint64(n+i))
		table.Insert(goodHash(key), key, int64(n+i), never)
		for table.UsedBytes() > limit {
			cursor, _ = table.Evict(cursor, never, func(uint64, []byte, int64) { evicted++ })
		}
	}
	b.ReportMetric(float64(evicted)/float64(b.N), "evicted/op")
	b.ReportMetric(float64(table.moves.entries-before.entries)/float64(b.N), "moves/op")
	b.ReportMetric(float64(table.Len())/n, "left")
}
