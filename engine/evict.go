package engine

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/policykey"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file evicts the keys that package eviction chooses, and counts all evictions.

// A choice is the result of eviction.Choose, its arguments, and how far it has been carried out.
type choice struct {
	eviction.Choice
	censuses       []*eviction.Census
	uncountedBytes int64

	at      tableCursor
	evicted uint64 // Stats.Evicted when the round began
}

// EvictChosen is a step of Evict with keyspace.StaleOnly for one of several shards. all has the Census of
// each that has one, and uncountedBytes is what the others could evict. It returns false if this shard is
// to lose no key now, or needs TakeCensus first.
func (e *Engine) EvictChosen(all []*eviction.Census, uncountedBytes int64) (worked bool) {
	c, own := &e.choice, e.Census()
	if own == nil {
		return false
	}
	if !slices.Equal(all, c.censuses) || uncountedBytes != c.uncountedBytes {
		c.Choice = eviction.Choose(own, all, uncountedBytes)
		c.censuses, c.uncountedBytes = append(c.censuses[:0], all...), uncountedBytes
	}
	if c.IsEmpty() || !e.hasEvictable(e.census.expiringOnly) {
		return false
	}
	for isDone := false; !isDone; {
		next := uint64(0)
		if c.HasTable(c.at.table) {
			next, isDone = e.evictInSegment(c.at)
		}
		if !c.at.moveTo(next) {
			continue
		}
		if c.evicted == e.stats.Evicted { // the chosen keys are gone, or all in use
			e.census.result = nil
			e.recent.Age()
			break
		}
		c.evicted = e.stats.Evicted
	}
	return true
}

func (e *Engine) evictInSegment(at tableCursor) (next uint64, looked bool) {
	candidates, clock, hasAny := e.candidates(at.table)
	if !hasAny {
		return 0, false
	}
	var among [eviction.Levels]bool
	for use := range among {
		among[use] = e.choice.HasLevel(levelIn(keyspace.Use(use)))
	}
	before := e.UsedBytes()
	next = candidates.Evict(at.cursor, clock, among, func(hash uint64, c *keyspace.Candidate) bool {
		return e.choice.Has(e.kindOf(at.table, c)) && !e.recent.Spares(hash)
	}, e.evictedFrom(at.table/2, at.table%2 == 1))
	e.census.evictedBytes += max(0, before-e.UsedBytes())
	return next, true
}

// evictAlone is a step of Evict with keyspace.StaleOnly.
func (e *Engine) evictAlone(expiringOnly bool) (freedBytes int) {
	before := e.UsedBytes()
	e.TakeCensus(expiringOnly)
	e.EvictChosen([]*eviction.Census{e.Census()}, 0)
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

// budgetMillis is how long a key of unknown level must have left to count as a budget.
const budgetMillis = 3600 * 1000

func (e *Engine) evicted(key *Key, v Value) {
	switch level := e.VisitedLevel(key.DB, v); {
	case slot.IsTicket(key.Bytes):
		e.stats.EvictedTickets++
		e.sampleSettled(key, v.TATNanos, 0)
	case level == eviction.Half,
		level == eviction.Unknown && (v.ExpiryMillis-e.now/nanosPerMilli > budgetMillis || isBan(key.Bytes)):
		e.stats.EvictedBudgets++
	}
	e.stats.Evicted++
	e.deleted(key)
}

func isBan(key []byte) bool {
	return bytes.HasSuffix(key, []byte(":ban")) && policykey.Prefix(key) != nil
}
