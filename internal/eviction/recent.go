package eviction

import "math/bits"

// Recent remembers which keys were used lately, so that a new caller lives long enough to reach its limit.
// It has two generations of one bit for each key, by its hash. Keys may share their bits. The zero Recent
// remembers nothing, and costs a call one comparison.
//
// A generation ends when it has a quarter of the keys that eviction asks about, or both have three
// quarters. So some keys can always be evicted, however often they are used.
type Recent struct {
	words []uint64 // the current generation in the low half, and the last one in the high half
	tally tally

	// The bytes of new keys in the current generation. Those up to its first census are left out, since that
	// cannot tell how many of them came before.
	addedBytes int64
	hasCensus  bool
}

// A tally counts the keys since the last look: all, those of the current generation, and those of either.
type tally struct{ asked, young, spared int }

const (
	keysPerWord = 16      // at most, so that there are two bits for each
	mostWords   = 1 << 17 // 1 MiB, which Age passes over in a tenth of a millisecond
	askedKeys   = 256     // between two looks
	pauseShare  = 128     // Follow lets a generation last while new keys take one byte in so many
)

// Fit makes room for about so many keys. It forgets all if it had far too little.
func (r *Recent) Fit(keys int) {
	if words := min(1<<bits.Len(uint(keys/keysPerWord)), mostWords); words > 2*len(r.words) {
		*r = Recent{words: make([]uint64, words)}
	}
}

// Bytes returns how much memory it takes.
func (r *Recent) Bytes() int { return 8 * len(r.words) }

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
func (r *Recent) Spares(hash uint64) bool {
	both := r.bitsOf(hash)
	t := &r.tally
	t.asked, t.young, t.spared = t.asked+1, t.young+int(both&1), t.spared+int(min(both, 1))
	if t.asked == askedKeys {
		switch {
		case t.young > askedKeys*3/4:
			clear(r.words)
			r.Age()
		case t.young > askedKeys/4 || t.spared > askedKeys*3/4:
			r.Age()
		}
		*t = tally{}
	}
	return both != 0
}

// IsYoung reports whether a key was used in the current generation.
func (r *Recent) IsYoung(hash uint64) bool {
	return len(r.words) > 0 && r.bitsOf(hash)&1 != 0
}

// Follow is told of each census, and of the bytes of new keys since the last. It ends a generation that has
// a quarter of some group's keys of one rank. Otherwise a group that has grown at the cost of others would have only
// young keys when its turn comes, and its callers who keep calling would go with the rest.
func (r *Recent) Follow(c *Census, addedBytes int64) {
	if r.hasCensus {
		r.addedBytes += addedBytes
	}
	if r.addedBytes > c.bytes/pauseShare && c.hasYoungRank() {
		r.Age()
	}
	r.hasCensus = true
}

func (c *Census) hasYoungRank() bool {
	for _, g := range c.groups {
		for rank, young := range g.young {
			if young > max(g.byRank[rank]/4, c.bytes/pauseShare) {
				return true
			}
		}
	}
	return false
}

// Age begins a new generation.
func (r *Recent) Age() {
	for i := range r.words {
		r.words[i] <<= 32
	}
	r.tally, r.addedBytes, r.hasCensus = tally{}, 0, false
}
