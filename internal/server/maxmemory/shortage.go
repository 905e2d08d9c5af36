package maxmemory

import (
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
)

// This file says what a full server has no room for.

// Shares of maxmemory, each one byte in so many.
const (
	// shortShare is left to short keys, even if the server exceeds maxmemory by that.
	shortShare = 32
	// knownShare is left to what known callers add, so that a flood of new names does not stop them.
	knownShare = 32
	// leastCapShare is left to all kept keys. Assigned callers whose counters needed more would fill it with their assignments.
	leastCapShare = 2
)

// KeepsLongLimits reports whether the policy evicts only short keys.
func KeepsLongLimits(c *config.Config) bool { return c.MaxMemoryPolicy == config.VolatileShort }

// keptCap returns the KeptBytes from which volatile-short refuses new long keys, except those of assigned callers.
func (g *Governor) keptCap(c *config.Config) int64 {
	most := c.MaxMemoryBytes
	return max(most-most/shortShare-most/knownShare-g.reservedBytes(most), most/leastCapShare)
}

// reservedBytes returns what the assigned callers would take with a counter of each long limit. It does not depend on the
// counters that they have, so a flood cannot take the room of those that expire.
//
// So a counter that exists counts twice, and one that nobody needs counts once. To bound that loss, the room for more than one
// counter each ends at 3/16 of maxmemory. A server with 1.5 times the memory of its keys then refuses nobody, however many
// limits its policies have. Nor does a further limit put the cap below 3/4, up to which a server may not have warned.
func (g *Governor) reservedBytes(maxMemory int64) (bytes int64) {
	limits, limitBytes := g.longLimits.Load(), g.longLimitBytes.Load()
	if limits == 0 {
		return 0
	}
	for _, p := range g.Partitions {
		callers, prefixBytes := p.Figures.AssignedCallers()
		bytes += callers*limitBytes + prefixBytes*limits
	}
	return max(bytes/limits, min(bytes, maxMemory/16*3))
}

// KeptBytes returns how much of UsedBytes belongs neither to clients, nor to spare scripts, nor to keys that the policy
// may evict.
func (g *Governor) KeptBytes() int64 {
	bytes := g.OtherBytes()
	for _, p := range g.Partitions {
		bytes += p.Figures.SparedBytes(true)
	}
	return bytes
}

// Shortage returns what the server has no room for now.
func (g *Governor) Shortage() engine.Shortage { return g.shortage(g.Config()) }

func (g *Governor) shortage(c *config.Config) engine.Shortage {
	if !g.isBounded(c) {
		return engine.NoShortage
	}
	most := c.MaxMemoryBytes
	if !KeepsLongLimits(c) {
		switch used := g.UsedBytes(); {
		case used > most+SlackBytes:
			return engine.ForBlocks
		case used > most && g.unevictableBytes(c) > most:
			return engine.ForAssignedCallers
		}
		return engine.NoShortage
	}
	switch kept, keptCap := g.KeptBytes(), g.keptCap(c); {
	case kept > most+SlackBytes:
		return engine.ForBlocks
	case kept >= most:
		return engine.ForAssignedCallers
	case kept >= most-most/shortShare:
		return engine.ForAssignments
	case kept >= keptCap+most/knownShare:
		return engine.ForKnownCallers
	case kept >= keptCap:
		return engine.ForNewKeys
	}
	return engine.NoShortage
}

// IsTight reports whether the server is about to evict keys, or refuses some. If not, it has no shortage, and need not make room
// for a batch.
func (g *Governor) IsTight() bool { return g.isTight(g.Config()) }

func (g *Governor) isTight(c *config.Config) bool {
	if !g.lacksRoom(c, c.MaxMemoryBytes-g.keptCap(c)+1) {
		return false // as nearly always, and after one look at the memory
	}
	return g.lacksRoom(c, c.MaxMemoryBytes/packAhead) || g.shortage(c) != engine.NoShortage
}
