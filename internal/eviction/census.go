package eviction

import "slices"

// A Kind is a set of keys whose spending can be compared.
type Kind struct {
	Name  uint16 // a hash
	Table uint8  // below 64
	Level Level
}

// A Census estimates what one shard's evictable keys take, by kind. It never changes, so any goroutine
// may read it.
type Census struct{ kinds []counted }

type counted struct {
	kind   Kind
	bytes  int64
	median int64 // of what the keys have spent
}

// A Sample collects keys for a Census. The zero Sample is empty.
type Sample struct {
	kinds map[Kind]*sampled
	dice  uint64
}

type sampled struct {
	keys  uint64
	bytes int64
	spent []int64 // of up to keptSpendings keys, chosen at random
}

// keptSpendings puts the median between the quartiles in all but one census of 50,000.
const keptSpendings = 63

// Add adds a key that stands for so many bytes.
func (s *Sample) Add(kind Kind, spent, bytes int64) {
	k := s.kinds[kind]
	if k == nil {
		if s.kinds == nil {
			s.kinds = map[Kind]*sampled{}
		}
		k = new(sampled)
		s.kinds[kind] = k
	}
	k.keys++
	k.bytes += bytes
	s.dice = s.dice*6364136223846793005 + 1442695040888963407 // Knuth's linear congruential generator
	if len(k.spent) < keptSpendings {
		k.spent = append(k.spent, spent)
	} else if i := (s.dice >> 32) * k.keys >> 32; i < keptSpendings {
		k.spent[i] = spent
	}
}

// Census returns the result, and empties the sample.
func (s *Sample) Census() *Census {
	c := &Census{kinds: make([]counted, 0, len(s.kinds))}
	for kind, k := range s.kinds {
		if k.keys == 0 {
			delete(s.kinds, kind)
			continue
		}
		slices.Sort(k.spent)
		c.kinds = append(c.kinds, counted{kind, k.bytes, k.spent[(len(k.spent)-1)/2]})
		*k = sampled{spent: k.spent[:0]}
	}
	return c
}
