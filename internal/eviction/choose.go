package eviction

import (
	"cmp"
	"maps"
	"slices"
)

// Shares of the memory that can be evicted, each one byte in so many.
const (
	littleShare = 12 // stays with the keys of level Little
	someShare   = 4  // and with those of level Some
	// chosenShare is how much the chosen kinds take together, so that a segment has enough of their keys
	// to be worth rebuilding.
	chosenShare = 6
	// ignoredShare may be in shards without a census, and changes no choice.
	ignoredShare = 32
)

// A Choice says which keys one shard evicts. The zero Choice has none.
type Choice struct {
	most    map[Kind]int64 // that a key may have spent
	tables  uint64         // a bit for each
	levels  uint8          // the same
	isBlind bool           // the censuses have found no key, so any may go
}

// Choose returns the choice for a shard. all has the censuses of the shards that have one, with own, and
// uncountedBytes is what the others could evict. Since those may hold a flood, only keys of level Little
// are chosen without them.
func Choose(own *Census, all []*Census, uncountedBytes int64) Choice {
	bytes, total := map[Kind]int64{}, uncountedBytes
	var ofRank [Levels]int64
	for _, c := range all {
		for _, k := range c.kinds {
			bytes[k.kind] += k.bytes
			ofRank[k.kind.Level.Rank()] += k.bytes
			total += k.bytes
		}
	}
	rank := Half
	switch {
	case total == 0:
		return Choice{tables: ^uint64(0), levels: ^uint8(0), isBlind: true}
	case ofRank[Little]*littleShare > total:
		rank = Little
	case uncountedBytes*ignoredShare > total:
		return Choice{}
	case ofRank[Some]*someShare > total:
		rank = Some
	}
	maps.DeleteFunc(bytes, func(k Kind, _ int64) bool { return k.Level.Rank() != rank })
	chosenBytes := keepLargest(bytes, min(total/chosenShare, ofRank[rank]*3/4))

	choice, ownBytes := Choice{most: map[Kind]int64{}}, int64(0)
	for _, k := range own.kinds {
		if _, isChosen := bytes[k.kind]; isChosen {
			choice.most[k.kind] = k.median
			choice.tables |= 1 << k.kind.Table
			choice.levels |= 1 << k.kind.Level
			ownBytes += k.bytes
		}
	}
	// A shard that is used more often than the others would otherwise lose all its keys of those kinds.
	if ownBytes*int64(len(all)) < chosenBytes*3/4 {
		return Choice{}
	}
	return choice
}

// keepLargest keeps as few kinds as take more than wanted together, and returns what they take. All
// shards must arrive at the same kinds, so equal ones are kept together.
func keepLargest(bytes map[Kind]int64, wanted int64) (kept int64) {
	least := int64(0)
	for _, size := range slices.SortedFunc(maps.Values(bytes), func(a, b int64) int { return cmp.Compare(b, a) }) {
		if kept > wanted && size < least {
			break
		}
		kept, least = kept+size, size
	}
	maps.DeleteFunc(bytes, func(_ Kind, size int64) bool { return size < least })
	return kept
}

// IsEmpty reports whether the shard is to evict nothing.
func (c *Choice) IsEmpty() bool { return c.tables == 0 }

// HasTable reports whether any key of a table is chosen.
func (c *Choice) HasTable(table int) bool { return c.tables>>table&1 != 0 }

// HasLevel reports whether any key of a level is chosen.
func (c *Choice) HasLevel(level Level) bool { return c.levels>>level&1 != 0 }

// Has reports whether a key of a kind that has spent so much is chosen.
func (c *Choice) Has(kind Kind, spent int64) bool {
	most, isChosen := c.most[kind]
	return isChosen && spent <= most || c.isBlind
}
