package engine

import (
	"cmp"
	"slices"

	"github.com/cellserver/cellserver/internal/slot"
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

// EachTicket calls visit for the open tickets of a hash slot, and for some others. The bytes of key and
// value are good until visit returns.
func (e *Engine) EachTicket(db, inSlot int, visit func(key []byte, v Value)) {
	if e.MayHaveTickets() && e.hasStrings(db) {
		e.strings[db].EachTicket(inSlot, func(key []byte, deadline int64, data []byte) { e.visitLive(key, deadline, data, visit) })
	}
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
	t.cursor = e.ScanStrings(db, t.cursor, 0, func(key []byte, v Value) {
		if slot.IsTicket(key) && v.ExpiryMillis != NoExpiry {
			found = append(found, ticket{[slot.TicketKeyBytes]byte(key), v.ExpiryMillis})
			t.seenMillis = max(t.seenMillis, v.ExpiryMillis)
		}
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
