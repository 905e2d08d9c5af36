package server

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/meter"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/sys/slab"
	"github.com/cellserver/cellserver/keyspace"
)

// This file keeps the server within maxmemory.
//
// Only memory in use counts: the entries of all shards, the memory of clients, cached scripts, and what the server used before
// its first client. Garbage and the Go runtime's own reserves do not count. This keeps the figure steady, but maxmemory has to
// leave room for them.
//
// A loop makes room in a shard before it adds keys to it, in steps of some microseconds and usually for no longer than evictTime, so
// that clients hardly wait. The server keeps executing calls meanwhile, as Redis does. mem_room.go says what it
// refuses.
//
// Before it evicts or refuses, it drops the cached scripts that are spare, and packs the tables, which frees the space of the keys
// that are gone.

const (
	// evictTime is how long a loop evicts keys before a batch. In that time it frees more memory than nearly any batch needs.
	evictTime = 300 * time.Microsecond
	// evictionSlackBytes is by how much the server may exceed maxmemory while it evicts keys. It is enough for a few batches of
	// the longest keys, or for the buffers of some clients that send and read a lot at once.
	evictionSlackBytes = 16 << 20
	// packAhead says when packing begins: one byte in so many of maxmemory is left. That is room for
	// the calls that arrive while it goes on, and for those on shards that have nothing to pack.
	packAhead = 128
	// packCopyBehind says when a replica packs: one byte in so many of its keys is beyond maxmemory. Any earlier, it would do
	// little else.
	packCopyBehind = 26
	// scriptShare bounds the texts of cached scripts, and also their code: each takes one byte in so many of maxmemory at most.
	scriptShare = 32
	// weighScriptBytes is how much memory the commands of scripts may add before the loop looks at what is in use: that of some
	// hundred commands.
	weighScriptBytes = 64 << 10
)

// maxMemory is the state of maxmemory that belongs to no loop.
type maxMemory struct {
	otherBytes atomic.Int64    // in use besides tables, clients and spareBytes, at the last tick
	spareBytes atomic.Int64    // of cached scripts, which give way to keys
	exceeded   meter.Stopwatch // runs while more than maxmemory is in use

	refused atomic.Uint64 // calls, transactions and scripts that had no room

	warmUp warmUp

	keys, budgets, tickets evictionWarning
	kept                   keptWatch
}

// applyMaxMemory warns, in Redis's words, if the server already uses more than the new maxmemory. Eviction then begins at once.
func (s *Server) applyMaxMemory(next *Config) error {
	s.maxmemory.warmUp.reset()
	if used := s.usedMemory(); 0 < next.MaxMemoryBytes && next.MaxMemoryBytes < used {
		s.maxmemory.warmUp.end()
		s.log.Warning("WARNING: the new maxmemory value set via CONFIG SET (%d) is smaller than the current memory usage (%d). This will "+
			"result in key eviction and/or the inability to accept new write commands depending on the maxmemory-policy.", next.MaxMemoryBytes, used)
	}
	return nil
}

// usedMemory returns how many bytes count towards maxmemory. Any goroutine may call it.
func (s *Server) usedMemory() int64 {
	return s.clientMemory() + s.maxmemory.otherBytes.Load() + s.maxmemory.spareBytes.Load() + s.entryMemory()
}

// entryMemory returns how many bytes the entries of all shards use.
func (s *Server) entryMemory() (bytes int64) {
	for _, l := range s.loops {
		bytes += l.published.TableBytes()
	}
	return bytes
}

// fitHeap tells the Go runtime how much memory it may use.
func (s *Server) fitHeap() {
	indexes, directories := s.heapOfKeys()
	s.memory.FitHeap(s.bounds.Load().Allowed, slab.InUse(), s.clientMemory()+s.standalone.relay.Stats().MemoryBytes, indexes+directories)
}

// heapOfKeys adds up the engines' HeapBytes.
func (s *Server) heapOfKeys() (indexes, directories int64) {
	for _, l := range s.loops {
		ownIndexes, ownDirectories := l.published.HeapBytes()
		indexes, directories = indexes+ownIndexes, directories+ownDirectories
	}
	return indexes, directories
}

// weighShard updates how much memory the shard's entries use. The caller must hold the shard.
func (l *loop) weighShard() { l.published.Weigh(l.shard.Engine()) }

// weighOthers updates how much memory counts besides that of entries and clients. What waits to be logged does not, as in Redis: each
// key that goes to make room for it would have to be logged too.
func (s *Server) weighOthers(startupBytes uint64) {
	_, directories := s.heapOfKeys()
	s.scripts.SetShare(int(s.config().MaxMemoryBytes / scriptShare))
	scripts, spare := s.scripts.Weigh()
	s.maxmemory.otherBytes.Store(int64(startupBytes) + int64(scripts) + directories)
	s.maxmemory.spareBytes.Store(int64(spare))
}

// dropSpareScripts returns false if there were none at the last tick. So a full server drops some once a tick at most.
func (s *Server) dropSpareScripts() (worked bool) {
	if worked = s.maxmemory.spareBytes.Load() > 0; worked {
		s.scripts.GiveWay()
		s.maxmemory.spareBytes.Store(0)
	}
	return worked
}

// makeRoom packs a loop's shard while memory is tight, and evicts keys from it while the server exceeds maxmemory. It reports
// whether it has left work for lack of time. The caller must hold the shard.
func (s *Server) makeRoom(of *loop, now int64) (more bool) {
	c := s.config()
	if !s.isTight(c) {
		s.maxmemory.exceeded.Set(now, false)
		of.room.ceilingBytes = 0
		return of.packCopy(c)
	}
	s.maxmemory.exceeded.Set(now, s.isOverLimit(c))
	began := s.clock.Uptime()
	spent, evicted := time.Duration(0), false
	of.shard.Engine().Advance(now)
	for more = true; more && (spent < evictTime || of.isOutgrowing(c)); spent = s.clock.Uptime() - began {
		switch {
		case s.dropSpareScripts():
		case s.shortage(c) != engine.NoShortage && of.reclaim():
		case s.isTight(c) && of.pack():
		case of.evict(c):
			evicted = true
		default:
			more = false
		}
	}
	if evicted {
		s.noteEvent(observe.EventEvictionCycle, spent)
	}
	s.maxmemory.exceeded.Set(now+int64(spent), s.isOverLimit(c))
	if !of.isOutgrowing(c) { // or else the next time makes up for this one
		of.room.ceilingBytes = of.published.TableBytes()
	}
	return more
}

// isOutgrowing reports whether the loop's shard has grown beyond its ceiling, although the server is well beyond maxmemory.
// Short keys are never refused, so a flood that is faster than eviction must wait for it. The caller must hold the shard.
func (l *loop) isOutgrowing(c *Config) bool {
	hasGrown := l.room.ceilingBytes > 0 && l.published.TableBytes() > l.room.ceilingBytes
	return hasGrown && l.server.lacksRoom(c, -c.MaxMemoryBytes/shortShare)
}

// reclaim removes some expired keys from the loop's shard, and returns false if it finds few. The caller must hold the shard.
func (l *loop) reclaim() (worked bool) {
	if worked = !l.server.keepsDead() && l.shard.Engine().Reclaim(); worked {
		l.weighShard()
	}
	return worked
}

// pack frees some space that removed keys have left in the loop's shard, and returns false if there is none to look for. The
// caller must hold the shard.
func (l *loop) pack() (worked bool) {
	if worked = l.shard.Engine().Pack(); worked {
		l.weighShard()
	}
	return worked
}

// packCopy packs the shard of a replica that leaves evictions to its master, so that it needs no more memory than the master. It
// reports whether it has left work for lack of time. The caller must hold the shard.
func (l *loop) packCopy(c *Config) (more bool) {
	s := l.server
	if c.MaxMemoryBytes == 0 || s.usedMemory()-c.MaxMemoryBytes <= s.entryMemory()/packCopyBehind {
		return false
	}
	for began := s.clock.Uptime(); l.pack(); {
		if s.clock.Uptime()-began >= evictTime {
			return true
		}
	}
	return false
}

// fillsMemory reports whether a script must not run a command that could use more memory, because the server exceeds maxmemory by
// more than evictionSlackBytes and may not evict keys. If it may, they make room for what the script adds. In Redis neither happens
// once a script has begun to change keys, so one script can take all memory. Within the slack it is the same here: a script of
// usual length neither loses the keys that it works on nor ends half done. The caller must hold all shards.
func (l *loop) fillsMemory(words [][]byte) bool {
	s := l.server
	c := s.config()
	if c.MaxMemoryBytes == 0 {
		return false
	}
	for _, word := range words {
		l.unweighedBytes += keyspace.EntryBytes(len(word)) // any of them may be a new key
	}
	if l.unweighedBytes < weighScriptBytes {
		return false
	}
	before := s.usedMemory() // a few short words can make a long value
	for _, each := range s.loops {
		each.weighShard()
	}
	goal := max(c.MaxMemoryBytes+evictionSlackBytes, min(before, s.usedMemory()-int64(l.unweighedBytes)))
	for s.usedMemory() > goal {
		if slices.ContainsFunc(s.loops, (*loop).pack) {
			continue
		}
		fullest := slices.MaxFunc(s.loops, func(a, b *loop) int {
			return cmp.Compare(a.evictableBytes(c), b.evictableBytes(c))
		})
		if !fullest.evict(c) && !slices.ContainsFunc(s.loops, func(l *loop) bool { return l.evict(c) }) {
			isForClients := keepsLongLimits(c) && s.usedMemory()-s.clientMemory() <= goal+c.MaxMemoryBytes/shortShare
			return !isForClients // and the next command is checked too
		}
	}
	l.unweighedBytes = 0
	return false
}

// isOverLimit reports whether the server uses more than maxmemory. A replica leaves that to its master, unless it is told otherwise.
func (s *Server) isOverLimit(c *Config) bool { return s.lacksRoom(c, 0) }

// isNearLimit is isOverLimit for the use at which packing begins.
func (s *Server) isNearLimit(c *Config) bool { return s.lacksRoom(c, c.MaxMemoryBytes/packAhead) }

func (s *Server) lacksRoom(c *Config, bytes int64) bool {
	return s.isBounded(c) && s.usedMemory()+bytes > c.MaxMemoryBytes
}

// isBounded reports whether maxmemory applies.
func (s *Server) isBounded(c *Config) bool {
	return c.MaxMemoryBytes > 0 && !(c.ReplicaIgnoreMaxMemory && s.isReplica())
}
