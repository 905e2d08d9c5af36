package keyspace

import (
	"fmt"
	"testing"
)

// packAll packs until there is nothing to look for, and checks the bounds of each step.
func packAll(t *testing.T, table *Table) (steps int) {
	t.Helper()
	for ; table.CanPack(); steps++ {
		moved, used, entries := table.moves.entries, table.UsedBytes(), table.Len()
		table.Pack()
		if moved = table.moves.entries - moved; moved > maxEntries || moved > 0 && table.UsedBytes() >= used || table.Len() != entries {
			t.Fatalf("a step moves %d entries, removes %d and frees %d bytes", moved, entries-table.Len(), used-table.UsedBytes())
		}
	}
	mustCheck(t, table)
	return steps
}

func TestPackFreesWhatWasRemoved(t *testing.T) {
	n := scaled(100_000)
	table, _ := filled(uint64(n), goodHash)
	if table.CanPack() {
		t.Error("there is something to pack before any removal")
	}
	full := table.UsedBytes()
	for round := range 4 { // of a twentieth each
		for i := round; i < n; i += 20 {
			remove(table, string(appendKey(nil, uint64(i))))
		}
		packAll(t, table)
		if freed, removed := full-table.UsedBytes(), (n-table.Len())*EntryBytes(16); freed < removed/2 { // only whole blocks are
			t.Errorf("round %d: %d bytes are free of the %d that were removed", round, freed, removed)
		}
	}
}

// A full table in which one key comes and goes is neither searched nor rebuilt each time.
func TestPackDoesNotThrash(t *testing.T) {
	n := scaled(100_000)
	table, _ := filled(uint64(n), goodHash)
	const removals = 2000
	moved, steps := table.moves.entries, 0
	for i := range uint64(removals) {
		remove(table, string(appendKey(nil, i)))
		for ; table.CanPack(); steps++ {
			table.Pack()
		}
		insert(table, string(appendKey(nil, uint64(n)+i)), 1, -1)
	}
	if moved = table.moves.entries - moved; moved > removals*packedShare*3/2 || steps > 2*removals {
		t.Errorf("%d removals took %d steps, which moved %d entries", removals, steps, moved)
	}
}

// TestFreedMemoryLeavesWithoutASweep: on a master that evicts, and on a replica that deletes.
func TestFreedMemoryLeavesWithoutASweep(t *testing.T) {
	const keys = 2000
	hasher := NewHasher()
	key := func(i int) []byte { return fmt.Appendf(nil, "%010000d", i) }
	for _, isMaster := range []bool{true, false} {
		table, cursor := New(hasher.Sum), uint64(0)
		for i := range keys {
			table.Insert(hasher.Sum(key(i)), key(i), 10, 0)
		}
		for i := 0; table.Len() > keys/2; i++ {
			if isMaster {
				cursor, _ = table.Evict(cursor, 0, func(uint64, []byte, int64) {})
			} else {
				table.Delete(hasher.Sum(key(i)), key(i))
				table.PackAt(hasher.Sum(key(i)))
			}
		}
		if table.Bytes() > 14<<20 {
			t.Errorf("master %t: 10 MB of keys hold %d bytes", isMaster, table.Bytes())
		}
	}
}
