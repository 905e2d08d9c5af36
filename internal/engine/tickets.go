package engine

import (
	"github.com/cellserver/cellserver/internal/engine/keyindex"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file finds the records of open tickets, which are strings that Evict spares.

// tickets is what an engine keeps for the tickets of all databases.
type tickets struct {
	large  *keyindex.Large
	stored int    // tickets since large was found
	dice   uint64 // of EvictTickets
}

// findLargeAfter is how many tickets are stored before LargeCallers is brought up to date.
const findLargeAfter = 1024

// followTicket keeps the index in step with the table.
func (x *index) followTicket(hash uint64, value []byte, isAdded bool) {
	callers := limitstate.AppendCallers(make([]uint64, 0, 4), value)
	if len(callers) == 0 { // a client has stored something else, which EvictTickets must still find
		callers = append(callers, 0)
	}
	for _, caller := range callers {
		if isAdded {
			x.open.Add(keyindex.Entry(caller, hash))
		} else {
			x.open.Remove(keyindex.Entry(caller, hash))
		}
	}
	if !isAdded && x.renewed != nil {
		delete(x.renewed, hash)
		if len(x.renewed) == 0 {
			x.renewed = nil // a map never shrinks
		}
	}
}

// storedTicket notes that an open ticket was stored.
func (e *Engine) storedTicket(key *Key, isRenewed bool) {
	if x := e.indexes[key.DB]; isRenewed {
		if x.renewed == nil {
			x.renewed = map[uint64]int64{}
		}
		x.renewed[key.Hash] = e.now
	}
	e.tickets.stored++
	if e.tickets.stored < findLargeAfter {
		return
	}
	all := make([]*keyindex.Multiset, 0, Databases)
	for _, x := range e.indexes {
		if x != nil {
			all = append(all, &x.open)
		}
	}
	e.tickets.large, e.tickets.stored = keyindex.FindLarge(all), 0
}

// LargeCallers returns the callers with more than about 3,000 open tickets, and some with fewer.
func (e *Engine) LargeCallers() *keyindex.Large { return e.tickets.large }

// OpenTickets returns how many records of open tickets there are, including expired ones that were not
// swept yet.
func (e *Engine) OpenTickets() (count int) {
	for _, strings := range e.strings {
		if strings != nil {
			entries, _ := strings.Tickets()
			count += entries
		}
	}
	return count
}

// ScanTickets is ScanValues for the open tickets that name a caller of that hash slot, by the hash that
// their records have. It may visit other tickets too.
func (e *Engine) ScanTickets(
	db, inSlot int, caller, cursor uint64, count int, visit func(key []byte, v Value),
) (next uint64) {
	if !e.hasStrings(db) {
		return 0
	}
	table, open := e.strings[db], &e.indexes[db].open
	ticket := func(key []byte, deadline int64, data []byte) {
		if slot.IsTicket(key) && deadline != NoExpiry {
			e.visitLive(key, deadline, data, visit)
		}
	}
	region := keyspace.HashOfSlot(inSlot)
	isOwn := func(entry uint64) bool {
		return keyindex.IsOf(entry, caller) && regionOf(keyindex.KeyHash(entry)) == regionOf(region)
	}
	next = max(cursor, keyindex.Entry(caller, region))
	from, seen := keyindex.KeyHash(next), 0
	for entry := range open.From(next) {
		if cursor == 0 || !isOwn(entry) || !table.InOneSegment(from, keyindex.KeyHash(entry)) {
			break
		}
		if seen++; seen == denseTickets {
			return keyindex.Entry(caller, table.ScanSegmentAt(from, ticket)-1) + 1
		}
	}
	for entry := range open.From(next) {
		switch {
		case !isOwn(entry):
			return 0
		case entry < next: // two tickets have this entry, and both were visited
			continue
		case count <= 0:
			return next
		}
		table.EachTicketAt(inSlot, keyindex.KeyHash(entry), ticket)
		next, count = entry+1, count-1
	}
	return 0
}

// denseTickets is how many lookups cost about as much as reading their whole segment.
const denseTickets = 128

// regionOf returns the 512th of a table in which a hash lies. The tickets of a hash slot are all in one.
func regionOf(hash uint64) int { return int(hash >> 39 % 512) }
