package engine

import (
	"cmp"
	"slices"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file finds and evicts the records of open tickets, which are strings that Evict spares.

// tickets is what an engine knows of them without looking.
type tickets struct {
	untilMillis int64 // none lives longer

	// Where EvictTickets continues, and the latest expiry that it has met or that was stored since it
	// began its round.
	db         int
	cursor     uint64
	seenMillis int64
}

func (t *tickets) stored(expiryMillis int64) {
	t.untilMillis, t.seenMillis = max(t.untilMillis, expiryMillis), max(t.seenMillis, expiryMillis)
}

// MayHaveTickets reports whether a ticket may be open. After the last one is settled, that stays true
// until it would have expired, or EvictTickets has found none.
func (e *Engine) MayHaveTickets() bool { return e.tickets.untilMillis > e.stringClock() }

// EachTicket calls visit for the open tickets of a hash slot, and for some others. It looks at a 512th
// of the database's strings, and at least at a segment of up to a thousand.
func (e *Engine) EachTicket(db, inSlot int, visit func(key []byte, v Value)) {
	cursor, end := keyspace.CursorsOfSlot(inSlot)
	for more := e.MayHaveTickets(); more; more = cursor != 0 && cursor < end {
		cursor = e.ticketsAt(db, cursor, visit)
	}
}

func (e *Engine) ticketsAt(db int, cursor uint64, visit func(key []byte, v Value)) (next uint64) {
	return e.ScanStrings(db, cursor, 0, func(key []byte, v Value) {
		if slot.IsTicket(key) && v.ExpiryMillis != NoExpiry {
			visit(key, v)
		}
	})
}

// EvictTickets removes an eighth of the open tickets of one segment, for a caller who has nothing else
// to evict. It takes those that expire first, which are the likeliest to be abandoned. Pack then frees
// their memory.
func (e *Engine) EvictTickets() {
	type ticket struct {
		key          [slot.TicketKeyBytes]byte
		expiryMillis int64
	}
	var found []ticket
	t, db := &e.tickets, e.tickets.db
	t.cursor = e.ticketsAt(db, t.cursor, func(key []byte, v Value) {
		found = append(found, ticket{[slot.TicketKeyBytes]byte(key), v.ExpiryMillis})
		t.seenMillis = max(t.seenMillis, v.ExpiryMillis)
	})
	slices.SortFunc(found, func(a, b ticket) int { return cmp.Compare(a.expiryMillis, b.expiryMillis) })
	for i := range (len(found) + 7) / 8 {
		key := found[i].key[:]
		e.stats.Evicted++
		e.stats.EvictedTickets++
		e.Delete(Key{DB: db, Hash: e.hasher.Sum(key), Bytes: key})
	}
	if t.cursor == 0 {
		if t.db = (db + 1) % Databases; t.db == 0 {
			t.untilMillis, t.seenMillis = t.seenMillis, 0
		}
	}
}
