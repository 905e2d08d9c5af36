// Checking a segment after each of so many insertions would take too long.

//go:build !invariants

package shard

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/sys/slab"
)

// Neither RESIZEDB, a slot's size nor entries that have expired make a load take memory, at any time.
func TestLoadTakesMemoryOnlyForLiveKeys(t *testing.T) {
	const keys = 20_000
	set, live := New(2), tatEntries("key:", keys, loadNanos+1e9)
	direct := set.NewLoad()
	defer direct.Discard()
	if err := readStream(rdbOf(live), &direct.Sink, nil); err != nil {
		t.Fatal(err)
	}
	want := direct.UsedBytes()
	// Outside Linux, slabs come from the heap. Those of this load serve the ones that are measured.
	first := set.NewLoad()
	if err := readStream(rdbOf(live), first, nil); err != nil {
		t.Fatal(err)
	}
	first.Discard()
	claim := func(n uint64) []byte {
		length := binary.BigEndian.AppendUint64([]byte{0x81}, n)
		return bytes.Join([][]byte{{0xfe, 0, 0xfb}, length, length, {0xf4, 0}, length, length}, nil)
	}
	for name, file := range map[string][]byte{
		"no claim":     rdbOf(live),
		"ten times":    rdbOf(claim(10*keys), live),
		"the most":     rdbOf(claim(1<<64-1), live, claim(1<<40)),
		"most expired": rdbOf(claim(11*keys), live, tatEntries("old:", 10*keys, loadNanos-1e9)),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		l, slabsBefore := set.NewLoad(), slab.InUse()
		var peak, peakSlabs int64
		err := readStream(file, l, func(int64) error {
			peak, peakSlabs = max(peak, l.UsedBytes()), max(peakSlabs, slab.InUse()-slabsBefore)
			return nil
		})
		runtime.ReadMemStats(&after)
		if err != nil || l.Len(0) != keys {
			t.Fatalf("%s: %d keys: %v", name, l.Len(0), err)
		}
		if peak > want+want/10 || l.UsedBytes() > want+want/50 {
			t.Errorf("%s: %d bytes at the peak and %d in the end; the keys take %d", name, peak, l.UsedBytes(), want)
		}
		// Each of the 256 partitions has a slab, of which it touches only the beginning.
		if heap := after.TotalAlloc - before.TotalAlloc; peakSlabs > 256*slab.Bytes+2*want || heap > 2<<20 {
			t.Errorf("%s: %d bytes of slabs, and %d of the heap", name, peakSlabs, heap)
		}
		l.Discard()
	}
}

// A replica under maxmemory evicts while it loads, so what is held back must count and be evictable.
func TestEvictionDuringAStagedLoad(t *testing.T) {
	const limit = 400 << 10
	l := New(2).NewLoad()
	defer l.Discard()
	var peak int64
	err := readStream(rdbOf(tatEntries("key:", 40_000, loadNanos+1e9)), l, func(int64) error {
		peak = max(peak, l.UsedBytes())
		l.EvictTo(limit, engine.AtRandom)
		return nil
	})
	if err != nil || peak <= limit || peak > limit*3/2 || l.UsedBytes() > limit || l.Len(0) < 8000 {
		t.Errorf("%d keys in %d bytes, %d at the peak: %v", l.Len(0), l.UsedBytes(), peak, err)
	}
}
