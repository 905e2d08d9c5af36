package process

import (
	"math"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
	"github.com/cellserver/cellserver/internal/sys/slab"
)

// TestBounds: a machine of some gigabytes has the usual bounds, and in a small one all of them together leave room.
func TestBounds(t *testing.T) {
	t.Parallel()
	got := BoundsWithin(8 << 30)
	if got.Scripts.MaxGrowthBytes != script.DefaultMaxGrowthBytes || got.Scripts.MaxCacheBytes != script.DefaultMaxCacheBytes || got.Unsent != maxUnsentBytes {
		t.Errorf("%+v", got)
	}
	const small = 64 << 20
	if got := BoundsWithin(small); got.Scripts.MaxGrowthBytes+got.Clients > small*3/4 || got.Unsent > got.Clients/2 {
		t.Errorf("%+v", got)
	}
}

// TestBoundsOutsideContainers: they follow maxmemory, but its default does not override GOMEMLIMIT.
func TestBoundsOutsideContainers(t *testing.T) {
	defer func(given func() int64) { givenHeapLimit = given }(givenHeapLimit)
	machine := cgroup.MemoryLimit{Bytes: 8e9}
	for _, row := range []struct {
		arguments          string
		heapLimit, allowed int64
	}{
		{"", math.MaxInt64, 6e9},
		{"--maxmemory 0", math.MaxInt64, 8e9},
		{"", 7e8, 8e8},
		{"--maxmemory 2000000000", 7e8, 2e9},
	} {
		givenHeapLimit = func() int64 { return row.heapLimit }
		c := config.Default()
		if err := c.Load(strings.Fields("--appendonly no "+row.arguments), nil); err != nil {
			t.Fatal(err)
		}
		DefaultMaxMemory(&c, machine.Bytes, false)
		if got := BoundsUnder(machine, false, &c).Allowed; got != row.allowed {
			t.Errorf("%q with a GOMEMLIMIT of %d: the budget is %d, not %d", row.arguments, row.heapLimit, got, row.allowed)
		}
	}
}

// TestHeapLeavesRoomForTables: the runtime, which does not count the tables, is told how much they leave it.
func TestHeapLeavesRoomForTables(t *testing.T) {
	before := givenHeapLimit()
	defer debug.SetMemoryLimit(before)
	defer slab.Take().Free()
	if onHeap := slab.HeapBytes() >= slab.Bytes; onHeap == (runtime.GOOS == "linux") {
		t.Errorf("slabs have %d bytes of the heap", slab.HeapBytes())
	}
	var watch MemoryWatch
	const allowed = 64 << 20
	for _, row := range []struct{ tables, clients, want int64 }{
		{0, 0, 56 << 20}, {1 << 20, 0, 56 << 20}, {20 << 20, 16 << 20, 36 << 20}, {60 << 20, 0, 16 << 20}, {48 << 20, 16 << 20, 24 << 20}, {0, 0, 56 << 20},
	} {
		watch.FitHeap(allowed, row.tables, row.clients, 0)
		if got := debug.SetMemoryLimit(-1) - slab.HeapBytes(); got != row.want {
			t.Errorf("with tables of %d MB, the heap may have %d MB, want %d", row.tables>>20, got>>20, row.want>>20)
		}
	}
	watch.FitHeap(allowed, 50<<20, 0, 10<<20)
	if got := debug.SetMemoryLimit(-1) - slab.HeapBytes(); got != 26<<20 {
		t.Errorf("with indexes of 10 MB, the heap may have %d MB", got>>20)
	}
	watch.FitHeap(allowed, 0, 0, 0)
	new(MemoryWatch).FitHeap(0, 60<<20, 0, 0) // nobody knows the memory
	if got := debug.SetMemoryLimit(-1) - slab.HeapBytes(); got != 56<<20 {
		t.Errorf("without a limit, the heap has one of %d MB", got>>20)
	}
	watch.FitHeap(0, 60<<20, 0, 0)
	if got := debug.SetMemoryLimit(-1); got != before {
		t.Errorf("after CONFIG SET maxmemory 0, the heap keeps a limit of %d MB", got>>20)
	}
}

// TestSmallHeapsGatherGarbage: up to 32 MB, or a sixteenth of a small container. Large ones go by the runtime's default.
func TestSmallHeapsGatherGarbage(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ allowed, heap, want int64 }{
		{0, 0, 800}, {0, 4 << 20, 800}, {0, 4<<20 + 1, 400}, {0, 16 << 20, 200}, {0, 16<<20 + 1, 100}, {0, 1 << 40, 100},
		{512 << 20, 0, 800}, {512<<20 - 1, 0, 400}, {64 << 20, 0, 100},
	} {
		if got := garbagePercent(row.allowed, row.heap); got != row.want {
			t.Errorf("%d MB in use of %d MB: %d %%, want %d %%", row.heap>>20, row.allowed>>20, got, row.want)
		}
	}
}
