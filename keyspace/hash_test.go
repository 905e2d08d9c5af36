package keyspace

import (
	"fmt"
	"hash/maphash"
	"math/bits"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/internal/slot"
)

func TestHashersDiffer(t *testing.T) {
	a, b := NewHasher(), NewHasher()
	same := 0
	for i := range uint64(1000) {
		key := appendKey(nil, i)
		if a.Sum(key) != a.Sum(append([]byte(nil), key...)) {
			t.Fatalf("Sum(%q) is not a function of the key", key)
		}
		if a.Sum(key) == b.Sum(key) {
			same++
		}
	}
	if same > 0 {
		t.Errorf("%d of 1,000 keys have the same hash under two seeds", same)
	}
}

// TestHashTag: the tag is that of Redis Cluster, it chooses the shard and nothing else, and a key that is the tag alone goes there too.
func TestHashTag(t *testing.T) {
	hasher := NewHasher().ForShards()
	for key, tag := range map[string]string{
		"{user:1}:60": "user:1", "a{user:1}b": "user:1", "{user:1}": "user:1", "{user:1}{user:2}": "user:1", "{{x}}": "{x", "}{x}": "x",
		"{}{x}": "{}{x}", "{": "{", "a{x": "a{x", "}x{": "}x{", "plain": "plain", "": "",
	} {
		sum, own := hasher.Sum([]byte(key)), maphash.Bytes(hasher.seed, []byte(key))
		if got, want := sum>>48, HashOfSlot(slot.Of([]byte(tag)))>>48; got != want {
			t.Errorf("%q: shard bits %x, those of %q are %x", key, got, tag, want)
		}
		if sum<<16 != own<<16 {
			t.Errorf("%q: the tag has changed the bits of the table", key)
		}
	}
}

// TestHashBySlot: the hash says the slot, and a scan finds the keys of a slot between its cursors.
func TestHashBySlot(t *testing.T) {
	hasher := NewHasher().ForSlots()
	table := New(hasher.Sum)
	found := make(map[int]int)
	for i := range scaled(50_000) {
		key := fmt.Appendf(nil, "user:%d", i)
		hash := hasher.Sum(key)
		if SlotOfHash(hash) != slot.Of(key) || SlotOfHash(HashOfSlot(slot.Of(key))) != slot.Of(key) {
			t.Fatalf("%s has slot %d, and its hash says %d", key, slot.Of(key), SlotOfHash(hash))
		}
		table.Insert(hash, key, 1, 0)
		found[slot.Of(key)]++
	}
	for _, each := range []int{0, 1, 255, 256, slot.Count - 1} {
		n := 0
		from, to := CursorsOfSlot(each)
		for cursor, more := from, true; more; more = cursor != 0 && cursor < to {
			cursor = table.ScanSegment(cursor, func(key []byte, _ int64) {
				if slot.Of(key) == each {
					n++
				}
			})
		}
		if n != found[each] {
			t.Errorf("slot %d has %d keys, and a scan finds %d", each, found[each], n)
		}
	}
}

// Every field of the hash that the table or the shards use must be even: keys that differ in one digit, as real ones
// do, must set each bit half of the time.
func TestHashBitsAreEven(t *testing.T) {
	const n = 100_000
	hasher := NewHasher()
	var ones [64]int
	for i := range n {
		for h := hasher.Sum(fmt.Appendf(nil, "user:%d", i)); h != 0; h &= h - 1 {
			ones[bits.TrailingZeros64(h)]++
		}
	}
	for bit, got := range ones {
		if off := got - n/2; off < -n/50 || off > n/50 { // 2% is 12 standard deviations
			t.Errorf("bit %d is set in %d of %d hashes", bit, got, n)
		}
	}
}

// BenchmarkHash compares the two candidates of docs/dev/decisions/0001-key-hash.md, and says what the search for a tag adds.
func BenchmarkHash(b *testing.B) {
	hasher := NewHasher()
	forShards := hasher.ForShards()
	var digest xxhash.Digest
	for _, n := range []int{8, 16, 32, 64, 256} {
		key := make([]byte, n)
		b.Run(fmt.Sprintf("maphash/bytes=%d", n), func(b *testing.B) {
			for b.Loop() {
				sink += hasher.Sum(key)
			}
		})
		b.Run(fmt.Sprintf("shards/bytes=%d", n), func(b *testing.B) {
			for b.Loop() {
				sink += forShards.Sum(key)
			}
		})
		b.Run(fmt.Sprintf("xxhash/bytes=%d", n), func(b *testing.B) {
			for b.Loop() {
				digest.ResetWithSeed(42)
				digest.Write(key)
				sink += digest.Sum64()
			}
		})
	}
}

func TestSumBeside(t *testing.T) {
	plain := NewHasher()
	for i, h := range []Hasher{plain, plain.ForShards(), plain.ForSlots()} {
		for n := range 1000 {
			sibling, key := fmt.Appendf(nil, "cl:{%d}", n), fmt.Appendf(nil, "cl:{%d}:api:minute", n)
			if got, want := h.SumBeside(h.Sum(sibling), key), h.Sum(key); got != want {
				t.Fatalf("hasher %d, %s: %#x, want %#x", i, key, got, want)
			}
		}
	}
}
