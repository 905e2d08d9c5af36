package topk

import "math"

const (
	sets = 32 // a power of two
	ways = 8  // places in a set: their hashes are one line of the processor's cache

	// Places is how many keys a Sketch holds.
	Places = sets * ways

	// MaxKeyBytes is how much of a key is kept: enough for a policy's key with a caller of 256 bytes in
	// hexadecimal. 256 whole keys could take 16 MB.
	MaxKeyBytes = 768
	// usualKeyBytes is how much of it is kept without an allocation.
	usualKeyBytes = 100

	// HalfLife is the time in which a score halves, in nanoseconds.
	HalfLife = 60_000_000_000

	// maxExponent is how many half-lives may pass before the scores are written anew: far fewer than a float64 has room for.
	maxExponent = 500
)

// A Sketch counts for keys. The zero value is empty. It is not safe for concurrent use.
type Sketch struct {
	sets  [sets]set
	epoch int64   // Unix ns, when one point was worth 1
	now   int64   // the last time given
	worth float64 // of a point at that time
}

type set struct {
	hashes [ways]uint64
	scores [ways]float64 // in points at epoch; 0: the place is free
	errors [ways]float64 // the part of the score that may be another key's
	names  [ways]name
}

type name struct {
	db     uint8
	length uint16
	bytes  [usualKeyBytes]byte
	rest   *[MaxKeyBytes - usualKeyBytes]byte // nil until the place has had a longer key
}

// mayBe tells apart the keys that are meant to have one hash, which differ only in their last bytes.
func (n *name) mayBe(db int, key []byte) bool {
	if n.db != uint8(db) || int(n.length) != len(key) {
		return false
	}
	if len(key) <= usualKeyBytes {
		return string(n.bytes[:len(key)]) == string(key)
	}
	rest := key[usualKeyBytes:min(len(key), MaxKeyBytes)]
	return string(n.rest[:len(rest)]) == string(rest)
}

// An Entry is a key with a high score.
type Entry struct {
	DB    int
	Key   string  // its first MaxKeyBytes bytes
	Bytes int     // its whole length
	Score float64 // at most what it has had lately
	Place int     // as Add has returned it
}

// Add gives points to a key of a database, at a time in Unix nanoseconds, which does not go back. The hash is the key's; its lowest bits
// choose the set. It returns the key's place, which is below Places, so that the caller can keep more about the key.
func (s *Sketch) Add(now int64, db int, hash uint64, key []byte, points float64) (place int) {
	if now != s.now {
		s.advance(now)
	}
	set := &s.sets[hash%sets]
	first, least := int(hash%sets)*ways, 0
	for i := range ways {
		if set.hashes[i] == hash && set.scores[i] > 0 && set.names[i].mayBe(db, key) {
			set.scores[i] += points * s.worth
			return first + i
		}
		if set.scores[i] < set.scores[least] {
			least = i
		}
	}
	set.hashes[least] = hash
	set.errors[least] = set.scores[least]
	set.scores[least] += points * s.worth
	name := &set.names[least]
	name.db, name.length = uint8(db), uint16(len(key))
	if copy(name.bytes[:], key) < len(key) {
		if name.rest == nil {
			name.rest = new([MaxKeyBytes - usualKeyBytes]byte)
		}
		copy(name.rest[:], key[usualKeyBytes:])
	}
	return first + least
}

// advance sets the worth of a point.
func (s *Sketch) advance(now int64) {
	s.now = now
	exponent := float64(now-s.epoch) / HalfLife
	if exponent > maxExponent {
		fade := math.Exp2(-exponent)
		for i := range s.sets {
			for j := range ways {
				s.sets[i].scores[j] *= fade
				s.sets[i].errors[j] *= fade
			}
		}
		s.epoch, exponent = now, 0
	}
	s.worth = math.Exp2(exponent)
}

// All returns all keys that have a score of one point or more, in no particular order.
func (s *Sketch) All(now int64) (found []Entry) {
	if now != s.now {
		s.advance(now)
	}
	for i := range s.sets {
		set := &s.sets[i]
		for j := range ways {
			if score := (set.scores[j] - set.errors[j]) / s.worth; score >= leastScore {
				name := &set.names[j]
				key := string(name.bytes[:min(int(name.length), usualKeyBytes)])
				if name.length > usualKeyBytes {
					key += string(name.rest[:min(name.length, MaxKeyBytes)-usualKeyBytes])
				}
				found = append(found, Entry{int(name.db), key, int(name.length), score, i*ways + j})
			}
		}
	}
	return found
}

// leastScore is one point, less what rounding and the first moments take from it: whoever asks right after a call finds it.
const leastScore = 0.5
