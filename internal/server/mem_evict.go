package server

import (
	"strings"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
)

// This file chooses what to evict, and from which shard.

// waitShare bounds how far the server exceeds maxmemory while it waits for keys to fall out of use: one byte in so many.
const waitShare = 32

// A warmUp delays the first eviction of a server that is full when it starts or is promoted. Meanwhile its engines see
// which callers keep calling. It lasts while the keys grow by as much as from isNearLimit to isOverLimit, so it does not
// delay a server that fills up as a master.
type warmUp struct {
	untilBytes atomic.Int64 // of all entries, or one of the states below
}

const warmUpAhead, warmUpOver = 0, -1

func (w *warmUp) end()   { w.untilBytes.Store(warmUpOver) }
func (w *warmUp) reset() { w.untilBytes.Store(warmUpAhead) }

// beginWarmUp does nothing if it has begun before.
func (s *Server) beginWarmUp() {
	if until := &s.maxmemory.warmUp.untilBytes; until.Load() == warmUpAhead {
		bytes := s.entryMemory()
		until.CompareAndSwap(warmUpAhead, bytes+bytes/packAhead)
	}
}

// finishWarmUp reports whether eviction may begin. Once it may, that costs one load, which no other loop's step disturbs.
func (s *Server) finishWarmUp(c *Config) bool {
	until := s.maxmemory.warmUp.untilBytes.Load()
	if until == warmUpOver {
		return true
	}
	if s.entryMemory() < until && s.excessMemory(c) <= evictionSlackBytes/2 {
		return false
	}
	s.maxmemory.warmUp.end()
	return true
}

// excessMemory returns how many bytes must be evicted. It is negative while there is room.
func (s *Server) excessMemory(c *Config) int64 {
	excess := s.usedMemory() - c.MaxMemoryBytes
	if keepsLongLimits(c) {
		return min(excess, s.evictableMemory(c)-c.MaxMemoryBytes/shortShare)
	}
	return excess
}

// urgencyOf says whether the server can wait with an excess. It stays well within evictionSlackBytes.
func urgencyOf(excessBytes int64, c *Config) eviction.Urgency {
	if excessBytes > min(c.MaxMemoryBytes/waitShare, evictionSlackBytes/2) {
		return eviction.CannotWait
	}
	return eviction.CanWait
}

// evict does a step towards removing keys from the loop's shard, and returns false if that shard has
// nothing to do now. The caller must hold the shard.
func (l *loop) evict(c *Config) bool {
	s, e := l.server, l.shard.Engine()
	if c.MaxMemoryPolicy == config.NoEviction || !s.isBounded(c) {
		return false
	}
	excess := s.excessMemory(c)
	if excess <= -c.MaxMemoryBytes/packAhead {
		return false // it is too early for a census, too
	}
	s.beginWarmUp()
	last := l.published.Census()
	// Every shard takes part, even one that loses nothing, since the others go by its census.
	hasCounted := evictionOrder(c) == engine.ByShares && e.TakeCensus(evictsExpiringOnly(c))
	if hasCounted {
		l.weighShard()
		if l.published.Census() != last {
			return true // the last step of a census is the longest
		}
	}
	before := e.Stats()
	if excess <= 0 || !l.evictSome(c, urgencyOf(excess, c)) {
		return hasCounted
	}
	l.weighShard()
	s.warnOfEvictions(e, e.Stats().Since(before))
	return true
}

// evictSome removes some tickets or other keys, and returns false if the shard is not to lose any now.
func (l *loop) evictSome(c *Config, u eviction.Urgency) bool {
	s, e := l.server, l.shard.Engine()
	open, settled := s.ticketMemory()
	evictable := s.evictableMemory(c)
	switch {
	case !keepsLongLimits(c) && engine.TicketsGoFirst(open, settled, evictable):
		ownOpen, ownSettled := l.published.TicketBytes()
		if !s.hasEqualShare(c, ownOpen+ownSettled, open+settled) {
			return false
		}
		e.EvictTickets()
	case evictionOrder(c) == engine.ByShares:
		all, uncountedBytes := s.appendCensuses(make([]*eviction.Census, 0, 16), c)
		return s.finishWarmUp(c) && e.EvictChosen(all, uncountedBytes, u)
	case !s.hasEqualShare(c, l.evictableBytes(c), evictable):
		return false
	case evictsExpiringOnly(c):
		e.EvictExpiring(engine.AtRandom)
	default:
		e.Evict(engine.AtRandom)
	}
	return true
}

// appendCensuses appends those of the shards that have one, and returns what the others could evict.
func (s *Server) appendCensuses(all []*eviction.Census, c *Config) (_ []*eviction.Census, uncountedBytes int64) {
	for _, l := range s.loops {
		if census := l.published.Census(); census != nil {
			all = append(all, census)
		} else {
			uncountedBytes += l.evictableBytes(c)
		}
	}
	return all, uncountedBytes
}

// hasEqualShare reports whether a shard has at least an equal share of the bytes that can stay. Other
// shards are spared. Otherwise a shard that is used more often than the others would lose all its keys.
func (s *Server) hasEqualShare(c *Config, own, all int64) bool {
	return own > 0 && own*int64(len(s.loops)) >= all-(s.usedMemory()-c.MaxMemoryBytes)
}

// ticketMemory returns how many bytes the tickets of all shards use.
func (s *Server) ticketMemory() (open, settled int64) {
	for _, l := range s.loops {
		ownOpen, ownSettled := l.published.TicketBytes()
		open, settled = open+ownOpen, settled+ownSettled
	}
	return open, settled
}

func evictsExpiringOnly(c *Config) bool { return strings.HasPrefix(c.MaxMemoryPolicy, "volatile-") }

// evictableBytes returns how many bytes the entries of the loop's shard use that the policy may remove,
// apart from open tickets.
func (l *loop) evictableBytes(c *Config) int64 {
	return max(0, l.published.TableBytes()-l.published.SparedBytes(evictsExpiringOnly(c)))
}

// evictableMemory is evictableBytes for all shards.
func (s *Server) evictableMemory(c *Config) (bytes int64) {
	for _, l := range s.loops {
		bytes += l.evictableBytes(c)
	}
	return bytes
}

// unevictableMemory returns how much of usedMemory would remain after a policy other than volatile-short has evicted all that it may.
func (s *Server) unevictableMemory(c *Config) int64 {
	if c.MaxMemoryPolicy == config.NoEviction {
		return s.usedMemory()
	}
	// Not usedMemory minus evictableMemory, which would read the entries twice while they are evicted.
	bytes := s.clientMemory() + s.maxmemory.otherBytes.Load()
	for _, l := range s.loops {
		open, _ := l.published.TicketBytes()
		bytes += l.published.SparedBytes(evictsExpiringOnly(c)) - open
	}
	return bytes
}

func evictionOrder(c *Config) engine.Order {
	if strings.HasSuffix(c.MaxMemoryPolicy, "-random") {
		return engine.AtRandom
	}
	return engine.ByShares
}
