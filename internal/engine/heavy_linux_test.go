//go:build !race && !invariants

package engine

import (
	"encoding/binary"
	"maps"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/expiry"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/keyspace"
)

// TestStepsAreBounded: no step of expiry or eviction removes more than a fixed number of keys, however many die at once.
func TestStepsAreBounded(t *testing.T) {
	const group = 8 // a sweep completes the group that it has begun
	most := map[string]int{"busy-sweep": expiry.BusyTurn + group, "idle-sweep": expiry.IdleTurn + group, "eviction": 1024}
	total := map[string]int{}
	loseAllKeys(t, func(e *Engine, what string, step func()) {
		before := e.Stats()
		step()
		removed := int(e.Stats().Expired - before.Expired + e.Stats().Evicted - before.Evicted)
		if total[what] += removed; removed > most[what] {
			t.Fatalf("a step of %s removed %d keys", what, removed)
		}
	})
	for what := range most {
		if total[what] == 0 {
			t.Errorf("%s removed no key", what)
		}
	}
}

// BenchmarkLongestOperation measures the CPU time of the longest step of each kind.
func BenchmarkLongestOperation(b *testing.B) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	longest := map[string]time.Duration{}
	for b.Loop() {
		loseAllKeys(b, func(_ *Engine, what string, step func()) {
			began := testenv.ThreadTime(b)
			step()
			longest[what] = max(longest[what], testenv.ThreadTime(b)-began)
		})
	}
	for _, what := range slices.Sorted(maps.Keys(longest)) {
		testenv.Report(b, longest[what].Seconds()*1000, 2, "ms-"+what)
	}
}

// loseAllKeys fills an engine. A third of the keys dies at one instant while it is busy, and another
// while it is idle; then some are evicted, and the rest is flushed. Each step is handed to run.
func loseAllKeys(t testing.TB, run func(e *Engine, what string, step func())) {
	keys := testenv.Size(200_000, 10_000_000)
	hasher := keyspace.NewHasher()
	e := New(hasher)
	e.Advance(start)
	var name [16]byte
	for i := range keys {
		binary.LittleEndian.PutUint64(name[:], uint64(i))
		e.Store(Key{Hash: hasher.Sum(name[:]), Bytes: name[:]}, start+int64(time.Hour)*int64(1+i%3))
	}
	repeat := func(what string, step func() (more bool)) {
		for more := true; more; {
			run(e, what, func() { more = step() })
		}
	}
	now := start
	sweep := func(idle bool) func() bool {
		now = now - (now-start)%int64(time.Hour) + int64(time.Hour)
		end := now + int64(10*time.Second)
		return func() bool {
			now += int64(time.Millisecond)
			e.Advance(now)
			e.Sweep(idle)
			return now < end
		}
	}
	repeat("busy-sweep", sweep(false))
	repeat("idle-sweep", sweep(true))
	limit := e.UsedBytes() * 9 / 10
	repeat("eviction", func() bool { e.Evict(ByShares); return e.UsedBytes() > limit })
	repeat("flush", func() bool { e.Flush(0); return false })
	repeat("sweep-after-flush", sweep(false))
	if e.Bytes() > 1<<20 {
		t.Errorf("%d bytes are left", e.Bytes())
	}
}
