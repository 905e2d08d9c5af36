package engine

import "slices"

const (
	// A recentSkips has 131,072 fingerprints in 512 KiB: those of 0.6 s, which a lone call under
	// 100/1m lasts, at 200,000 calls a second.
	skipSetBits = 15
	skipWays    = 4
	// skipsAtOnce fingerprints go into their sets together, so that the cache misses overlap.
	skipsAtOnce = 256
)

// recentSkips has fingerprints of the states that were skipped last. The tables cannot tell a bucket
// from a ban, a month's window or a number that was SET, and have no bit to spare for that. A state
// whose fingerprint was pushed out counts as not skipped, which is the safe side.
type recentSkips struct {
	sets    [1 << skipSetBits][skipWays]uint32 // the latest first; 0: free
	pending [skipsAtOnce]fingerprint
	waiting int // of pending
}

// A fingerprint stands for a key with a deadline, which is its number in its table. The set depends on
// the key alone, so that a busy key pushes out few others.
type fingerprint struct{ set, bits uint32 }

func fingerprintOf(db int, hash uint64, deadline int64) fingerprint {
	const odd = 0x9e3779b97f4a7c15
	mixed := (hash + uint64(db)) * odd
	return fingerprint{uint32(mixed >> (64 - skipSetBits)), uint32((mixed^uint64(deadline))*odd>>32) | 1}
}

func (r *recentSkips) add(f fingerprint) {
	r.pending[r.waiting] = f
	if r.waiting++; r.waiting == skipsAtOnce {
		r.settle()
	}
}

func (r *recentSkips) settle() {
	for _, f := range r.pending[:r.waiting] {
		set := &r.sets[f.set]
		set[0], set[1], set[2], set[3] = f.bits, set[0], set[1], set[2]
	}
	r.waiting = 0
}

func (r *recentSkips) has(f fingerprint) bool {
	r.settle()
	return slices.Contains(r.sets[f.set][:], f.bits)
}
