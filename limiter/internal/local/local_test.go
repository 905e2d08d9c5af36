package local

import (
	"fmt"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	start    = 1_800_000_000e9
	maxBytes = 8 << 20
)

func allow(t testing.TB, table *Table, key []byte) bool {
	limit := gcra.Limit{MaxBurst: 2, Count: 1, Period: 3600}
	decisions, err := table.Throttle(start, []engine.Request{{Key: table.Key(key), Limit: limit, Quantity: 1}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return !decisions[0].Limited
}

func TestMemoryIsBounded(t *testing.T) {
	testenv.DefaultCases(t, "keys used once")
	for name, c := range map[string]struct{ keyBytes, keys, callsEach int }{
		"keys used once": {24, testenv.Size(300_000, 2_000_000), 1},
		"refused keys":   {24, 200_000, 5},
		"longest keys":   {65535, 1000, 1},
	} {
		testenv.Run(t, name, func(t *testing.T) {
			table := New(maxBytes)
			key := make([]byte, c.keyBytes)
			passed := 0
			for i := range c.keys {
				copy(key, fmt.Sprint(i))
				for range c.callsEach {
					allow(t, table, key)
				}
				if i%100 == 0 && allow(t, table, []byte("limited")) {
					passed++
				}
				if i%100 == 0 && table.engine.Bytes() > maxBytes-1<<20 {
					t.Fatalf("%d bytes after %d keys", table.engine.Bytes(), i)
				}
			}
			if name == "keys used once" && passed != 3 {
				t.Errorf("a limited caller passed %d times in the flood, want 3", passed)
			}
			if table.Clear(); table.engine.Bytes() > 64<<10 {
				t.Errorf("%d bytes after Clear", table.engine.Bytes())
			}
		})
	}
}

func TestMemoryBoundCountsValues(t *testing.T) {
	bucket := gcra.Limit{MaxBurst: 2, Count: 1, Period: 3600}
	sliding := gcra.Limit{Window: true, Kind: gcra.Sliding, Count: 1000, Period: 3600}
	log := gcra.Limit{Window: true, Kind: gcra.Log, Count: 1000, Period: 3600}
	table := New(maxBytes)
	// Each kind in turn fills the table, and has to make room for the next.
	for phase, c := range []struct {
		limit                gcra.Limit
		keys, tokens, debits int
	}{{bucket, 90_000, 1, 1}, {log, 1000, 2000, 1}, {sliding, 20_000, 1, 1}, {log, 1000, 250, 4}} {
		for i := range c.keys * c.debits {
			key := fmt.Append(nil, "phase ", phase, ", key number ", i%c.keys)
			if _, err := table.Debit(start, key, c.limit, int64(c.tokens), 0); err != nil {
				t.Fatal(err)
			}
			if i%10 == 0 && table.engine.Bytes() > maxBytes-1<<20 {
				t.Fatalf("phase %d: %d bytes after %d calls", phase, table.engine.Bytes(), i)
			}
		}
	}
	if table.Clear(); table.engine.Bytes() > 64<<10 {
		t.Errorf("%d bytes after Clear", table.engine.Bytes())
	}
}

func TestSweepFreesFullBuckets(t *testing.T) {
	table := New(64 << 20)
	for i := range 200_000 {
		allow(t, table, fmt.Append(nil, "a rather long key, number ", i))
	}
	full := table.engine.Bytes()
	for second := range int64(30) {
		table.Sweep(start + int64(time.Hour) + second*1e9)
	}
	if table.engine.Bytes() > full/3 {
		t.Errorf("%d of %d bytes are left after 30 sweeps", table.engine.Bytes(), full)
	}
}

// BenchmarkCountsKept measures how many buckets fit into the default of 64 MiB, for
// clients/README.md. With a store, the Limiter keeps 10 MiB of that for its other tables.
func BenchmarkCountsKept(b *testing.B) {
	for _, c := range []struct {
		name, key string
		mib       int
	}{
		{"short keys", "rl:{user%07d}:api:100/1h", 54},
		{"hashed keys", "rl:{%032x}:api:100/1h", 54},
		{"no store", "rl:{user%07d}:api:100/1h", 64},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				table := New(c.mib << 20)
				for i := range 1_500_000 {
					allow(b, table, fmt.Appendf(nil, c.key, i))
				}
				b.ReportMetric(float64(table.engine.Len(0)), "counts")
				table.Clear()
			}
		})
	}
}
