package server

import (
	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/keyspace"
)

// This file watches who fills the last quarter of the memory for keys, so that eviction knows whose keys
// to take. A replica does so too, since it may be promoted when it is full.

// Shares of the memory for keys that can be evicted, in percent.
const (
	watchedPercent   = 75
	forgottenPercent = 72 // lower, or a client's buffer would begin and end the watch with each batch
	// mastersFullPercent is from where a replica takes deletions for its master's evictions.
	mastersFullPercent = 90
	// packedPercent is from where a replica packs as its master does. Any earlier, it would do little else.
	packedPercent = 104
	// toleratedPercent is how far a server that was full at its start goes before it guesses what to evict.
	toleratedPercent = 112
)

// isFilledTo reports whether the keys that can be evicted take over so many percent of what maxmemory leaves them.
func (s *Server) isFilledTo(c *Config, percent int64) bool {
	if c.MaxMemoryBytes == 0 {
		return false
	}
	free := c.MaxMemoryBytes - s.usedMemory()
	return free < c.MaxMemoryBytes/2 && free*percent < s.evictableMemory(c)*(100-percent)
}

// isFilling reports whether makeRoom may have work before a batch.
func (s *Server) isFilling(c *Config) bool {
	return s.isNearLimit(c) || evictsByGrowth(c) && s.isFilledTo(c, watchedPercent)
}

func evictsByGrowth(c *Config) bool {
	return c.MaxMemoryPolicy != config.NoEviction && evictionOrder(c) == keyspace.StaleOnly
}

// awaitsGrowth reports whether eviction is to wait for the next new keys, which show whose must go.
func (s *Server) awaitsGrowth(c *Config) bool {
	return s.maxmemory.history.AwaitsGrowth() && !s.isFilledTo(c, toleratedPercent) && !s.lacksRoom(c, -evictionSlackBytes/2)
}

// evictingEngine returns the shard's engine, which a load may have replaced. The caller must hold the shard.
func (l *loop) evictingEngine() *engine.Engine {
	e := l.shard.Engine()
	e.ShareHistory(&l.server.maxmemory.history)
	return e
}

// prepareForLimit is makeRoom for a server that need not evict. It reports whether it has left work for
// lack of time. The caller must hold the shard.
func (l *loop) prepareForLimit(c *Config, now int64) (more bool) {
	s, e := l.server, l.evictingEngine()
	if !s.isFilledTo(c, watchedPercent) {
		if !s.isFilledTo(c, forgottenPercent) {
			e.ForgetGrowth()
		}
		return false
	}
	e.Advance(now)
	e.FollowEvictions(s.isReplica() && evictsByGrowth(c) && s.isFilledTo(c, mastersFullPercent))
	step := func() bool {
		return evictsByGrowth(c) && e.WatchGrowth(evictsExpiringOnly(c)) || s.isFilledTo(c, packedPercent) && l.pack()
	}
	if !step() {
		return false
	}
	for began := s.clock.Uptime(); s.clock.Uptime()-began < evictTime; {
		if !step() {
			return false
		}
	}
	return true
}
