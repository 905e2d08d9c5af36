package storage

import (
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// This file lets the AOF of a busy server grow further than Redis's rule would, so that rewrites can be
// rare and slow. The allowance is the size up to which that is safe for the disk and the next start.

const (
	// The allowance is so many times the base, within these bounds. They limit the time of a start.
	basesAllowed = 8
	minAllowance = 128 << 20
	maxAllowance = 1 << 30
	// maxMemoriesAllowed keeps the files within the manual's 12 times maxmemory. Two snapshots, a new base
	// and what is appended meanwhile take up to 1.6 times each.
	maxMemoriesAllowed = 4
	// roomPerAllowance leaves space for those files, and for other servers on the same disk.
	roomPerAllowance = 4

	// maxPostponement keeps the AOF of a server with few calls about as short as Redis's rule does.
	maxPostponement = time.Minute
	// basesAtShutdown is the size from which a rewrite takes less time than it saves the next start.
	basesAtShutdown = 3
)

// choosesRewrites reports whether the configuration leaves it to the server when to rewrite.
func choosesRewrites(c *config.Config) bool {
	return !c.Given("auto-aof-rewrite-percentage") && !c.Given("auto-aof-rewrite-min-size")
}

// allowance returns the size of the AOF up to which a rewrite need not hurry.
func (s *Store) allowance(aof *persistence.Log) int64 {
	c, stats := s.Config(), aof.Stats()
	isNeeded := stats.WaitingForBase || aof.Err() != nil
	if isNeeded || !choosesRewrites(c) && c.AutoAOFRewritePercentage > 0 {
		return 0
	}
	bytes := min(max(basesAllowed*stats.BaseBytes, minAllowance), maxAllowance)
	if 0 < c.MaxMemoryBytes && c.MaxMemoryBytes < bytes/maxMemoriesAllowed {
		bytes = maxMemoriesAllowed * c.MaxMemoryBytes
	}
	return min(bytes, vfs.Room(s.Disk, aof.Folder())/roomPerAllowance)
}

// A postponement holds back a rewrite that is due by Redis's rule.
type postponement struct {
	until    time.Time // zero: no rewrite has been due yet
	rewrites uint64    // that were complete when this one became due
}

// isOver reports whether the rewrite must begin. The last quarter of the allowance is for the calls
// that are made while it runs.
func (p *postponement) isOver(stats persistence.Stats, allowance int64) bool {
	if p.until.IsZero() || p.rewrites != stats.Rewrites {
		*p = postponement{until: time.Now().Add(maxPostponement), rewrites: stats.Rewrites}
	}
	return stats.CurrentBytes >= allowance-allowance/4 || !time.Now().Before(p.until)
}

// shortenLog makes a postponed rewrite at a shutdown. If that fails, the AOF is complete all the same.
// The AOF must have got all changes, and nothing else may use the shards.
func (s *Store) shortenLog(aof *persistence.Log) {
	c, stats := s.Config(), aof.Stats()
	isLong := stats.CurrentBytes > max(basesAtShutdown*stats.BaseBytes, c.AutoAOFRewriteMinSize)
	isQuick := stats.BaseBytes < maxAllowance/basesAtShutdown
	if !isLong || !isQuick || !choosesRewrites(c) || aof.Err() != nil || s.Snapshots.savingAtEnd.Load() == saveNever {
		return
	}
	s.Log.Notice("Rewriting the AOF, so that the next start is quick.")
	if err := s.rewriteAtOnce(aof); err != nil {
		s.Log.Warning("The AOF stays as long as it is: %v", err)
	}
}
