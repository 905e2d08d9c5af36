package storage

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

type roomyDisk struct {
	vfs.FS
	room atomic.Int64
}

func (d *roomyDisk) Room(string) int64 { return d.room.Load() }

// startRoomy starts a store with the AOF, on a disk that reports a terabyte of room.
func startRoomy(t *testing.T, lines ...string) (*fixture, *roomyDisk) {
	f := newFixture(t, vfstest.NewDisk(1), append(lines, "appendonly yes", "appendfsync no")...)
	disk := &roomyDisk{FS: f.disk}
	disk.room.Store(1 << 40)
	f.Disk = disk
	f.load()
	return f, disk
}

// growTo appends to the AOF until it has that size. It adds one key.
func (f *fixture) growTo(bytes int64) {
	for key := strings.Repeat("k", 60_000); f.AOF().Stats().CurrentBytes < bytes; f.AOF().Flush() {
		f.set(0, key)
	}
}

func TestAllowance(t *testing.T) {
	for line, want := range map[string]int64{
		"maxmemory 0":                     128 << 20,
		"maxmemory 9000000000000000000":   128 << 20,
		"maxmemory 10mb":                  40 << 20,
		"auto-aof-rewrite-percentage 100": 0,
		"auto-aof-rewrite-min-size 64mb":  0,
		"auto-aof-rewrite-percentage 0":   128 << 20, // for BGREWRITEAOF
	} {
		synctest.Test(t, func(t *testing.T) {
			f, disk := startRoomy(t, line)
			check := func(when string, want int64) {
				if got := f.allowance(f.AOF()); got != want {
					t.Errorf("%s, %s: %d bytes, want %d", line, when, got, want)
				}
			}
			check("with room", want)
			disk.room.Store(4000)
			check("on a tight disk", min(want, 1000))
		})
	}
}

func TestRewriteIsPostponed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disk := startRoomy(t)
		aof := f.AOF()
		aof.Configure(persistence.Settings{Policy: persistence.No, RewritePercentage: 100, RewriteMinBytes: 2 << 20})
		go f.KeepLog()
		synctest.Wait()
		after := func(wait time.Duration, want uint64) {
			t.Helper()
			before := aof.Stats().Rewrites
			time.Sleep(wait)
			synctest.Wait()
			if got := aof.Stats().Rewrites - before; got != want || f.Status().AOF.RewriteDue {
				t.Fatalf("%d rewrites, want %d; scheduled: %t", got, want, f.Status().AOF.RewriteDue)
			}
		}
		for range 2 {
			f.growTo(3 << 20)
			after(59*time.Second, 0)
			after(2*time.Second, 1)
			after(2*time.Minute, 0)
		}
		f.growTo(3 << 20)
		disk.room.Store(17 << 20)
		after(time.Second, 0)
		disk.room.Store(16 << 20)
		after(time.Second, 1)
		aof.StartOver()
		after(time.Second, 1)
	})
}

// However many calls come, a slow rewrite leaves the AOF no longer than its allowance and a base.
func TestSlowRewriteHurriesAtItsAllowance(t *testing.T) {
	testenv.SkipUnlessAll(t)
	const keys, turnBytes = 100_000, 120_000
	var took []time.Duration
	for _, allowance := range []int64{0, 13 << 20, 100 << 20} {
		synctest.Test(t, func(t *testing.T) {
			f, disk := startRoomy(t)
			disk.room.Store(roomPerAllowance * allowance)
			sink, aof := &shard.Sink{Set: f.Shards}, f.AOF()
			for i := range keys {
				sink.Store(0, fmt.Append(nil, "key:", i), f.Clock.Now()+int64(time.Hour))
			}
			f.growTo(1 << 20)
			began, before, peak := time.Now(), aof.Stats().CurrentBytes, int64(0)
			rewrite, err := aof.Rewrite(f.logHeader())
			f.must(err)
			f.must(f.writeBase(aof, rewrite, func(i int, encode func()) error {
				peak = aof.Stats().CurrentBytes + turnBytes
				f.growTo(peak)
				return directly(i, encode)
			}))
			took = append(took, time.Since(began))
			const ofEmptyDatabases = 20 * turnBytes
			if most := max(allowance, before) + aof.Stats().BaseBytes + persistence.RewriteLagBytes + ofEmptyDatabases; peak > most {
				t.Errorf("with an allowance of %d, the AOF had %d bytes, want at most %d", allowance, peak, most)
			}
			if got := start(t, f.disk, "appendonly yes").Shards.Len(0); got != keys+1 {
				t.Errorf("%d keys were restored", got)
			}
		})
	}
	if took[1] < 2*took[0] || took[2] < 2*took[1] {
		t.Errorf("the rewrites took %v, want each much longer than the one before", took)
	}
}

// A long AOF does not delay a start by a rewrite, even on a full disk. A shutdown shortens it if it can.
func TestLongAOFAtStartAndShutdown(t *testing.T) {
	testenv.SkipUnlessAll(t)
	synctest.Test(t, func(t *testing.T) {
		f, _ := startRoomy(t)
		f.growTo(65 << 20)
		f.disk.SetCapacity(0)
		f = start(t, f.disk, "appendonly yes")
		f.must(f.CloseLog())
		f.wantLogged("The AOF stays as long as it is", 1)

		f.disk.SetCapacity(-1)
		f = start(t, f.disk, "appendonly yes")
		f.Shards.SetMinTTL(5 * time.Second)
		skipped := f.Shards.Key(0, []byte("skipped"))
		f.must(f.Shards.EngineOf(skipped).Throttle(&skipped, &gcra.Limit{Count: 100, Period: 60}, 1, &gcra.Decision{}))
		f.must(f.CloseLog())
		f = start(t, f.disk, "appendonly yes")
		if keys, bytes := f.Shards.Len(0), f.AOF().Stats().CurrentBytes; keys != 2 || bytes > 1<<20 {
			t.Errorf("%d keys in %d bytes", keys, bytes)
		}
	})
}
