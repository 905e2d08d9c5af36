package keyindex

import "slices"

// An entry is the top 23 bits of the caller's hash, and then bits 47 to 7 of the key's hash, which say
// where in a table its lookup begins.
const (
	locationBits  = 41
	locationShift = 7
	locationMask  = 1<<locationBits - 1
)

// Entry returns the entry that leads from a caller to a key, given their hashes. The entries of a
// caller are next to each other, in the order of the table.
func Entry(caller, key uint64) uint64 { return caller&^locationMask | key>>locationShift&locationMask }

// KeyHash returns what an entry has of its key's hash. The other bits are 0.
func KeyHash(entry uint64) uint64 { return entry & locationMask << locationShift }

// IsOf reports whether an entry may be one of that caller's.
func IsOf(entry, caller uint64) bool { return entry>>locationBits == caller>>locationBits }

// largeLeaves is how many leaves a caller must fill to be large: 700 entries or so.
const largeLeaves = 8

// Large is a set of callers with many entries. It never changes, so any goroutine may read it.
type Large []uint64

// Has reports whether a caller may be in the set. The set may be nil.
func (l *Large) Has(caller uint64) bool {
	if l == nil {
		return false
	}
	_, found := slices.BinarySearch(*l, Entry(caller, 0))
	return found
}

// FindLarge returns the callers with more than about 2,000 entries in one of the indexes, and some
// with fewer. It reads no leaf.
func FindLarge(indexes []*Multiset) *Large {
	var large Large
	for _, m := range indexes {
		for i := largeLeaves; i < len(m.lasts); i += largeLeaves {
			caller := Entry(m.lasts[i], 0)
			if IsOf(m.lasts[i-largeLeaves], caller) && (len(large) == 0 || large[len(large)-1] != caller) {
				large = append(large, caller)
			}
		}
	}
	if len(large) == 0 {
		return nil
	}
	slices.Sort(large)
	return new(large)
}
