package engine

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file evicts the keys that package eviction chooses, and counts all evictions.

// A choice is the result of eviction.Choose, its arguments, and how far it has been carried out.
type choice struct {
	eviction.Choice
	censuses       []*eviction.Census
	uncountedBytes int64

	at    tableCursor
	round round
	// sparedRounds counts the last rounds in a row in which all chosen keys were in use.
	sparedRounds int
}

// A round is what one pass over all chosen tables has done so far.
type round struct{ hasEvicted, hasSpared bool }

// stalledRounds is the sparedRounds at which only the end of a generation helps: one, and one after a new census.
const stalledRounds = 2

// EvictChosen is a step of Evict with ByShares for one of several shards. all has the Census of
// each that has one, and uncountedBytes is what the others could evict. It returns false if this shard is
// to lose no key now, needs TakeCensus first, or waits because all chosen keys were used lately.
func (e *Engine) EvictChosen(all []*eviction.Census, uncountedBytes int64, u eviction.Urgency) (worked bool) {
	c, own := &e.choice, e.Census()
	if own == nil {
		return false
	}
	if !slices.Contains(c.censuses, own) { // it may choose keys that are not in use
		c.sparedRounds = min(c.sparedRounds, stalledRounds-1)
	}
	if !slices.Equal(all, c.censuses) || uncountedBytes != c.uncountedBytes {
		c.Choice = eviction.Choose(own, all, uncountedBytes)
		c.censuses, c.uncountedBytes = append(c.censuses[:0], all...), uncountedBytes
	}
	if c.IsEmpty() || !e.hasEvictable(e.census.expiringOnly) {
		return false
	}
	if c.EndsAt(e.census.evictedBytes) {
		return true // TakeCensus has work now
	}
	e.recent.Weigh(e.filledBytes())
	if c.sparedRounds == stalledRounds {
		if !e.recent.EndGeneration(u) {
			return false
		}
		c.sparedRounds = 0
	}
	for isDone := false; !isDone; {
		next := uint64(0)
		if c.HasTable(c.at.table) {
			next, isDone = e.evictInSegment(c.at, u)
		}
		if c.at.moveTo(next) && !e.endRound() {
			break
		}
	}
	e.recent.WeighRest(e.filledBytes())
	return true
}

// endRound reports whether another round is worth it.
func (e *Engine) endRound() (goesOn bool) {
	c := &e.choice
	ended := c.round
	c.round = round{}
	if ended.hasSpared && !ended.hasEvicted {
		c.sparedRounds++
	} else {
		c.sparedRounds = 0
	}
	if !ended.hasEvicted && c.sparedRounds < stalledRounds {
		e.census.result = nil // the keys that it has counted may be gone
	}
	return ended.hasEvicted
}

func (e *Engine) evictInSegment(at tableCursor, u eviction.Urgency) (next uint64, looked bool) {
	candidates, clock, hasAny := e.candidates(at.table)
	if !hasAny {
		return 0, false
	}
	var among [eviction.Levels]bool
	for use := range among {
		among[use] = e.choice.HasLevel(levelIn(keyspace.Use(use)))
	}
	before, evictedBytes := e.UsedBytes(), e.census.evictedBytes
	next = candidates.Evict(at.cursor, clock, among, func(hash uint64, c *keyspace.Candidate) bool {
		if e.choice.EndsAt(evictedBytes) {
			return false
		}
		k := e.classify(at.table, c)
		if k == nil || !e.choice.Has(k, c.Key) {
			return false
		}
		if e.recent.Spares(hash, u) {
			e.choice.round.hasSpared = true
			return false
		}
		e.choice.round.hasEvicted = true
		evictedBytes += bytesOf(c)
		return true
	}, e.evictedFrom(at.table/2, at.table%2 == 1))
	e.census.evictedBytes += max(0, before-e.UsedBytes())
	return next, true
}

// DeleteCopy is Delete for a key that a master or a file says is gone. It frees the memory about as soon
// as an eviction has.
func (e *Engine) DeleteCopy(key Key) {
	_, v, live := e.findValue(&key)
	if !live {
		return
	}
	e.Delete(key)
	if v.IsTAT() {
		e.databases[key.DB].PackAt(key.Hash)
	} else {
		e.strings[key.DB].PackAt(key.Hash)
	}
}

// evictAlone is a step of Evict with ByShares.
func (e *Engine) evictAlone(expiringOnly bool) (freedBytes int) {
	before := e.UsedBytes()
	e.TakeCensus(expiringOnly)
	e.EvictChosen([]*eviction.Census{e.Census()}, 0, eviction.CannotWait)
	return before - e.UsedBytes()
}

// evictedFrom returns what a table of a database must call for each key that it has evicted.
func (e *Engine) evictedFrom(db int, isStrings bool) keyspace.Evicted {
	return func(hash uint64, key []byte, deadline int64) {
		v := Value{ExpiryMillis: deadline}
		if !isStrings {
			v = TATValue(deadline)
		}
		e.evicted(&Key{DB: db, Hash: hash, Bytes: key}, v)
	}
}

func (e *Engine) evicted(key *Key, v Value) {
	switch {
	case slot.IsTicket(key.Bytes):
		e.stats.EvictedTickets++
		e.sampleSettled(key, v.TATNanos, 0)
	case e.isBudget(key, v):
		e.stats.EvictedBudgets++
		e.lastEvicted.budget = append(e.lastEvicted.budget[:0], key.Bytes...)
	default:
		e.lastEvicted.other = append(e.lastEvicted.other[:0], key.Bytes...)
	}
	e.stats.Evicted++
	e.deleted(key)
}

// isBudget reports whether the key that is being evicted counts in Stats.EvictedBudgets.
func (e *Engine) isBudget(key *Key, v Value) bool {
	if e.keepsLong {
		return false // only short keys are evicted, however much they have spent
	}
	level, left := e.VisitedLevel(key.DB, v), v.ExpiryMillis-1-e.now/nanosPerMilli
	if !v.IsTAT() && level != eviction.Unknown {
		left /= 2 // a sliding counter lives for two periods
	}
	return lifeOf(left) > eviction.UpToAnHour || level >= eviction.Some || isBan(key.Bytes)
}

// DescribeEvicted names the limit or the kind of the last evicted key that was a budget, or that was
// neither that nor a ticket. It does not name the caller.
func (e *Engine) DescribeEvicted(isBudget bool) string {
	return e.describeGroup(e.lastEvictedKey(isBudget))
}

func (e *Engine) lastEvictedKey(isBudget bool) []byte {
	if isBudget {
		return e.lastEvicted.budget
	}
	return e.lastEvicted.other
}

// EvictedShare returns how much of the evictable memory of all shards the limit has that DescribeEvicted
// names, from 0 to 1. It is not known if the keys were evicted at random.
func (e *Engine) EvictedShare(isBudget bool) (share float64, isKnown bool) {
	if e.census.result == nil || len(e.choice.censuses) == 0 {
		return 0, false
	}
	key := e.lastEvictedKey(isBudget)
	var k eviction.Key
	if limit, _ := limitOf(key); limit != nil {
		k.Limit = hashOfLimit(limit)
	}
	return e.census.result.Share(&k, key, e.choice.censuses), true
}

func isBan(key []byte) bool {
	return bytes.HasSuffix(key, []byte(":ban")) && policykey.Prefix(key) != nil
}
