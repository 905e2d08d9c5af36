package engine

import (
	"cmp"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/internal/engine/keyindex"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file keeps tickets within their share of memory. A step draws some tickets at random, chooses
// those that matter least, and evicts from the segment of the first all that matter no more.

const (
	// ticketShare says how much of the memory that eviction can free is the tickets': one byte in so many.
	ticketShare = 4
	// A step draws drawnTickets, and evicts up to the time of the chosenTickets that are earliest. So it
	// evicts about a fifth of a segment, which is more than a batch adds.
	drawnTickets  = 16
	chosenTickets = 3
	// abandonedNanos is how long after its last use an open ticket is taken to be abandoned.
	abandonedNanos = 10 * 60 * 1000 * nanosPerMilli

	// One settled ticket in settledSample is in the index. They are TATs, which cannot be counted when they
	// die without slowing every decision.
	settledSample = 32
	// settledBytes is what a settled ticket takes, with its part of the table's spare room.
	settledBytes = 46
	// settledTimeShift leaves of a time in nanoseconds about the seconds.
	settledTimeShift = 30
)

// TicketsGoFirst reports whether tickets have more than their share, so that they must be evicted before
// any other key. evictable is UsedBytes less SparedBytes, and the others are from TicketBytes. It is true
// whenever only tickets are left to evict.
func TicketsGoFirst(open, settled, evictable int64) bool {
	return (open+settled)*ticketShare > open+evictable
}

// TicketBytes estimates how much of UsedBytes belongs to open tickets, which is part of SparedBytes, and
// how much to settled ones.
func (e *Engine) TicketBytes() (open, settled int) {
	for db, x := range e.indexes {
		if x != nil {
			o, s := e.ticketBytes(db)
			open, settled = open+o, settled+s
		}
	}
	return open, settled
}

func (e *Engine) ticketBytes(db int) (open, settled int) {
	x := e.indexes[db]
	if x == nil {
		return 0, 0
	}
	if e.strings[db] != nil {
		_, open = e.strings[db].Tickets()
	}
	return open + x.openBytes(), min(x.settled.Len()*settledSample*settledBytes, e.databases[db].UsedBytes())
}

// EvictTickets removes some open tickets or some settled ones, whichever take more memory. A step takes
// about as long as one of Evict.
//
// The package comment has the order.
func (e *Engine) EvictTickets() {
	most, inDB, evict := 0, 0, e.evictOpen
	for db := range e.indexes {
		open, settled := e.ticketBytes(db)
		if open > most {
			most, inDB, evict = open, db, e.evictOpen
		}
		if settled > most {
			most, inDB, evict = settled, db, e.evictSettled
		}
	}
	if most > 0 {
		evict(inDB)
	}
}

// A drawnTicket is a candidate for eviction.
type drawnTicket struct {
	hash  uint64 // at least the bits that choose the segment
	group int    // the same for all tickets of an organisation
	time  int64  // the earliest goes first

	rank   eviction.Level
	policy int // a hash of its first policy, if it is open
}

// anyGroup stands for the tickets of all organisations, or of all policies.
const anyGroup = -1

// covers reports whether a ticket goes with the chosen one.
func (chosen drawnTicket) covers(other drawnTicket) bool {
	return other.time <= chosen.time && other.rank <= chosen.rank &&
		(chosen.group == anyGroup || other.group == chosen.group) &&
		(chosen.policy == anyGroup || other.policy == chosen.policy)
}

// chooseTicket returns the segment and the tickets to evict. It chooses among those up to the median
// rank: the tickets from before the time abandoned, or else those of the commonest policy, and of the
// group that has the majority if one does. It moves the earliest of them to the front.
func chooseTicket(drawn []drawnTicket, abandoned int64) drawnTicket {
	slices.SortFunc(drawn, func(a, b drawnTicket) int { return cmp.Compare(a.rank, b.rank) })
	chosen := drawnTicket{group: anyGroup, policy: anyGroup, time: math.MaxInt64, rank: drawn[(len(drawn)-1)/2].rank}
	narrow := func() { drawn = slices.DeleteFunc(drawn, func(d drawnTicket) bool { return !chosen.covers(d) }) }
	narrow()
	slices.SortFunc(drawn, func(a, b drawnTicket) int { return cmp.Compare(a.time, b.time) })
	if drawn[0].time <= abandoned {
		chosen.time = abandoned
	} else {
		chosen.policy, _ = commonest(drawn, func(d drawnTicket) int { return d.policy })
		narrow()
		if group, members := commonest(drawn, func(d drawnTicket) int { return d.group }); members > len(drawn)/2 {
			chosen.group = group
		}
	}
	narrow()
	chosen.hash, chosen.time = drawn[0].hash, drawn[min(chosenTickets, len(drawn))-1].time
	return chosen
}

// commonest returns the value of a field that most tickets have, and how many do.
func commonest(drawn []drawnTicket, field func(drawnTicket) int) (value, most int) {
	for _, d := range drawn {
		members := 0
		for _, other := range drawn {
			if field(other) == field(d) {
				members++
			}
		}
		if members > most {
			value, most = field(d), members
		}
	}
	return value, most
}

// draw returns a random entry, by Knuth's linear congruential generator.
func (t *tickets) draw(m *keyindex.Multiset) uint64 {
	t.dice = t.dice*6364136223846793005 + 1442695040888963407
	return m.Draw(t.dice)
}

func (e *Engine) evictOpen(db int) {
	x, table := e.indexes[db], e.strings[db]
	describe := func(hash uint64, value []byte) drawnTicket {
		atNanos, policy := limitstate.HeadOfRecord(value)
		return drawnTicket{
			hash: hash, group: keyspace.SlotOfHash(hash), time: max(atNanos, x.renewed[hash]),
			rank: levelIn(table.VisitedUse()).Rank(), policy: int(xxhash.Sum64(policy) >> 33),
		}
	}
	drawn := make([]drawnTicket, 0, drawnTickets)
	for range drawnTickets {
		table.EachAt(keyindex.KeyHash(e.tickets.draw(&x.open)), func(key []byte, expiryMillis int64, value []byte) {
			d := describe(e.hasher.Sum(key), value)
			if expiryMillis <= e.stringClock() {
				d.time, d.rank = 0, eviction.Little
			}
			drawn = append(drawn, d)
		})
	}
	chosen := chooseTicket(drawn, e.now-abandonedNanos)
	goes := func(hash uint64, _ int64, value []byte) bool { return chosen.covers(describe(hash, value)) }
	table.EvictTickets(chosen.hash, e.stringClock(), goes, e.evictedFrom(db, true))
}

func (e *Engine) evictSettled(db int) {
	sample := &e.indexes[db].settled
	var drawn [drawnTickets]drawnTicket
	for i := range drawn {
		drawn[i] = describeSettled(e.tickets.draw(sample))
	}
	chosen := chooseTicket(drawn[:], e.now)
	sample.Remove(settledEntry(drawn[0].hash, drawn[0].time, drawn[0].rank)) // even if its key is gone
	goes := func(hash uint64, tatNanos int64, _ []byte) bool {
		return chosen.covers(describeSettled(settledEntry(hash, tatNanos, levelIn(e.databases[db].VisitedUse()))))
	}
	e.databases[db].EvictTickets(chosen.hash, e.now, goes, e.evictedFrom(db, false))
}

// settledEntry is the second in which a ticket expires, then the bits of its hash from 47 down, and in
// the last two bits its rank.
func settledEntry(hash uint64, tatNanos int64, level eviction.Level) uint64 {
	return uint64(tatNanos)>>settledTimeShift<<settledTimeShift | hash<<16>>(64-settledTimeShift)&^rankMask | uint64(level.Rank())
}

const rankMask = eviction.Levels - 1

func describeSettled(entry uint64) drawnTicket {
	hash := entry << (64 - settledTimeShift) >> 16
	return drawnTicket{
		hash: hash, group: regionOf(hash), time: int64(entry >> settledTimeShift << settledTimeShift),
		rank: eviction.Level(entry & rankMask),
	}
}

// sampleSettled follows the change of a key's TAT, if it is a ticket in the sample. A time that has passed
// stands for no key. Its level afterwards is e.level.
func (e *Engine) sampleSettled(key *Key, before, after int64) {
	if !slot.IsTicket(key.Bytes) || key.Hash>>7%settledSample != 0 {
		return
	}
	sample := &e.indexOf(key.DB).settled
	lowest := settledEntry(key.Hash, before, eviction.Little)
	if old, found := sample.Next(lowest); found && old|rankMask == lowest|rankMask {
		sample.Remove(old)
	}
	if after > e.now {
		sample.Add(settledEntry(key.Hash, after, e.level&^eviction.Short))
	}
}

// dropExpiredSettled takes expired tickets out of the sample, up to a bound.
func (x *index) dropExpiredSettled(now int64) {
	for range 1024 {
		entry, found := x.settled.Next(0)
		if !found || int64(entry) > now {
			return
		}
		x.settled.Remove(entry)
	}
}
