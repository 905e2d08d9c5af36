package engine

import (
	"bytes"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/limitstate"
	"github.com/cellserver/cellserver/internal/policykey"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file takes the shard's eviction.Census, and tells of which kind a key is.

const (
	// censusKeys is the least size of a sample. It tells a share to about a hundredth of all memory.
	censusKeys = 768
	// censusStepKeys are read in one step, which takes about as long as one of Evict.
	censusStepKeys = 256
	// A census is due when one byte in dueBytes has come or gone, or there were as many changes as one key
	// in dueChanges. It is void at voidAfter times as much.
	dueBytes, dueChanges, voidAfter = 32, 8, 3
	// idleNanos is how long after the last step an engine keeps what it needs only to evict.
	idleNanos = int64(10 * time.Minute)
)

// A census is the last result, and the progress of the next.
type census struct {
	result       *eviction.Census // nil: there is none
	expiringOnly bool
	neededAt     int64 // Unix ns

	// The shard when the result was complete.
	bytes, keys    int
	changes, swaps uint64
	evictedBytes   int // since then

	sample      eviction.Sample
	at          tableCursor
	stepChanges uint64 // Stats.Changes at the last step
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
func (e *Engine) censusAge() int {
	c := &e.census
	if c.result == nil || c.swaps != e.swaps {
		return voidAfter
	}
	grown := e.evictableBytes() - c.bytes
	moved := max(-grown, c.evictedBytes, c.evictedBytes+grown)
	return max(moved/(c.bytes/dueBytes+4096), int(min(voidAfter, (e.stats.Changes-c.changes)/uint64(c.keys/dueChanges+1024))))
}

// Census returns the last census, or nil if the keys have changed too much since.
func (e *Engine) Census() *eviction.Census {
	if e.census.result == nil || e.censusAge() >= voidAfter {
		return nil
	}
	return e.census.result
}

// TakeCensus does one step of a census, and returns false at once if none is due. A caller who is about
// to run short of memory calls it until then.
func (e *Engine) TakeCensus(expiringOnly bool) (worked bool) {
	c := &e.census
	if c.expiringOnly != expiringOnly {
		*c = census{expiringOnly: expiringOnly}
	}
	if c.at != (tableCursor{}) && e.now-c.neededAt > int64(time.Second) && e.stats.Changes != c.stepChanges {
		c.sample, c.at = eviction.Sample{}, tableCursor{} // it was given up
	}
	c.neededAt, c.stepChanges = e.now, e.stats.Changes
	if c.at == (tableCursor{}) && e.censusAge() == 0 {
		return false
	}
	stride := 1 + max(e.evictableBytes(), e.UsedBytes()/8)/censusKeys
	for left := censusStepKeys; left > 0; left-- {
		next, read := e.sampleSegment(c.at, stride)
		left -= read
		if c.at.moveTo(next) {
			e.finishCensus()
			break
		}
	}
	return true
}

func (e *Engine) sampleSegment(at tableCursor, stride int) (next uint64, read int) {
	candidates, clock, hasAny := e.candidates(at.table)
	if !hasAny {
		return 0, 0
	}
	return candidates.Sample(at.cursor, stride, func(c *keyspace.Candidate, bytes int64) {
		if c.Deadline <= clock {
			e.census.sample.Add(eviction.Kind{Name: deadKeys, Table: uint8(at.table), Level: eviction.Little}, 0, bytes)
		} else if kind, spent := e.kindOf(at.table, c); kind.Name != settledTickets {
			e.census.sample.Add(kind, spent, bytes)
		}
	})
}

func (e *Engine) finishCensus() {
	c := &e.census
	c.result, c.bytes, c.keys = c.sample.Census(), e.evictableBytes(), 0
	c.changes, c.swaps, c.evictedBytes = e.stats.Changes, e.swaps, 0
	for db := range e.databases {
		c.keys += e.Len(db)
	}
	e.recent.Fit(c.keys)
}

// dropIdleCensus frees the memory of eviction once the engine has had room for a while.
func (e *Engine) dropIdleCensus() {
	if e.recent.Bytes() > 0 && (e.now-e.census.neededAt > idleNanos || e.UsedBytes() == 0) {
		e.census, e.choice, e.recent = census{}, choice{}, eviction.Recent{}
	}
}

// The names of kinds. Keys outside policies are not told apart by their text, since an outsider could then
// spread a flood over any number of small kinds.
const (
	endsInAnHour = iota // these three are compared by their expiry
	endsInADay
	endsLater
	plainCounters  // compared by their count
	deadKeys       // which any step removes
	settledTickets // which are left to EvictTickets
	firstLimit     // the others are hashes
)

// kindOf returns the kind of a key, and what it has spent, in a unit of that kind.
func (e *Engine) kindOf(table int, c *keyspace.Candidate) (kind eviction.Kind, spent int64) {
	kind, spent = eviction.Kind{Name: e.nameByExpiry(c), Table: uint8(table), Level: levelIn(c.Use)}, c.Deadline
	if c.Data != nil {
		if count, isCounter := limitstate.RoughCount(c.Data); isCounter {
			kind.Name, spent = plainCounters, count
		}
	} else if slot.IsTicket(c.Key) {
		kind.Name = settledTickets
	}
	prefix := policykey.Prefix(c.Key)
	if prefix == nil {
		return kind, spent
	}
	suffix := c.Key[len(prefix):]
	_, _, shape, isStored := policykey.Split(suffix)
	if !isStored {
		return kind, spent
	}
	name := suffix[:len(suffix)-len(shape)]
	if period, isWindow := bytes.CutPrefix(shape, []byte("w/")); isWindow && len(period) > 0 {
		name, spent = suffix[:len(name)+1], c.Deadline%int64(alignmentOf(period))
	}
	kind.Name = max(firstLimit, uint16(xxhash.Sum64(name)))
	return kind, spent
}

func (e *Engine) nameByExpiry(c *keyspace.Candidate) uint16 {
	left, hour := c.Deadline-e.now, int64(time.Hour)
	if c.Data != nil {
		left, hour = c.Deadline-e.now/nanosPerMilli, time.Hour.Milliseconds()
	}
	switch {
	case left <= hour:
		return endsInAnHour
	case left <= 24*hour:
		return endsInADay
	}
	return endsLater
}

// alignmentOf returns a length of which the ends of a window are multiples. What its TAT has beyond one is
// its count, whatever the caller's billing day and time zone.
func alignmentOf(period []byte) time.Duration {
	switch {
	case period[0] > '9': // of the calendar
		return 15 * time.Minute
	case bytes.HasSuffix(period, []byte("ms")):
		return time.Millisecond
	case bytes.HasSuffix(period, []byte("s")):
		return time.Second
	}
	return time.Minute
}
