package keyspace

import (
	"hash/maphash"
	"math/bits"

	"github.com/cellserver/cellserver/internal/slot"
)

// A Hasher hashes keys under a seed chosen at random when it was made, so that no client can choose keys that collide.
// All shards and databases of a server share one, since the hash also chooses the shard. The zero Hasher is not usable.
// docs/dev/decisions/0001-key-hash.md says why it is this hash.
type Hasher struct {
	seed maphash.Seed
	sum  func(maphash.Seed, []byte) uint64 // a function, and no question that each call would have to ask

	tagBits  uint64 // those of a hash that depend on the key's hash tag alone
	keyShift uint8  // by which the hash of the whole key makes room for them
	isByStem bool
}

// NewHasher returns a Hasher with a fresh seed, for a keyspace of one shard.
func NewHasher() Hasher { return Hasher{seed: maphash.MakeSeed(), sum: sumAlone} }

func sumAlone(seed maphash.Seed, key []byte) uint64 {
	if slot.IsTicket(key) {
		return sumOfTicket(seed, key)
	}
	return maphash.Bytes(seed, key)
}

// ForShards returns the Hasher for a keyspace of several shards: it sends all keys with the same hash slot, and so all with the same
// hash tag, to the same shard. With one shard they are together anyway, and nobody need search keys for tags.
func (h Hasher) ForShards() Hasher { return Hasher{seed: h.seed, sum: sumByTag, tagBits: shardBits} }

// ByStem returns a Hasher that hashes only the stem of a key, so that Table.EachWith finds the keys that share one. A stem
// is a prefix that includes the key's hash tag. The caller must bound the number and size of the keys with one stem.
func (h Hasher) ByStem(stem func(key []byte) []byte) Hasher {
	sum := h.sum
	h.sum = func(seed maphash.Seed, key []byte) uint64 { return sum(seed, stem(key)) }
	h.isByStem = true
	return h
}

// IsByStem reports whether the Hasher comes from ByStem.
func (h *Hasher) IsByStem() bool { return h.isByStem }

// Sum returns the hash of key. All 64 bits are good.
func (h Hasher) Sum(key []byte) uint64 { return h.sum(h.seed, key) }

// SumBeside is Sum for a key with the same hash tag as the key whose hash is sibling. It does not have
// to find the tag or to hash it. The key must not be a ticket's. After ByStem, key is the stem.
func (h *Hasher) SumBeside(sibling uint64, key []byte) uint64 {
	return sibling&h.tagBits | maphash.Bytes(h.seed, key)>>(h.keyShift%64)&^h.tagBits
}

// shardBits are the bits of a hash that choose the shard.
const shardBits = 0xFFFF << 48

// sumByTag gives the hash of a key the shard of the key's hash slot.
func sumByTag(seed maphash.Seed, key []byte) uint64 {
	if slot.IsTicket(key) {
		return sumOfTicket(seed, key)
	}
	return HashOfSlot(slot.Of(key))&shardBits | maphash.Bytes(seed, key)&^shardBits
}

// ForSlots returns the Hasher for a node of a cluster. The top 14 bits of its hashes are the slot, back to front: so the slots that a
// node owns, which are mostly in a row, are spread evenly over its shards. The position of a key begins with the top bits of its slot
// in their usual order, so all keys of a slot are in a 512th of their table. More bits would make the directory large where all keys
// have one tag.
func (h Hasher) ForSlots() Hasher {
	const shift = 16 + slotPositionBits
	return Hasher{seed: h.seed, sum: sumBySlot, tagBits: ^(^uint64(0) >> shift), keyShift: shift}
}

// slotPositionBits is how many bits of the slot a position begins with.
const slotPositionBits = 9

func sumBySlot(seed maphash.Seed, key []byte) uint64 {
	if slot.IsTicket(key) {
		return sumOfTicket(seed, key)
	}
	return HashOfSlot(slot.Of(key)) | maphash.Bytes(seed, key)>>(16+slotPositionBits)
}

// HashOfSlot returns what the hashes of a slot's keys have in common under a Hasher made by ForSlots. SlotOfHash is its reverse.
func HashOfSlot(slot int) uint64 {
	return uint64(bits.Reverse16(uint16(slot)))<<48 | uint64(slot)>>(slotBits-slotPositionBits)<<(48-slotPositionBits)
}

// slotBits is how many bits the number of a slot has.
const slotBits = 14

// SlotOfHash returns the slot of a key with that hash.
func SlotOfHash(hash uint64) int { return int(bits.Reverse16(uint16(hash >> 48))) }

// CursorsOfSlot returns the cursors between which a scan finds all keys of a slot, and others.
func CursorsOfSlot(slot int) (from, to uint64) {
	const each = 1 << (positionBits - slotPositionBits)
	from = uint64(slot) >> (slotBits - slotPositionBits) * each
	return from, from + each
}

// positionBits is the width of a position, so that a cursor, which is one, keeps 20 bits of 64 free above it and is exact as a
// double.
const positionBits = 44

// position returns where a hash stands in the order of the table: bits 47 to 4. The 16 bits above choose the shard, so
// they are much alike within a table.
func position(hash uint64) uint64 { return hash << 16 >> (64 - positionBits) }
