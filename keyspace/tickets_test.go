package keyspace

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/slot"
)

// TestEachTicketAt: under every Hasher, a search by slot and hash finds its ticket once, and few other keys.
func TestEachTicketAt(t *testing.T) {
	for _, hasher := range []Hasher{NewHasher(), NewHasher().ForShards(), NewHasher().ForSlots()} {
		table := NewStrings(hasher.Sum)
		var tickets [][]byte
		for i := range scaled(30_000) {
			ticket := fmt.Appendf(nil, "cl:{%03x}%016d", i%2000*(i%3), i) // a third have one slot
			tickets = append(tickets, ticket)
			for _, key := range [][]byte{ticket, fmt.Appendf(nil, "user:%d", i)} {
				table.Put(StringEntry{}, hasher.Sum(key), key, key, 5, 0, 0, false)
			}
		}
		others := 0
		for _, ticket := range tickets {
			found := 0
			table.EachTicketAt(slot.Of(ticket), hasher.Sum(ticket), func(key []byte, _ int64, data []byte) {
				if string(data) != string(key) {
					t.Fatalf("%q has %q", key, data)
				}
				if string(key) == string(ticket) {
					found++
				} else {
					others++
				}
			})
			if found != 1 {
				t.Fatalf("%q was found %d times, want once", ticket, found)
			}
		}
		if others > len(tickets) {
			t.Errorf("%d searches have met %d other keys", len(tickets), others)
		}
	}
}
