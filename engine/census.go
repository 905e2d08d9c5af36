package engine

import (
	"time"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
)

// This file takes the shard's eviction.Census.

const (
	// censusKeys is about the size of a sample. It tells a share to about a hundredth of all memory.
	censusKeys = 1024
	// censusStepKeys are read in one step, which takes about as long as one of Evict.
	censusStepKeys = 256
	// A census is due when one byte in dueBytes has come or gone, or there were as many changes as one key
	// in dueChanges. It is void at voidAfter times as much.
	dueBytes, dueChanges, voidAfter = 32, 8, 3
	// Changes count so many times less while there is room, and bytes so many times more until the first
	// eviction, whose choice must not blame those who have stopped adding keys.
	roomFactor, waitFactor = 16, 4
	// idleNanos is how long after the last step an engine keeps what it needs only to evict.
	idleNanos = int64(10 * time.Minute)
)

// A census is the last result, and the progress of the next.
type census struct {
	result           *eviction.Census // nil: there is none
	expiringOnly     bool
	followsEvictions bool
	neededAt         int64 // Unix ns

	// The shard when the result was complete.
	bytes, keys    int // bytes that can be evicted
	usedBytes      int
	changes, swaps uint64
	evictedBytes   int // since then

	sample      eviction.Sample
	stride      int // of the sample; 0: the engine takes no census
	at          tableCursor
	key         eviction.Key // the last result of classify
	stepAt      int64        // Unix ns
	stepChanges uint64       // Stats.Changes at the last step
}

// A tableCursor is a place among all tables.
type tableCursor struct {
	table  int // twice the database, and 1 more for its strings
	cursor uint64
}

// moveTo goes to a cursor, or with 0 to the next table, and reports whether that ends a round.
func (at *tableCursor) moveTo(cursor uint64) (isRound bool) {
	at.cursor = cursor
	if cursor == 0 {
		at.table = (at.table + 1) % (2 * Databases)
	}
	return *at == tableCursor{}
}

// candidates returns those of a table, if it has any, and the time in the unit of their deadlines.
func (e *Engine) candidates(table int) (c keyspace.Candidates, clock int64, hasAny bool) {
	db := table / 2
	switch tats, strings := e.evictable(db, e.census.expiringOnly); {
	case table%2 == 0:
		return e.databases[db].Candidates(), e.now, tats
	case strings:
		return e.strings[db].Candidates(e.census.expiringOnly), e.stringClock(), true
	}
	return c, 0, false
}

func (e *Engine) evictableBytes() int {
	spared, sparedIfExpiringOnly := e.SparedBytes()
	if e.census.expiringOnly {
		spared = sparedIfExpiringOnly
	}
	return e.UsedBytes() - spared
}

// censusAge returns 0 for a fresh census, and 1 or more once another is due.
func (e *Engine) censusAge(bytesFactor, changesDivisor int) int {
	c := &e.census
	if c.result == nil || c.swaps != e.swaps {
		return voidAfter
	}
	grown := e.UsedBytes() - c.usedBytes
	moved := max(-grown, c.evictedBytes, c.evictedBytes+grown) * bytesFactor
	changes := (e.stats.Changes - c.changes) / uint64(changesDivisor*(c.keys/dueChanges+1024))
	return max(moved/(c.bytes/dueBytes+4096), int(min(voidAfter, changes)))
}

func (e *Engine) bytesFactor() int {
	if e.choice.censuses == nil && e.census.evictedBytes == 0 {
		return waitFactor
	}
	return 1
}

// Census returns the last census, or nil if the keys have changed too much since.
func (e *Engine) Census() *eviction.Census {
	if e.recent.Bytes() == 0 || e.censusAge(1, 1) >= voidAfter {
		return nil
	}
	return e.census.result
}

// ShareHistory gives the engine the history that all shards of its server use.
func (e *Engine) ShareHistory(h *eviction.History) { e.history = h }

// WatchGrowth is TakeCensus for a caller who still has room. It takes fewer censuses, which tell later
// who has filled the memory.
func (e *Engine) WatchGrowth(expiringOnly bool) (worked bool) {
	return e.stepCensus(expiringOnly, e.censusAge(e.bytesFactor(), roomFactor) > 0)
}

// TakeCensus does one step of a census, and returns false at once if none is due. A caller who is about
// to run short of memory calls it until then.
func (e *Engine) TakeCensus(expiringOnly bool) (worked bool) {
	if e.recent.Bytes() == 0 {
		e.census.result = nil
	}
	isDue := e.censusAge(e.bytesFactor(), 1) > 0
	worked = e.stepCensus(expiringOnly, isDue)
	e.census.neededAt = e.now
	e.recent.Fit(e.census.keys)
	return worked
}

func (e *Engine) stepCensus(expiringOnly, isDue bool) (worked bool) {
	c := &e.census
	if c.expiringOnly != expiringOnly || c.swaps != e.swaps {
		e.ForgetGrowth()
		c.expiringOnly, c.swaps, isDue = expiringOnly, e.swaps, true
	}
	if c.at != (tableCursor{}) && e.now-c.stepAt > int64(time.Second) && e.stats.Changes != c.stepChanges {
		c.at = tableCursor{} // it was given up
	}
	c.stepAt, c.stepChanges = e.now, e.stats.Changes
	if c.at == (tableCursor{}) {
		if !isDue {
			return false
		}
		c.sample.Begin()
		// Another stride samples other keys, which looks like growth.
		if stride := 1 + max(e.evictableBytes(), e.UsedBytes()/8)/censusKeys; stride > 2*c.stride || stride < c.stride/2 {
			c.stride = stride
		}
	}
	for left := censusStepKeys; left > 0; left-- {
		next, read := e.sampleSegment(c.at)
		left -= read
		if c.at.moveTo(next) {
			e.finishCensus()
			break
		}
	}
	return true
}

func (e *Engine) sampleSegment(at tableCursor) (next uint64, read int) {
	candidates, clock, hasAny := e.candidates(at.table)
	if !hasAny {
		return 0, 0
	}
	return candidates.Sample(at.cursor, e.census.stride, func(c *keyspace.Candidate, bytes int64) {
		if c.Deadline <= clock {
			e.census.sample.AddDead(at.table, bytes)
		} else if k := e.classify(at.table, c); k.Class != settledTicket {
			e.census.sample.Add(*k, c.Hash, c.Key, bytes)
		}
	})
}

func (e *Engine) finishCensus() {
	c := &e.census
	c.result, c.bytes, c.usedBytes = c.sample.Finish(e.history), e.evictableBytes(), e.UsedBytes()
	c.changes, c.evictedBytes, c.keys = e.stats.Changes, 0, 0
	for db := range e.databases {
		c.keys += e.Len(db)
	}
}

// ForgetGrowth undoes WatchGrowth, for a caller who has plenty of room again.
func (e *Engine) ForgetGrowth() {
	if e.census.stride > 0 {
		e.history.Forget(&e.census.sample)
		e.census, e.choice, e.recent = census{}, choice{}, eviction.Recent{}
	}
}

// dropIdleCensus frees the memory of eviction once the engine has had room for a while.
func (e *Engine) dropIdleCensus() {
	if e.recent.Bytes() > 0 && (e.now-e.census.neededAt > idleNanos || e.census.keys > 0 && e.UsedBytes() == 0) {
		e.choice, e.recent = choice{}, eviction.Recent{}
	}
}
