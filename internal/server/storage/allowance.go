package storage

import (
	"math"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// This file keeps the files within 8 times used_memory plus 64 MB, and within the room on their disk. At the
// worst moment there are four copies of the keys: the old and the new base, and the old and the new snapshot.
// What is left for the AOF's increments is their allowance.

const (
	// The bound on all files. Its constant leaves 8 MB for what calls append before a rewrite notices them.
	memoriesAllowed = 8
	bytesAllowed    = 56 << 20

	copiesAtWorst = 4
	// maxAllowance bounds the time of a start after a crash, until a quarter of a copy is more.
	maxAllowance = 256 << 20
	// minAllowance keeps rewrites from following each other without a break, until an eighth of a copy is more.
	minAllowance = 1 << 20

	// shrinkEvery is the least time between a snapshot and one that only replaces it with a smaller file.
	shrinkEvery = time.Minute
)

// A diskUse is the sizes on which rewrites depend, in bytes.
type diskUse struct {
	memory                     int64 // used_memory
	base, increments, snapshot int64
	space                      int64 // these files and the free room together; 0: unknown
}

// copyBytes returns the most that a snapshot or a base takes: Redis's format has each TAT in digits, with an expiry.
func (u diskUse) copyBytes() int64 { return u.memory * 8 / 5 }

// excess returns by how much a file is larger than a new copy, since the keys have become fewer.
func (u diskUse) excess(fileBytes int64) int64 { return max(0, fileBytes-u.copyBytes()) }

// allowance returns how long the increments may be when a rewrite ends. They get half of the disk's spare room
// at most, since others may need it too.
func (u diskUse) allowance(c *config.Config) int64 {
	copies, bytes := copiesAtWorst*u.copyBytes(), int64(math.MaxInt64)
	if choosesRewrites(c) {
		bytes = min(memoriesAllowed*u.memory+bytesAllowed-copies, max(maxAllowance, u.copyBytes()/4))
	}
	if u.space > 0 {
		bytes = min(bytes, (u.space-copies)/2)
	}
	return max(bytes, minAllowance, u.copyBytes()/8)
}

// choosesRewrites reports whether the configuration leaves it to the server when to rewrite.
func choosesRewrites(c *config.Config) bool {
	return !c.Given("auto-aof-rewrite-percentage") && !c.Given("auto-aof-rewrite-min-size")
}

// needsRewrite leaves the last quarter of the allowance for the calls that are made during the rewrite.
func (u diskUse) needsRewrite(c *config.Config) bool {
	allowance := u.allowance(c)
	return c.AutoAOFRewritePercentage > 0 && u.increments+u.excess(u.base) >= allowance-allowance/4
}

// needsSmallerSnapshot reports whether the snapshot is so much larger than the keys that it endangers the bound.
func (u diskUse) needsSmallerSnapshot() bool {
	return u.excess(u.snapshot) > u.copyBytes()/4+bytesAllowed/16
}

// headroom returns how much may be appended during a rewrite that begins now.
func (u diskUse) headroom(c *config.Config) int64 {
	allowance := u.allowance(c)
	return min(max(allowance-u.increments, allowance/4), u.copyBytes()+minAllowance)
}

// A RoomStatus compares the room in the directory with what new files need. Both are 0 if that is unknown.
type RoomStatus struct {
	// FreeBytes includes the AOF's increments, which the server keeps as short as the room demands.
	FreeBytes int64
	// NeededBytes is enough for a rewrite and a snapshot at once.
	NeededBytes int64
}

func (u diskUse) room() RoomStatus {
	if u.space == 0 {
		return RoomStatus{}
	}
	return RoomStatus{FreeBytes: max(0, u.space-u.base-u.snapshot), NeededBytes: 2 * u.copyBytes()}
}

// A gauge measures the diskUse again and again. One goroutine uses it.
type gauge struct {
	last     diskUse
	snapshot snapshotID // that last.snapshot is of
}

type snapshotID struct {
	path  string
	count uint64
}

// measure keeps the last figure for the space while a copy is being written, which takes an unknown part of it.
func (g *gauge) measure(s *Store) diskUse {
	c, snapshots := s.Config(), s.Snapshots.Status()
	var stats persistence.Stats
	if aof := s.aof.Load(); aof != nil {
		stats = aof.Stats()
	}
	u := &g.last
	u.memory, u.base, u.increments = s.UsedBytes(), stats.BaseBytes, stats.CurrentBytes-stats.BaseBytes
	if id := (snapshotID{snapshotPath(c), snapshots.Count}); id != g.snapshot {
		g.snapshot, u.snapshot = id, s.sizeOf(id.path)
	}
	if stats.Rewriting || snapshots.Running {
		return *u
	}
	if u.space = vfs.Room(s.Disk, c.Dir); u.space > 0 {
		u.space = min(u.space, math.MaxInt64/2) + u.base + u.increments + u.snapshot
	}
	return *u
}

// sizeOf returns 0 for a file that cannot be read.
func (s *Store) sizeOf(path string) int64 {
	file, err := s.Disk.Open(path)
	if err != nil {
		return 0
	}
	defer file.Close()
	size, _ := file.Size()
	return size
}

// keepWithinBounds starts the rewrite or the snapshot that the files' sizes call for.
func (s *Store) keepWithinBounds(g *gauge) {
	c, aof := s.Config(), s.aof.Load()
	if aof == nil && len(c.Save) == 0 {
		s.diskUse.Store(&diskUse{})
		return
	}
	use := g.measure(s)
	s.diskUse.Store(&use)
	if last := s.Snapshots.Status(); len(c.Save) > 0 && use.needsSmallerSnapshot() && !last.Running && time.Since(last.Began) >= shrinkEvery {
		s.Log.Notice("The last snapshot is much larger than the keys are now. Saving...")
		_ = s.Snapshots.Background(s.Shards.Changes()) // one that has just begun does as well
	}
	if now := s.Clock.Now(); aof != nil && (aof.RewriteDue(now) || use.needsRewrite(c) && aof.MayRewrite(now)) {
		if err := s.RewriteLog(aof); err != nil {
			s.Log.Warning("Background append only file rewriting failed: %v", err)
		}
	}
}
