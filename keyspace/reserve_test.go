// Checking a segment after each of so many insertions would take too long.

//go:build !invariants

package keyspace

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cellserver/cellserver/internal/slot"
)

// After Reserve, insertions move nothing, and the table is what they would have made of it anyway:
// so it takes no more memory, and is no closer to its next rebuilds.
func TestReserveGivesTheShapeOfGrowth(t *testing.T) {
	// How many keys a segment gets depends on the hash, so a random seed would sometimes exceed the tolerance.
	bySlot := func(key []byte) uint64 { return HashOfSlot(slot.Of(key)) | goodHash(key)>>(16+slotPositionBits) }
	for _, row := range []struct {
		name, format string
		hash         func([]byte) uint64
		before, keys int
	}{
		{"few", "key:%d", goodHash, 0, 100},
		{"about to split", "key:%d", goodHash, 0, 16 * maxEntries},
		{"beside others", "key:%d", goodHash, 3000, 12_000},
		{"slots", "key:%d", bySlot, 0, 12_000},
		{"one slot", "{tag}:%d", bySlot, 0, 6000},
	} {
		t.Run(row.name, func(t *testing.T) {
			insert := func(table *Table, from, to int) (hashes []uint64) {
				for i := from; i < to; i++ {
					key := fmt.Appendf(nil, row.format, i)
					hashes = append(hashes, row.hash(key))
					table.Insert(hashes[i-from], key, 1, 0)
				}
				return hashes
			}
			grown, reserved := New(row.hash), New(row.hash)
			hashes := insert(grown, 0, row.keys)
			insert(reserved, 0, row.before)
			reserved.Reserve(hashes[row.before:])
			moved := reserved.moves.entries
			insert(reserved, row.before, row.keys)
			if err := reserved.check(); err != nil || reserved.moves.entries != moved {
				t.Errorf("%d entries moved after Reserve: %v", reserved.moves.entries-moved, err)
			}
			if got, want := reserved.UsedBytes(), grown.UsedBytes(); reserved.segments != grown.segments || got > want+want/50 || got < want-want/20 {
				t.Errorf("%d segments in %d bytes; growth leaves %d in %d", reserved.segments, got, grown.segments, want)
			}
		})
	}
}

func TestReserveForOneKeyOverAndOver(t *testing.T) {
	table := New(NewHasher().Sum)
	table.Reserve(slices.Repeat([]uint64{0x0123456789abcdef}, 100_000))
	if err := table.check(); err != nil || table.Bytes() > 64<<10 {
		t.Errorf("the table takes %d bytes: %v", table.Bytes(), err)
	}
}
