package engine

import (
	"time"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
)

// This file takes the shard's eviction.Census.

const (
	// censusKeys is about the size of a sample. It tells a share to better than a hundredth of all memory.
	censusKeys = 4096
	// leastStride is in bytes. It keeps the small shards of a small server from reading all their keys each time.
	leastStride = 256
	// spareBytes is each key's part of the free slots, in a table whose keys come and go. Without it, a flood of short
	// names would seem smaller than it is.
	spareBytes = 6
	// censusStepKeys are read in one step, which takes about as long as one of Evict.
	censusStepKeys = 256
	// A census is due when one byte in dueBytes has come or gone, or the choice has ended, or there were
	// as many changes as one key in dueChanges. It is void at voidAfter times as much.
	dueBytes, dueChanges, voidAfter = 32, 8, 3
	// voidKeys makes it void at once when one key in so many has gone, and none has taken its place.
	voidKeys = 128
	// dueNanos makes it due in any case, since keys change their class as they age.
	dueNanos = int64(10 * time.Second)
	// idleNanos is how long after the last step an engine keeps what it needs only to evict.
	idleNanos = int64(10 * time.Minute)
)

// A census is the last result, and the progress of the next.
type census struct {
	result       *eviction.Census // nil: there is none
	expiringOnly bool
	neededAt     int64 // Unix ns
	mostKeys     int   // that noteRemoved has seen, since it last made a census void

	// The shard when the result was complete.
	takenAt        int64 // Unix ns
	bytes, keys    int   // bytes that can be evicted, or all if long keys are kept
	usedBytes      int
	changes, swaps uint64
	evictedBytes   int // since then

	sample      eviction.Sample
	stride      int // of the sample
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
		c, clock, hasAny = e.databases[db].Candidates(), e.now, tats
	case strings:
		c, clock, hasAny = e.strings[db].Candidates(e.census.expiringOnly), e.stringClock(), true
	}
	if e.keepsLong {
		c = c.Marked()
	}
	return c, clock, hasAny
}

func (e *Engine) evictableBytes() int {
	spared, sparedIfExpiringOnly := e.SparedBytes()
	if e.census.expiringOnly {
		spared = sparedIfExpiringOnly
	}
	return e.UsedBytes() - spared
}

// censusAge returns 0 for a fresh census, and 1 or more once another is due.
func (e *Engine) censusAge() int {
	c := &e.census
	if c.result == nil || c.swaps != e.swaps {
		return voidAfter
	}
	grown := e.UsedBytes() - c.usedBytes
	byBytes := max(-grown, c.evictedBytes, c.evictedBytes+grown) / (c.bytes/dueBytes + 4096)
	if e.choice.EndsAt(c.evictedBytes) {
		byBytes = max(byBytes, 1)
	}
	byChanges := (e.stats.Changes - c.changes) / uint64(c.keys/dueChanges+1024)
	return max(byBytes, int(min(voidAfter, byChanges)), int(min(voidAfter, (e.now-c.takenAt)/dueNanos)))
}

// Census returns the last census, or nil if the keys have changed too much since.
func (e *Engine) Census() *eviction.Census {
	if e.recent.Bytes() == 0 || e.censusAge() >= voidAfter {
		return nil
	}
	return e.census.result
}

// TakeCensus does one step of a census, and returns false at once if none is due. A caller who is about
// to run short of memory calls it until then.
func (e *Engine) TakeCensus(expiringOnly bool) (worked bool) {
	c := &e.census
	c.neededAt = e.now
	if c.expiringOnly != expiringOnly || c.swaps != e.swaps { // it has counted other keys
		c.result, c.at, c.expiringOnly, c.swaps = nil, tableCursor{}, expiringOnly, e.swaps
	}
	if c.at != (tableCursor{}) && e.now-c.stepAt > int64(time.Second) && e.stats.Changes != c.stepChanges {
		c.at = tableCursor{} // it was given up
	}
	c.stepAt, c.stepChanges = e.now, e.stats.Changes
	if c.at == (tableCursor{}) {
		if e.censusAge() == 0 {
			return false
		}
		c.sample.Begin()
		e.recent.Fit(e.allKeys())
		c.stride = e.sampleStride()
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

// sampleStride bounds the work of a census that has to read past keys which are never evicted.
func (e *Engine) sampleStride() int {
	leastBytes := e.UsedBytes() / 8
	if e.keepsLong {
		// Short keys with 1/32 of the memory then have as many samples as a class that is down to its sixteenth.
		leastBytes = e.UsedBytes() / 2
	}
	return max(leastStride, max(e.evictableBytes(), leastBytes)/censusKeys)
}

func (e *Engine) sampleSegment(at tableCursor) (next uint64, read int) {
	candidates, clock, hasAny := e.candidates(at.table)
	if !hasAny {
		return 0, 0
	}
	return candidates.Sample(at.cursor, e.census.stride, func(c *keyspace.Candidate, bytes int64) {
		if c.Deadline <= clock {
			e.census.sample.AddDead(at.table, bytes)
		} else if k := e.classify(at.table, c); k != nil {
			bytes += bytes * spareBytes / int64(bytesOf(c))
			e.census.sample.Add(k, c.Key, bytes, e.recent.IsYoung(c.Hash))
		}
	})
}

// bytesOf returns about how much memory a key takes, without free slots.
func bytesOf(c *keyspace.Candidate) int { return keyspace.EntryBytes(len(c.Key)) + len(c.Data) }

func (e *Engine) finishCensus() {
	c := &e.census
	c.bytes, c.usedBytes = e.evictableBytes(), e.UsedBytes()
	keptBytes := 0
	if e.keepsLong { // a census visits all segments, however few short keys they have
		keptBytes, c.bytes = c.usedBytes-c.bytes, c.usedBytes
	}
	c.result = c.sample.Finish(int64(keptBytes))
	c.takenAt, c.changes, c.evictedBytes, c.keys = e.now, e.stats.Changes, 0, e.allKeys()
	e.recent.Weigh(e.filledBytes())
	e.recent.Follow(c.result)
}

// filledBytes is UsedBytes without free space and indexes.
func (e *Engine) filledBytes() (bytes int) {
	for db, table := range e.databases {
		bytes += table.FilledBytes()
		if e.strings[db] != nil {
			bytes += e.strings[db].FilledBytes()
		}
	}
	return bytes
}

func (e *Engine) allKeys() (keys int) {
	for db := range e.databases {
		keys += e.Len(db)
	}
	return keys
}

// noteRemoved is told of keys that were deleted or have expired, and voids the census if the shard has shrunk.
// censusAge cannot see that once new keys have taken the room, and a limit would be evicted by its old size.
func (e *Engine) noteRemoved(removed int) {
	if removed == 0 || e.recent.Bytes() == 0 {
		return // nothing has changed, or the engine has room and takes no census
	}
	c, keys := &e.census, e.allKeys()
	c.mostKeys = max(c.mostKeys, keys+removed)
	if c.mostKeys-keys > c.mostKeys/voidKeys {
		c.result, c.at, c.mostKeys = nil, tableCursor{}, keys
	}
}

// dropIdleCensus frees the memory of eviction once the engine has had room for a while.
func (e *Engine) dropIdleCensus() {
	if e.recent.Bytes() > 0 && (e.now-e.census.neededAt > idleNanos || e.census.keys > 0 && e.UsedBytes() == 0) {
		e.census, e.choice, e.recent = census{}, choice{}, eviction.Recent{}
	}
}
