package keyspace

import (
	"hash/maphash"

	"github.com/cellserver/cellserver/internal/slot"
)

// This file lays out the keys of tickets so that those of one hash slot can be found without an index.
// Under every Hasher, the top 9 bits of the slot begin their position, as for all keys in a cluster, and
// the other 5 are in their tag. So a search goes through a 512th of the groups, and reads few records.

const ticketTagMask = 1<<(slotBits-slotPositionBits) - 1

func sumOfTicket(seed maphash.Seed, key []byte) uint64 {
	number := slot.Of(key)
	return HashOfSlot(number) | maphash.Bytes(seed, key)>>(16+slotPositionBits)&^ticketTagMask | uint64(number)&ticketTagMask
}

// EachTicket visits the tickets of a hash slot that have a deadline, alive or dead. It may visit those
// of other slots too.
func (s *Strings) EachTicket(number int, visit Visitor) {
	t := &s.table
	for at, end := CursorsOfSlot(number); at < end; {
		segment := t.segmentAt(at)
		prefetchBlocks(segment.groups)
		for _, block := range segment.groups {
			for i := range block {
				g := &block[i]
				for m := g.matchingLow(tagFull|uint64(number)&ticketTagMask, tagFull|ticketTagMask); m != 0; m = m.rest() {
					record, deadline := g.record(m.first()), g.values[m.first()]
					if deadline == Never {
						continue
					}
					if key := segment.arena.key(record, &t.keyScratch); slot.IsTicket(key) {
						visit(key, deadline, segment.arena.data(record, &s.scratch))
					}
				}
			}
		}
		at = segment.end()
	}
}

// matchingLow returns the full slots whose tags have those bits under a mask, and now and then one more.
func (g *group) matchingLow(bits, mask uint64) slotSet {
	x := g.tags&(mask*lowBits) ^ bits*lowBits
	return slotSet((x-lowBits)&^x&highBits) & g.full()
}
