//go:build !race && !invariants

package keyspace

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/sys/slab"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func BenchmarkResidentBytes(b *testing.B) {
	reportResident(b, maxBytesPerKey, func(measure func(*Table, int)) {
		growAndReplace(testenv.Size[uint64](100_000, 1_000_000), measure)
	})
}

func BenchmarkResidentBytesUnderChurn(b *testing.B) {
	reportResident(b, maxBytesUnderChurn, func(measure func(*Table, int)) {
		churn(1_000_000, testenv.Size[int64](3, 100), measure)
	})
}

// reportResident reports the most RSS per live key during a scenario, and logs each measurement.
func reportResident(b *testing.B, target float64, scenario func(measure func(*Table, int))) {
	var perKey []float64
	for b.Loop() {
		empty := baselineBytes(b)
		scenario(func(_ *Table, live int) { perKey = append(perKey, float64(residentBytes(b)-empty)/float64(live)) })
	}
	b.Logf("%.1f", perKey)
	testenv.Report(b, slices.Max(perKey), target, "B-RSS/key")
}

// baselineBytes returns the RSS once the tables of earlier benchmarks are gone. Their slabs are
// freed by cleanups, some time after a collection.
func baselineBytes(b *testing.B) int64 {
	for last := int64(-1); last != slab.InUse(); time.Sleep(50 * time.Millisecond) {
		last = slab.InUse()
		debug.FreeOSMemory()
	}
	debug.FreeOSMemory()
	return residentBytes(b)
}

func residentBytes(t testing.TB) int64 {
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	var size, resident int64
	if _, err := fmt.Sscan(string(statm), &size, &resident); err != nil {
		t.Fatal(err)
	}
	return resident * int64(os.Getpagesize())
}

// BenchmarkLongestInsert times each of 10 million inserts, on the clock of its thread, in two runs that do the same, and
// takes the shorter time for each: what a neighbour on the machine, an interrupt or the first touch of a page
// costs hits another insert each time; what the table itself does is the same every time.
func BenchmarkLongestInsert(b *testing.B) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	hasher := NewHasher()
	shortest := make([]time.Duration, 10*unitKeys())
	for b.Loop() {
		for run := range 2 {
			runtime.GC()
			table := New(hasher.Sum)
			var buffer [16]byte
			for i := range shortest {
				key := appendKey(buffer[:0], uint64(i))
				hash, began := hasher.Sum(key), testenv.ThreadTime(b)
				table.Insert(hash, key, 1, never)
				if took := testenv.ThreadTime(b) - began; run == 0 || took < shortest[i] {
					shortest[i] = took
				}
			}
		}
	}
	testenv.Report(b, slices.Max(shortest).Seconds()*1000, 1, "ms-longest")
}

func BenchmarkMemoryGoesBack(b *testing.B) {
	const mib = 1 << 20
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for b.Loop() {
		empty, accounted, longest := baselineBytes(b), 0, time.Duration(0)
		full, tenth, cleared := fillAndEmpty(func(table *Table) int {
			accounted = max(accounted, table.Bytes())
			return int(residentBytes(b) - empty)
		}, func(_ *Table, step func()) {
			began := testenv.ThreadTime(b)
			step()
			longest = max(longest, testenv.ThreadTime(b)-began)
		})
		b.ReportMetric(float64(full)/mib, "MiB-full")
		testenv.Report(b, math.Abs(float64(full-accounted))/mib, float64(full)/20/mib+1, "MiB-unaccounted")
		testenv.Report(b, float64(tenth)/mib, float64(full)*0.15/mib+32, "MiB-tenth")
		testenv.Report(b, float64(cleared)/mib, 32, "MiB-cleared")
		testenv.Report(b, longest.Seconds()*1000, 1, "ms-longest")
	}
}
