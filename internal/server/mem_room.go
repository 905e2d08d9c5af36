package server

import (
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
)

// This file says what a full server has no room for. mem_undo.go refuses the calls that need such room.
//
// Under volatile-short, the keys that are never evicted may fill maxmemory but for the two shares below.
// Clients' buffers do not count for that, so they cost only short keys. Under any other policy, a server is
// full when it exceeds maxmemory and cannot evict enough.

// Shares of maxmemory, each one byte in so many.
const (
	// shortShare is left to short keys, even if the server exceeds maxmemory by that.
	shortShare = 32
	// knownShare is left to what known callers add, so that a flood of new names does not stop them.
	knownShare = 32
)

// room is how memory stands for a loop's batch.
type room struct {
	isTight  bool // shards are packed and keys evicted before calls add any
	shortage engine.Shortage
	undo     engine.UndoLog // of the command, transaction or script that is running under a shortage

	// ceilingBytes is what the shard's entries used when eviction last kept pace, or 0 if memory is not tight. The shard guards it.
	ceilingBytes int64
}

func keepsLongLimits(c *Config) bool { return c.MaxMemoryPolicy == config.VolatileShort }

// keptCap returns the keptMemory from which volatile-short refuses new long keys.
func keptCap(c *Config) int64 {
	return c.MaxMemoryBytes - c.MaxMemoryBytes/shortShare - c.MaxMemoryBytes/knownShare
}

// keptMemory returns how much of usedMemory belongs neither to clients, nor to spare scripts, nor to keys that the policy
// may evict. Any goroutine may call it.
func (s *Server) keptMemory() int64 {
	bytes := s.maxmemory.otherBytes.Load()
	for _, l := range s.loops {
		bytes += l.published.SparedBytes(true)
	}
	return bytes
}

// shortage returns what the server has no room for now. Any goroutine may call it.
func (s *Server) shortage(c *Config) engine.Shortage {
	if !s.isBounded(c) {
		return engine.NoShortage
	}
	most := c.MaxMemoryBytes
	if !keepsLongLimits(c) {
		switch used := s.usedMemory(); {
		case used > most+evictionSlackBytes:
			return engine.ForBlocks
		case used > most && s.unevictableMemory(c) > most:
			return engine.ForKnownCallers
		}
		return engine.NoShortage
	}
	switch kept := s.keptMemory(); {
	case kept > most+evictionSlackBytes:
		return engine.ForBlocks
	case kept >= most-most/shortShare:
		return engine.ForKnownCallers
	case kept >= keptCap(c):
		return engine.ForNewKeys
	}
	return engine.NoShortage
}

// isTight reports whether the server is about to evict keys, or refuses some.
func (s *Server) isTight(c *Config) bool {
	if !s.lacksRoom(c, c.MaxMemoryBytes-keptCap(c)+1) {
		return false // as nearly always, and after one look at the memory
	}
	return s.isNearLimit(c) || s.shortage(c) != engine.NoShortage
}

// lookAtRoom makes room for a batch, and notes what is still lacking.
func (l *loop) lookAtRoom() {
	s := l.server
	l.room.shortage = engine.NoShortage
	if l.room.isTight = s.isTight(s.config()); l.room.isTight {
		l.withOwnShard(func() { s.makeRoom(l, l.now) })
		l.room.shortage = s.shortage(s.config())
	}
}
