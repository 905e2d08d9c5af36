package keyspace

import (
	"hash/maphash"

	"github.com/cellserver/cellserver/internal/slot"
)

// This file lays out, counts and evicts the keys of tickets. Under every Hasher, the top 9 bits of the
// slot begin their position, as for all keys in a cluster, and the other 5 are in their tag.

const ticketTagMask = 1<<(slotBits-slotPositionBits) - 1

func sumOfTicket(seed maphash.Seed, key []byte) uint64 {
	number := slot.Of(key)
	return HashOfSlot(number) | maphash.Bytes(seed, key)>>(16+slotPositionBits)&^ticketTagMask | uint64(number)&ticketTagMask
}

// matchingLow returns the full slots whose tags have those bits under a mask, and now and then one more.
func (g *group) matchingLow(bits, mask uint64) slotSet {
	x := g.tags&(mask*lowBits) ^ bits*lowBits
	return slotSet((x-lowBits)&^x&highBits) & g.full()
}

// EachTicketAt is EachAt for a ticket of a known hash slot. It reads fewer keys.
func (s *Strings) EachTicketAt(number int, hash uint64, visit Visitor) {
	s.table.eachAt(hash&locationBits|uint64(number)&ticketTagMask, ticketTagMask, visit)
}

// ticketCount is what a table knows of its open tickets: the pinned entries with a ticket's key and a
// deadline, alive or dead.
type ticketCount struct {
	entries, bytes int
	tell           func(hash uint64, data []byte, isAdded bool)
}

// TellTickets has the table call a function whenever it adds or removes an open ticket, except in
// Clear. A change is a removal and an addition. The function must not use the table.
func (s *Strings) TellTickets(tell func(hash uint64, data []byte, isAdded bool)) {
	s.table.tickets.tell = tell
}

// Tickets returns the number of open tickets, and estimates their part of SparedBytes.
func (s *Strings) Tickets() (entries, bytes int) {
	t := &s.table
	if t.tickets.entries == 0 {
		return 0, 0
	}
	all := t.classBytes[expiring] + t.classBytes[lasting] + t.classBytes[pinned]
	return t.tickets.entries, int(float64(s.UsedBytes()) * (float64(t.tickets.bytes) / float64(all)))
}

// countTicket is countBytes for a pinned entry of that size, which may be a ticket.
func (t *Table) countTicket(s *segment, record uint32, bytes, change int) {
	key := s.arena.key(record, &t.keyScratch)
	if !slot.IsTicket(key) {
		return
	}
	t.tickets.entries += change
	t.tickets.bytes += change * bytes
	if t.tickets.tell != nil {
		t.tickets.tell(t.hash(key), t.dataOf(s, record), change > 0)
	}
}

// A TicketFilter says whether to evict a ticket. It must not use the table.
type TicketFilter func(hash uint64, deadline int64, data []byte) bool

// EvictTickets removes from the segment of a hash the dead entries, and those tickets with a deadline
// that the filter chooses, pinned or not. It frees their memory at once.
func (t *Table) EvictTickets(hash uint64, now int64, chooses TicketFilter, evicted Evicted) {
	s := t.segmentOf(hash)
	t.dropDead(s, now)
	entries := t.gather(s)
	victims := partition(entries, func(e entry) bool {
		t.visited = e.use
		return e.value != Never && slot.IsTicket(s.arena.key(e.record, &t.keyScratch)) &&
			chooses(e.hash, e.value, t.dataOf(s, e.record))
	})
	t.evictFirst(s, entries, victims, evicted)
}

// EvictTickets is Table.EvictTickets.
func (s *Strings) EvictTickets(hash uint64, now int64, chooses TicketFilter, evicted Evicted) {
	s.table.EvictTickets(hash, now, chooses, evicted)
}
