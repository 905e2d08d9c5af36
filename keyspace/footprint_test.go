//go:build !race && !invariants

package keyspace

import (
	"runtime/debug"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The scenarios in this file run as tests, which check the table's own accounts, and as benchmarks,
// which ask the kernel.

// unitKeys is a tenth of the keys in a scenario.
func unitKeys() uint64 { return testenv.Size[uint64](20_000, 1_000_000) }

// The promised memory per live key of 16 bytes: in general, and where all keys expire and others follow.
const (
	maxBytesPerKey     = 48
	maxBytesUnderChurn = 47
)

// fixedBytes allows for slabs that are partly used. It matters only where there are few keys.
const fixedBytes = 1 << 20

func expectBytes(t *testing.T, perKey int) func(*Table, int) {
	return func(table *Table, live int) {
		if table.Bytes() > live*perKey+fixedBytes {
			t.Errorf("%d bytes for %d live keys", table.Bytes(), live)
		}
	}
}

func TestBytesPerKey(t *testing.T) { growAndReplace(unitKeys(), expectBytes(t, maxBytesPerKey)) }

// growAndReplace measures a table at 7 to 13 units of keys, and after 10 units have come and gone.
func growAndReplace(unit uint64, measure func(table *Table, live int)) {
	hasher := NewHasher()
	table := New(hasher.Sum)
	var buffer [16]byte
	insert := func(i uint64) {
		key := appendKey(buffer[:0], i)
		table.Insert(hasher.Sum(key), key, 1, never)
	}
	for i := range 13 * unit {
		if insert(i); i >= 7*unit-1 && (i+1)%unit == 0 {
			measure(table, table.Len())
		}
	}
	for i := range 13 * unit {
		key := appendKey(buffer[:0], i)
		table.Delete(hasher.Sum(key), key)
		if i >= 3*unit {
			insert(i + 10*unit)
		}
	}
	debug.FreeOSMemory() // what the 3 units have left, which the runtime would return within minutes
	measure(table, table.Len())
}

func TestBytesUnderChurn(t *testing.T) {
	testenv.SkipUnlessAll(t)
	churn(testenv.Size[int64](100_000, 1_000_000), 12, expectBytes(t, maxBytesUnderChurn))
}

// churn measures a table in which every key is new and expires, once in each lifetime of a key. At
// any time n keys are alive, and some are dead and wait for the sweep, which goes round five times
// in a lifetime. Time is counted in insertions.
func churn(n, lives int64, measure func(table *Table, live int)) {
	const roundsPerLife, batch = 5, 128
	hasher := NewHasher()
	table := New(hasher.Sum)
	var buffer [16]byte
	var cursor uint64
	for now := range lives * n {
		key := appendKey(buffer[:0], uint64(now))
		table.Insert(hasher.Sum(key), key, now+n, now)
		if now%batch == 0 {
			cursor, _, _ = table.Sweep(cursor, now, batch*table.Len()*roundsPerLife/int(n))
		}
		if (now+1)%n == 0 {
			measure(table, int(n))
		}
	}
}

// TestMemoryGoesBack: a table that loses its keys soon holds little more than the live ones need,
// and each step on the way moves, removes and frees a bounded amount.
func TestMemoryGoesBack(t *testing.T) {
	const maxEntries, maxFreedBytes = 4096, 8 << 20
	full, tenth, cleared := fillAndEmpty((*Table).Bytes, func(table *Table, step func()) {
		moved, entries, bytes := table.moves.entries, table.Len(), table.Bytes()
		step()
		moved, removed, freed := table.moves.entries-moved, entries-table.Len(), bytes-table.Bytes()
		if moved > maxEntries || removed > maxEntries && table.Len() > 0 || freed > maxFreedBytes {
			t.Fatalf("a step moved %d entries, removed %d and freed %d bytes", moved, removed, freed)
		}
	})
	if tenth > full/10*3/2+fixedBytes || cleared > 4096 {
		t.Errorf("%d bytes, %d after the death of nine tenths, %d when cleared", full, tenth, cleared)
	}
}

// fillAndEmpty fills a table, evicts some keys, lets nine tenths die at once and clears the rest. It
// hands each step to run, and returns the table's size at three points.
func fillAndEmpty(size func(*Table) int, run func(table *Table, step func())) (full, tenth, cleared int) {
	const roundsUntilQuiet = 4
	n := 10 * unitKeys()
	hasher := NewHasher()
	table := New(hasher.Sum)
	var buffer [16]byte
	for i := range n {
		key := appendKey(buffer[:0], i)
		table.Insert(hasher.Sum(key), key, int64(i), never)
	}
	full = size(table)
	var cursor uint64
	for range 1000 {
		run(table, func() { cursor, _ = table.Evict(cursor, never, func(uint64, []byte, int64) {}) })
	}
	for range roundsUntilQuiet {
		for cursor, first := uint64(0), true; first || cursor != 0; first = false {
			run(table, func() { cursor, _, _ = table.Sweep(cursor, int64(n-n/10), 1024) })
			run(table, func() { table.GiveBack() })
		}
	}
	tenth = size(table)
	run(table, table.Clear)
	for more := true; more; {
		run(table, func() { more = table.GiveBack() })
	}
	return full, tenth, size(table)
}
