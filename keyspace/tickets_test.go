package keyspace

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/slot"
)

// TestEachTicket: under every Hasher, a search finds each ticket of its slot once, and few others.
func TestEachTicket(t *testing.T) {
	for _, hasher := range []Hasher{NewHasher(), NewHasher().ForShards(), NewHasher().ForSlots()} {
		table, want := NewStrings(hasher.Sum), map[int]int{}
		for i := range scaled(30_000) {
			ticket := fmt.Appendf(nil, "cl:{%03x}%016d", i%2000*(i%3), i) // a third have one slot
			want[slot.Of(ticket)]++
			for _, key := range [][]byte{ticket, fmt.Appendf(nil, "user:%d", i)} {
				table.Put(StringEntry{}, hasher.Sum(key), key, key, 5, 0)
			}
		}
		others := 0
		for number, tickets := range want {
			table.EachTicket(number, func(key []byte, _ int64, data []byte) {
				if !slot.IsTicket(key) || string(data) != string(key) {
					t.Fatalf("%q has %q", key, data)
				}
				if slot.Of(key) == number {
					tickets--
				} else {
					others++
				}
			})
			if tickets != 0 {
				t.Fatalf("%d tickets of slot %d are missing", tickets, number)
			}
		}
		if others > 100*len(want) {
			t.Errorf("%d searches have met %d other tickets", len(want), others)
		}
	}
}
