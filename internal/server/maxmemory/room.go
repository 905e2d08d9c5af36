package maxmemory

import (
	"cmp"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/partition"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/keyspace"
)

// This file makes room in shards.

const (
	// evictTime is how long MakeRoom evicts keys before a batch. In that time it frees more memory than nearly any batch needs.
	evictTime = 300 * time.Microsecond
	// SlackBytes is by how much the server may exceed maxmemory while it evicts keys. It is enough for a few batches of
	// the longest keys, or for the buffers of some clients that send and read a lot at once.
	SlackBytes = 16 << 20
	// packAhead says when packing begins: one byte in so many of maxmemory is left. That is room for
	// the calls that arrive while it goes on, and for those on shards that have nothing to pack.
	packAhead = 128
	// packCopyBehind says when a replica packs: one byte in so many of its keys is beyond maxmemory. Any earlier, it would do
	// little else.
	packCopyBehind = 26
	// weighScriptBytes is how much memory the commands of scripts may add before FillsMemory looks at what is in use: that of some
	// hundred commands.
	weighScriptBytes = 64 << 10
)

// dropSpareScripts returns false if there were none at the last tick. So a full server drops some once a tick at most.
func (g *Governor) dropSpareScripts() (worked bool) {
	if worked = g.spareBytes.Load() > 0; worked {
		g.Scripts.GiveWay()
		g.spareBytes.Store(0)
	}
	return worked
}

// MakeRoom packs a shard while memory is tight, and evicts keys from it while the server exceeds maxmemory. It reports
// whether it has left work for lack of time.
func (g *Governor) MakeRoom(p *partition.Partition, now int64) (more bool) {
	c := g.Config()
	if !g.isTight(c) {
		g.exceeded.Set(now, false)
		p.CeilingBytes = 0
		return g.packCopy(p, c)
	}
	g.exceeded.Set(now, g.lacksRoom(c, 0))
	began := g.Clock.Uptime()
	spent, evicted := time.Duration(0), false
	p.Engine().Advance(now)
	for more = true; more && (spent < evictTime || g.isOutgrowing(p, c)); spent = g.Clock.Uptime() - began {
		switch {
		case g.dropSpareScripts():
		case g.shortage(c) != engine.NoShortage && !g.KeepsDead() && p.Reclaim():
		case g.isTight(c) && p.Pack():
		case g.evict(p, c):
			evicted = true
		default:
			more = false
		}
	}
	if evicted {
		g.Evicted(spent)
	}
	g.exceeded.Set(now+int64(spent), g.lacksRoom(c, 0))
	if !g.isOutgrowing(p, c) { // or else the next time makes up for this one
		p.CeilingBytes = p.Figures.TableBytes()
	}
	return more
}

// isOutgrowing reports whether a shard has grown beyond its ceiling, although the server is well beyond maxmemory.
// Short keys are never refused, so a flood that is faster than eviction must wait for it.
func (g *Governor) isOutgrowing(p *partition.Partition, c *config.Config) bool {
	hasGrown := p.CeilingBytes > 0 && p.Figures.TableBytes() > p.CeilingBytes
	return hasGrown && g.lacksRoom(c, -c.MaxMemoryBytes/shortShare)
}

// packCopy packs the shard of a replica that leaves evictions to its master, so that it needs no more memory than the master. It
// reports whether it has left work for lack of time.
func (g *Governor) packCopy(p *partition.Partition, c *config.Config) (more bool) {
	if c.MaxMemoryBytes == 0 || g.UsedBytes()-c.MaxMemoryBytes <= g.EntryBytes()/packCopyBehind {
		return false
	}
	for began := g.Clock.Uptime(); p.Pack(); {
		if g.Clock.Uptime()-began >= evictTime {
			return true
		}
	}
	return false
}

// FillsMemory reports whether a script must not run a command that could use more memory, because the server exceeds maxmemory by
// more than SlackBytes and may not evict keys. If it may, they make room for what the script adds. In Redis neither happens
// once a script has begun to change keys, so one script can take all memory. Within the slack it is the same here: a script of
// usual length neither loses the keys that it works on nor ends half done. The caller must hold all shards.
func (g *Governor) FillsMemory(words [][]byte) bool {
	c := g.Config()
	if c.MaxMemoryBytes == 0 {
		return false
	}
	for _, word := range words {
		g.unweighedBytes += keyspace.EntryBytes(len(word)) // any of them may be a new key
	}
	if g.unweighedBytes < weighScriptBytes {
		return false
	}
	before := g.UsedBytes() // a few short words can make a long value
	for _, p := range g.Partitions {
		p.Weigh()
	}
	goal := max(c.MaxMemoryBytes+SlackBytes, min(before, g.UsedBytes()-int64(g.unweighedBytes)))
	for g.UsedBytes() > goal {
		if slices.ContainsFunc(g.Partitions, (*partition.Partition).Pack) {
			continue
		}
		fullest := slices.MaxFunc(g.Partitions, func(a, b *partition.Partition) int {
			return cmp.Compare(evictableIn(a, c), evictableIn(b, c))
		})
		evict := func(p *partition.Partition) bool { return g.evict(p, c) }
		if !evict(fullest) && !slices.ContainsFunc(g.Partitions, evict) {
			isForClients := KeepsLongLimits(c) && g.UsedBytes()-g.ClientBytes() <= goal+c.MaxMemoryBytes/shortShare
			return !isForClients // and the next command is checked too
		}
	}
	g.unweighedBytes = 0
	return false
}

// TrimLoad evicts from the keys that a replica is loading, until they fit beside the memory in use, if the policy allows that.
func (g *Governor) TrimLoad(loaded *shard.Load) {
	c := g.Config()
	if c.ReplicaIgnoreMaxMemory || c.MaxMemoryPolicy == config.NoEviction {
		return
	}
	evictTo := loaded.EvictTo
	if evictsExpiringOnly(c) {
		evictTo = loaded.EvictExpiringTo
	}
	evictTo(c.MaxMemoryBytes-g.UsedBytes(), evictionOrder(c))
}
