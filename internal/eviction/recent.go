package eviction

import (
	"math/bits"
	"slices"
)

// Recent remembers which keys of a shard were used lately, so that a caller who keeps calling keeps its key.
// It has two generations of one bit for each key, by its hash. Keys may share their bits. The zero Recent
// remembers nothing, and costs a call one comparison.
//
// A generation lasts at least until the keys have grown by one byte in generationShare, evictions aside. A use
// is remembered throughout the next generation, and so for at least that long, however the evictions fall.
// After that, a generation ends once it spares too many of the keys that eviction asks about.
type Recent struct {
	words []uint64 // the current generation in the low half, and the last one in the high half
	tally tally

	keyBytes   int // of the shard
	grownBytes int // in the current generation
}

// A tally counts the keys since the last look: all, those of the current generation, and those of either.
type tally struct{ asked, young, spared int }

// An Urgency says whether eviction can wait for a generation to end.
type Urgency uint8

// The urgencies.
const (
	CanWait    Urgency = iota
	CannotWait         // a generation that holds up eviction ends early
)

const (
	keysPerWord = 16      // at most, so that there are two bits for each
	mostWords   = 1 << 17 // 1 MiB, which EndGeneration passes over in a tenth of a millisecond
	askedKeys   = 256     // between two looks
	// generationShare leaves three quarters of the short keys to be evicted, even if they have only 1/32 of the memory.
	generationShare = 256
	// precautionShare is generationShare for Follow, which ends a generation before that is needed.
	precautionShare = 128
)

// Fit makes room for about so many keys, and forgets no use.
func (r *Recent) Fit(keys int) {
	switch words := min(1<<bits.Len(uint(keys/keysPerWord)), mostWords); {
	case len(r.words) == 0:
		r.words = make([]uint64, words)
	case words > 2*len(r.words):
		r.words = slices.Repeat(r.words, words/len(r.words))
	}
}

// Bytes returns how much memory it takes.
func (r *Recent) Bytes() int { return 8 * len(r.words) }

// Weigh is told what the shard's keys take now.
func (r *Recent) Weigh(keyBytes int) {
	r.keyBytes, r.grownBytes = keyBytes, max(0, r.grownBytes+keyBytes-r.keyBytes)
}

// WeighRest is Weigh after an eviction, which takes nothing from the growth.
func (r *Recent) WeighRest(keyBytes int) { r.keyBytes = keyBytes }

// Note records a use.
func (r *Recent) Note(hash uint64) {
	if len(r.words) > 0 {
		r.words[hash/32&uint64(len(r.words)-1)] |= 1 << (hash % 32)
	}
}

// bitsOf returns a key's bit of the current generation in bit 0, and that of the last in bit 32.
func (r *Recent) bitsOf(hash uint64) uint64 {
	return r.words[hash/32&uint64(len(r.words)-1)] >> (hash % 32) & (1<<32 | 1)
}

// Spares reports whether a key that would be evicted was used lately. Fit must have been called.
func (r *Recent) Spares(hash uint64, u Urgency) bool {
	both := r.bitsOf(hash)
	t := &r.tally
	t.asked, t.young, t.spared = t.asked+1, t.young+int(both&1), t.spared+int(min(both, 1))
	if t.asked == askedKeys {
		switch {
		case t.young > askedKeys*3/4 && u == CannotWait: // or keys that are all used often could jam eviction
			r.EndGeneration(u)
			r.EndGeneration(u)
		case t.spared > askedKeys*3/4:
			r.EndGeneration(u)
		case t.young > askedKeys/4: // which holds up nothing yet
			r.EndGeneration(CanWait)
		}
		*t = tally{}
	}
	return both != 0
}

// IsYoung reports whether a key was used in the current generation.
func (r *Recent) IsYoung(hash uint64) bool {
	return len(r.words) > 0 && r.bitsOf(hash)&1 != 0
}

// Follow is told of each census. It ends a generation that has a quarter of some group's keys of one rank. Otherwise
// a group that has grown at the cost of others would have only young keys when its turn comes, and none could go.
func (r *Recent) Follow(c *Census) {
	if r.grownBytes > r.keyBytes/precautionShare && c.hasYoungRank() {
		r.EndGeneration(CanWait)
	}
}

func (c *Census) hasYoungRank() bool {
	for _, g := range c.groups {
		for rank, young := range g.young {
			if young > max(g.byRank[rank]/4, c.scale/precautionShare) {
				return true
			}
		}
	}
	return false
}

// EndGeneration begins a new generation, or returns false if it is too early for that.
func (r *Recent) EndGeneration(u Urgency) (hasEnded bool) {
	if u == CanWait && r.grownBytes <= r.keyBytes/generationShare {
		return false
	}
	for i := range r.words {
		r.words[i] <<= 32
	}
	r.tally, r.grownBytes = tally{}, 0
	return true
}
