package maxmemory

import (
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/server/partition"
)

// This file chooses what to evict, and from which shard.

// waitShare bounds how far the server exceeds maxmemory while it waits for keys to fall out of use: one byte in so many.
const waitShare = 32

// excessBytes returns how many bytes must be evicted. It is negative while there is room.
func (g *Governor) excessBytes(c *config.Config) int64 {
	excess := g.UsedBytes() - c.MaxMemoryBytes
	if KeepsLongLimits(c) {
		return min(excess, g.evictableBytes(c)-c.MaxMemoryBytes/shortShare)
	}
	return excess
}

// urgencyOf says whether the server can wait with an excess. It stays well within SlackBytes.
func urgencyOf(excessBytes int64, c *config.Config) eviction.Urgency {
	if excessBytes > min(c.MaxMemoryBytes/waitShare, SlackBytes/2) {
		return eviction.CannotWait
	}
	return eviction.CanWait
}

// evict does a step towards removing keys from a shard, and returns false if that shard has
// nothing to do now.
func (g *Governor) evict(p *partition.Partition, c *config.Config) bool {
	e := p.Engine()
	if c.MaxMemoryPolicy == config.NoEviction || !g.isBounded(c) {
		return false
	}
	excess := g.excessBytes(c)
	if excess <= -c.MaxMemoryBytes/packAhead {
		return false // it is too early for a census, too
	}
	g.beginWarmUp()
	last := p.Figures.Census()
	// Every shard takes part, even one that loses nothing, since the others go by its census.
	hasCounted := evictionOrder(c) == engine.ByShares && e.TakeCensus(evictsExpiringOnly(c))
	if hasCounted {
		p.Weigh()
		if p.Figures.Census() != last {
			return true // the last step of a census is the longest
		}
	}
	before := e.Stats()
	if excess <= 0 || !g.evictSome(p, c, urgencyOf(excess, c)) {
		return hasCounted
	}
	p.Weigh()
	g.warnOfEvictions(e, e.Stats().Since(before))
	return true
}

// evictSome removes some tickets or other keys, and returns false if the shard is not to lose any now.
func (g *Governor) evictSome(p *partition.Partition, c *config.Config, u eviction.Urgency) bool {
	e := p.Engine()
	open, settled := g.ticketBytes()
	evictable := g.evictableBytes(c)
	switch {
	case !KeepsLongLimits(c) && engine.TicketsGoFirst(open, settled, evictable):
		ownOpen, ownSettled := p.Figures.TicketBytes()
		if !g.hasEqualShare(c, ownOpen+ownSettled, open+settled) {
			return false
		}
		e.EvictTickets()
	case evictionOrder(c) == engine.ByShares:
		all, uncountedBytes := g.appendCensuses(make([]*eviction.Census, 0, 16), c)
		return g.finishWarmUp(c) && e.EvictChosen(all, uncountedBytes, u)
	case !g.hasEqualShare(c, evictableIn(p, c), evictable):
		return false
	case evictsExpiringOnly(c):
		e.EvictExpiring(engine.AtRandom)
	default:
		e.Evict(engine.AtRandom)
	}
	return true
}

// appendCensuses appends those of the shards that have one, and returns what the others could evict.
func (g *Governor) appendCensuses(all []*eviction.Census, c *config.Config) (_ []*eviction.Census, uncountedBytes int64) {
	for _, p := range g.Partitions {
		if census := p.Figures.Census(); census != nil {
			all = append(all, census)
		} else {
			uncountedBytes += evictableIn(p, c)
		}
	}
	return all, uncountedBytes
}

// hasEqualShare reports whether a shard has at least an equal share of the bytes that can stay. Other
// shards are spared. Otherwise a shard that is used more often than the others would lose all its keys.
func (g *Governor) hasEqualShare(c *config.Config, own, all int64) bool {
	return own > 0 && own*int64(len(g.Partitions)) >= all-(g.UsedBytes()-c.MaxMemoryBytes)
}

// ticketBytes returns how many bytes the tickets of all shards use.
func (g *Governor) ticketBytes() (open, settled int64) {
	for _, p := range g.Partitions {
		ownOpen, ownSettled := p.Figures.TicketBytes()
		open, settled = open+ownOpen, settled+ownSettled
	}
	return open, settled
}

func evictsExpiringOnly(c *config.Config) bool {
	return strings.HasPrefix(c.MaxMemoryPolicy, "volatile-")
}

// evictableIn returns how many bytes the entries of a shard use that the policy may remove,
// apart from open tickets.
func evictableIn(p *partition.Partition, c *config.Config) int64 {
	return max(0, p.Figures.TableBytes()-p.Figures.SparedBytes(evictsExpiringOnly(c)))
}

// evictableBytes is evictableIn for all shards.
func (g *Governor) evictableBytes(c *config.Config) (bytes int64) {
	for _, p := range g.Partitions {
		bytes += evictableIn(p, c)
	}
	return bytes
}

// unevictableBytes returns how much of UsedBytes would remain after a policy other than volatile-short has evicted all that it may.
func (g *Governor) unevictableBytes(c *config.Config) int64 {
	if c.MaxMemoryPolicy == config.NoEviction {
		return g.UsedBytes()
	}
	// Not UsedBytes minus evictableBytes, which would read the entries twice while they are evicted.
	bytes := g.ClientBytes() + g.OtherBytes()
	for _, p := range g.Partitions {
		open, _ := p.Figures.TicketBytes()
		bytes += p.Figures.SparedBytes(evictsExpiringOnly(c)) - open
	}
	return bytes
}

func evictionOrder(c *config.Config) engine.Order {
	if strings.HasSuffix(c.MaxMemoryPolicy, "-random") {
		return engine.AtRandom
	}
	return engine.ByShares
}
