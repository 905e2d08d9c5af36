package storage

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

const mb = 1 << 20

// A smallDisk reports as its room what the AOF leaves of its size.
type smallDisk struct {
	vfs.FS
	f    *fixture
	size atomic.Int64
}

func (d *smallDisk) Room(string) int64 { return d.size.Load() - d.f.AOF().Stats().CurrentBytes }

// startKeeping starts a store with the AOF and KeepLog.
func startKeeping(t *testing.T, diskBytes, usedBytes int64, lines ...string) (*fixture, *smallDisk) {
	f := newFixture(t, vfstest.NewDisk(1), append(lines, "appendonly yes", "appendfsync no")...)
	disk := &smallDisk{FS: f.disk, f: f}
	disk.size.Store(diskBytes)
	f.Disk, f.usedBytes = disk, usedBytes
	f.load()
	go f.KeepLog()
	synctest.Wait()
	return f, disk
}

// growBy appends at least so many bytes to the AOF. It adds one key, or a few.
func (f *fixture) growBy(bytes int64) {
	key := strings.Repeat("k", int(min(bytes, 60_000)))
	for until := f.AOF().Stats().CurrentBytes + bytes; f.AOF().Stats().CurrentBytes < until; f.AOF().Flush() {
		f.set(0, key)
	}
}

// wantRewrites lets a second pass, in which so many rewrites must complete.
func (f *fixture) wantRewrites(when string, want uint64) {
	f.t.Helper()
	before := f.AOF().Stats().Rewrites
	time.Sleep(time.Second)
	synctest.Wait()
	if got := f.AOF().Stats().Rewrites - before; got != want {
		f.t.Fatalf("%s: %d rewrites, want %d", when, got, want)
	}
}

// The manual promises this bound.
func TestFilesFitEightMemories(t *testing.T) {
	c := unittest.Config(t)
	for memory := int64(1); memory < 1<<40; memory += memory/7 + 1 {
		u := diskUse{memory: memory}
		stale := u.copyBytes()/4 + bytesAllowed/16 // the excess that a snapshot may keep
		if most := 4*u.copyBytes() + u.allowance(c) + min(stale, 8*mb); most > 8*memory+64*mb {
			t.Fatalf("with a used_memory of %d, the files may take %d", memory, most)
		}
	}
}

func TestAllowance(t *testing.T) {
	for _, row := range []struct {
		line        string
		use         diskUse
		wantMB      int64
		needRewrite bool
	}{
		{"", diskUse{memory: 80 * mb}, 184, false},
		{"maxmemory 20gb", diskUse{memory: 80 * mb, increments: 138*mb - 1}, 184, false},
		{"maxmemory 20gb", diskUse{memory: 80 * mb, increments: 138 * mb}, 184, true},
		{"", diskUse{memory: 200 * mb}, 256, false},
		{"", diskUse{memory: 2000 * mb}, 800, false},
		{"", diskUse{memory: 5 * mb, base: 55 * mb}, 64, false},
		{"", diskUse{memory: 5 * mb, base: 56 * mb}, 64, true},
		{"", diskUse{memory: 5 * mb, space: 40 * mb}, 4, false},
		{"", diskUse{memory: 5 * mb, space: 1}, 1, false},
		{"", diskUse{memory: 80 * mb, space: 1}, 16, false},
		{"auto-aof-rewrite-min-size 5gb", diskUse{memory: 5 * mb, increments: 100 * mb, space: 2032 * mb}, 1000, false},
		{"auto-aof-rewrite-min-size 5gb", diskUse{memory: 5 * mb, increments: 750 * mb, space: 2032 * mb}, 1000, true},
		{"auto-aof-rewrite-percentage 0", diskUse{memory: 5 * mb, increments: 750 * mb, space: 2032 * mb}, 1000, false},
	} {
		c := unittest.Config(t, row.line)
		if got, need := row.use.allowance(c), row.use.needsRewrite(c); got != row.wantMB*mb || need != row.needRewrite {
			t.Errorf("%q, %+v: %d bytes and %t, want %d MB and %t", row.line, row.use, got, need, row.wantMB, row.needRewrite)
		}
	}
}

func TestSmallDiskRewritesSoonerAndWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disk := startKeeping(t, 1<<40, 5*mb)
		f.growBy(4 * mb)
		f.wantRewrites("on a large disk", 0)
		disk.size.Store(40 * mb)
		for range 2 {
			f.wantRewrites("beyond 3 MB of an allowance of 4", 1)
			f.growBy(2 * mb)
			f.wantRewrites("with 2 MB", 0)
			f.growBy(mb)
		}
		if room := f.Status().Room; room.NeededBytes != 16*mb || room.FreeBytes < 39*mb {
			t.Errorf("%+v", room)
		}
		disk.size.Store(15 * mb)
		f.wantRewrites("on a smaller disk", 1)
		if room := f.Status().Room; room.FreeBytes >= room.NeededBytes {
			t.Errorf("%+v gives no warning", room)
		}
		f.AOF().StartOver()
		f.wantRewrites("after a full resync", 1)
	})
}

func TestFilesShrinkWithTheKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 150
		f, _ := startKeeping(t, 16*mb, mb, "save 3600 1")
		sink := &shard.Sink{Set: f.Shards}
		f.usedBytes = 9 * mb
		for i := range keys {
			sink.Store(0, fmt.Append(nil, i, strings.Repeat("k", 60_000), i), f.Clock.Now()+int64(time.Hour))
		}
		f.set(0, "stays")
		f.must(f.Snapshots.AtOnce())
		f.wantRewrites("with many keys", 1)
		time.Sleep(time.Hour - 5*time.Second)
		f.set(0, "stays")
		f.wantRewrites("while they live", 0)
		time.Sleep(5 * time.Second)
		synctest.Wait()
		f.Shards.Advance(f.Clock.Now())
		f.usedBytes = mb
		f.wantRewrites("after they have expired", 1)
		time.Sleep(time.Hour)
		if aof, snapshot := f.AOF().Stats(), f.sizeOf("dump.rdb"); aof.CurrentBytes+snapshot > 1000 || aof.Rewrites != 3 || f.Snapshots.Status().Count != 2 {
			t.Errorf("%+v, and %d snapshots, the last of %d bytes", aof, f.Snapshots.Status().Count, snapshot)
		}
	})
}
