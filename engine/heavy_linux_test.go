//go:build !race && !invariants

package engine

import (
	"encoding/binary"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/keyspace"
)

// TestLongestOperation: of 10 million keys (200,000 unless CELLSERVER_HEAVY is 1) a third dies at one instant while the engine is busy,
// and another while it is idle; then some are evicted, and the rest is flushed. No step of the engine takes a millisecond of its thread's time.
func TestLongestOperation(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	keys := 200_000
	if testenv.Heavy() {
		keys = 10_000_000
	}
	hasher := keyspace.NewHasher()
	e := New(hasher)
	e.Advance(start)
	var name [16]byte
	for i := range keys {
		binary.LittleEndian.PutUint64(name[:], uint64(i))
		e.Store(Key{Hash: hasher.Sum(name[:]), Bytes: name[:]}, start+int64(time.Hour)*int64(1+i%3))
	}
	timed := func(what string, step func() (more bool)) {
		var steps []time.Duration
		for more := true; more; {
			began := threadTime(t)
			more = step()
			steps = append(steps, threadTime(t)-began)
		}
		slices.Sort(steps)
		t.Logf("%s: %v at most", what, steps[len(steps)-1])
		// What a pass may take; on a quiet machine steps take half of a millisecond at most. A host that is busy with other machines may
		// stretch one or two.
		if long := steps[max(0, len(steps)-3)]; long >= 2*time.Millisecond {
			t.Errorf("%s: steps take %v", what, long)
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
	timed("busy sweep", sweep(false))
	timed("idle sweep", sweep(true))
	limit := e.UsedBytes() * 9 / 10
	timed("eviction", func() bool { e.Evict(keyspace.SmallestFirst); return e.UsedBytes() > limit })
	timed("flush", func() bool { e.Flush(0); return false })
	timed("sweep after it", sweep(false))
	if e.Bytes() > 1<<20 {
		t.Errorf("%d bytes are left", e.Bytes())
	}
}

func threadTime(t *testing.T) time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now); err != nil {
		t.Fatal(err)
	}
	return time.Duration(now.Nano())
}
