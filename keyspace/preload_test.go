package keyspace

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"unsafe"
)

// Preload changes nothing, whatever it meets: tables of all sizes, the empty one among them, keys that are there, that are not
// and that are dead, and groups that are full. It says when it has no room left. The places it returns are good for what
// follows, also when a rebuild has made them wrong, or another run has used them for other keys.
func TestPreload(t *testing.T) {
	var preload Preload
	for _, n := range []uint64{0, 1, 100, 20_000} {
		table, _ := filled(n, goodHash)
		before := table.Len()
		var places [2 * PreloadKeys]*Place
		for i := range places {
			if full := preload.Full(); full != (i == PreloadKeys) {
				t.Fatalf("full after %d keys: %t", i, full)
			} else if full {
				preload.Run(int64(n / 2))
			}
			key := appendKey(nil, uint64(i)*257)
			places[i] = preload.Add(table, goodHash(key), key)
		}
		preload.Run(int64(n / 2))
		if table.Len() != before {
			t.Fatalf("%d entries before, %d after", before, table.Len())
		}
		for i, place := range places {
			key := appendKey(nil, uint64(i)*257)
			found := table.EntryAt(place, goodHash(key), key)
			if uint64(i)*257 >= n {
				if found.Exists() {
					t.Fatalf("key %d of %d is found", i*257, n)
				}
				table.InsertAt(place, goodHash(key), key, int64(i*257), never, 0)
			} else if !found.Exists() || *found.Value() != int64(i*257) {
				t.Fatalf("key %d of %d is not found", i*257, n)
			}
		}
		for i := range n {
			key := appendKey(nil, i)
			if value := table.Find(goodHash(key), key); value == nil || *value != int64(i) {
				t.Fatalf("key %d of %d has changed", i, n)
			}
		}
		mustCheck(t, table)
	}
}

// In one long chain of groups, of dead entries and live ones, a run before each insertion
// changes no result.
func TestPreloadOfOneGroup(t *testing.T) {
	sameHash := func([]byte) uint64 { return 0x1234_5678_9abc_def0 }
	table := New(sameHash)
	var preload Preload
	for i := range uint64(50) {
		key := appendKey(nil, i)
		place := preload.Add(table, sameHash(key), key)
		preload.Run(int64(i))
		table.InsertAt(place, sameHash(key), key, int64(i+5), int64(i), 0)
	}
	for i := uint64(46); i < 50; i++ {
		key := appendKey(nil, i)
		if value := table.Find(sameHash(key), key); value == nil || *value != int64(i+5) {
			t.Errorf("key %d is lost", i)
		}
	}
	mustCheck(t, table)
}

// A place remembers the slot in which Run saw the key's tag. Whatever happens to the table before the
// lookup, the place gives what a lookup without it does.
func TestPreloadedPlacesAfterChanges(t *testing.T) {
	fewTags := func(key []byte) uint64 { return goodHash(key) &^ 0x7e } // so that slots are mistaken
	for seed, hash := range []func([]byte) uint64{goodHash, fewTags} {
		for _, keys := range []int{40, 3000} {
			random := rand.New(rand.NewPCG(uint64(seed), uint64(keys)))
			keyOf := func(i int) []byte { return fmt.Appendf(nil, "%0*d", 4+i%3*14, i) }
			table, now := New(hash), int64(0)
			var preload Preload
			change := func(place *Place, key []byte) {
				switch op := random.IntN(40); {
				case op == 0:
					table.Sweep(random.Uint64()>>groupBits<<groupBits, now, 500)
				case table.Find(hash(key), key) == nil:
					table.InsertAt(place, hash(key), key, now+random.Int64N(int64(keys)), now, 0)
				case op < 20:
					table.Delete(hash(key), key)
				}
			}
			for range 200 {
				now += int64(keys / 40)
				var batch [PreloadKeys][]byte
				var places [PreloadKeys]*Place
				for i := range batch {
					batch[i] = keyOf(random.IntN(keys))
					places[i] = preload.Add(table, hash(batch[i]), batch[i])
				}
				preload.Run(now)
				for i, key := range batch {
					change(nil, keyOf(random.IntN(keys)))
					if got, want := table.EntryAt(places[i], hash(key), key), table.EntryAt(nil, hash(key), key); got != want {
						t.Fatalf("hash %d, %d keys: %s is at %p/%d, and with its place at %p/%d", seed, keys, key, want.group, want.slot, got.group, got.slot)
					}
					change(places[i], key)
				}
			}
			mustCheck(t, table)
		}
	}
}

// Nearly all keys that exist are found by Run, also away from their home group.
func TestPreloadFindsSlots(t *testing.T) {
	const n = 300 * PreloadKeys
	table, _ := filled(n, goodHash)
	var preload Preload
	found, displaced := 0, 0
	for i := range uint64(n) {
		key := appendKey(nil, i)
		place := preload.Add(table, goodHash(key), key)
		if preload.Run(0); place.likely.holds(key) {
			found++
			if place.likely.group != place.group {
				displaced++
			}
		}
	}
	if found < n*9/10 || displaced == 0 {
		t.Errorf("%d of %d keys found, %d of them displaced", found, n, displaced)
	}
}

// Preload relies on a segment to begin on a cache line, as those of this size do.
func TestSegmentBytes(t *testing.T) {
	if size := unsafe.Sizeof(segment{}); unsafe.Sizeof(uintptr(0)) == 8 && size != 5*lineBytes {
		t.Errorf("a segment takes %d bytes", size)
	}
}
