package eviction

import (
	"cmp"
	"slices"
)

// A Group is a set of keys whose spending can be compared.
type Group struct {
	Limit uint32 // a hash of a policy's limit; in a Key, 0 has the key's name decide
	Table uint16 // below 64
	Class uint16 // what else the keys have in common; a key may change it
}

// A Key is what eviction needs to know of one.
type Key struct {
	Group
	Level Level
	Life  Life
	Spent int64 // in a unit of its group

	name  name
	hash  uint32
	bytes int64 // that it stands for in a sample
}

// A Life says roughly how long a key has left.
type Life uint8

// The lives.
const (
	UpToAnHour Life = iota
	UpToADay
	Longer
)

// A Census estimates what one shard's evictable keys take. It never changes, so any goroutine may read it.
type Census struct {
	groups     map[Group]*counted
	beginnings beginnings
	bytes      int64
	deadBytes  int64
	deadTables uint64 // a bit for each
}

type counted struct {
	byRank  [Levels]spending
	life    Life // the longest
	hasHalf bool // not only keys of level Unknown have that rank
}

// A spending is what some keys have spent and take.
type spending []struct{ spent, bytes int64 }

func (s spending) sort() {
	slices.SortFunc(s, func(a, b struct{ spent, bytes int64 }) int { return cmp.Compare(a.spent, b.spent) })
}

// bytesUpTo returns what the keys take that have spent no more than that.
func (s spending) bytesUpTo(spent int64) (bytes int64) {
	for _, keys := range s {
		if keys.spent <= spent {
			bytes += keys.bytes
		}
	}
	return bytes
}

// spentAt is the reverse of bytesUpTo. Like thinned, it needs sort first.
func (s spending) spentAt(bytes int64) (spent int64) {
	for i := 0; i < len(s) && bytes >= 0; i++ {
		spent, bytes = s[i].spent, bytes-s[i].bytes
	}
	return spent
}

// thinned merges neighbours, so that a choice has little to sort however many shards there are.
func (s spending) thinned() (fewer spending) {
	for chunk := range slices.Chunk(s, 1+len(s)/32) {
		merged := chunk[len(chunk)/2]
		merged.bytes = chunk.bytesUpTo(chunk[len(chunk)-1].spent)
		fewer = append(fewer, merged)
	}
	return fewer
}

func (c *Census) groupOf(k *Key) Group {
	g := k.Group
	if g.Limit == 0 {
		g.Limit, _ = c.beginnings.common(&k.name)
	}
	return g
}

// A Sample collects a shard's keys for one Census after another. It must get the same keys each time, as
// far as they still exist, so that a group that stands still shows no growth. The zero Sample is ready.
type Sample struct {
	next          *Census
	keys, last    []Key
	hasLast       bool
	lost, back    []Key         // evicted since the last census, and made again after that
	evictedHashes *[4096]uint32 // of some keys, by their other bits
	buffer        spending      // of all groups, until they are thinned
}

// Begin begins a census, and gives up one that is under way.
func (s *Sample) Begin() {
	s.next, s.keys = &Census{groups: map[Group]*counted{}}, s.keys[:0]
	if s.evictedHashes == nil {
		s.evictedHashes = new([4096]uint32)
	}
}

// Add adds a live key that stands for so many bytes.
func (s *Sample) Add(k Key, hash uint64, text []byte, bytes int64) {
	s.keys = append(s.keys, s.complete(k, hash, text, bytes))
}

// AddDead adds an entry that has expired.
func (s *Sample) AddDead(table int, bytes int64) {
	s.next.deadBytes += bytes
	s.next.deadTables |= 1 << table
}

// Evicted is told of each evicted key that Add would get.
func (s *Sample) Evicted(k Key, hash uint64, text []byte, bytes int64) {
	if s.hasLast && len(s.lost) < len(s.evictedHashes) {
		s.lost = append(s.lost, s.complete(k, hash, text, bytes))
		s.evictedHashes[hash>>24%4096] = uint32(hash)
	}
}

// complete also notes a key that is back after its eviction. That is no growth: otherwise callers who
// keep calling would look like a flood from their first loss on.
func (s *Sample) complete(k Key, hash uint64, text []byte, bytes int64) Key {
	k.hash, k.bytes = uint32(hash), bytes
	if k.Limit == 0 {
		k.name.read(text, nameWords)
	}
	if known := &s.evictedHashes[hash>>24%4096]; *known == uint32(hash) {
		*known, s.back = 0, append(s.back, k)
	}
	return k
}

// Finish returns the census, and tells the history what has changed since the last.
func (s *Sample) Finish(h *History) *Census {
	c := s.next
	c.beginnings.count(s.keys)
	s.divideBuffer()
	eachInGroup(c, s.keys, c.groups, func(k *Key, g *counted) {
		g.byRank[k.Level.Rank()] = append(g.byRank[k.Level.Rank()], spending{{k.Spent, k.bytes}}...)
		g.life, g.hasHalf = max(g.life, k.Life), g.hasHalf || k.Level == Half
		c.bytes += k.bytes
	})
	for _, g := range c.groups {
		for rank, keys := range g.byRank {
			keys.sort()
			g.byRank[rank] = keys.thinned()
		}
	}
	h.note(s, c.bytes, s.changes())
	s.keys, s.last, s.hasLast, s.lost, s.back = s.last, s.keys, true, s.lost[:0], s.back[:0]
	return c
}

// divideBuffer gives each rank of each group room for its keys, so that a census leaves little garbage.
func (s *Sample) divideBuffer() {
	counts := map[Group]*[Levels]int{}
	eachInGroup(s.next, s.keys, counts, func(k *Key, byRank *[Levels]int) { byRank[k.Level.Rank()]++ })
	s.buffer = slices.Grow(s.buffer[:0], len(s.keys))
	free := s.buffer[:len(s.keys)]
	for group, byRank := range counts {
		g := entryOf(s.next.groups, group)
		for rank, n := range byRank {
			g.byRank[rank], free = free[:0:n], free[n:]
		}
	}
}

// A change is what has happened to a group between two censuses, in bytes.
type change struct {
	growth, ofHalf int64 // as if none had been evicted: of all keys, and of those of level Half
	lost           int64
	added          []*Key
}

func (c *change) add(k *Key, sign int64) {
	c.growth += sign * k.bytes
	if k.Level == Half {
		c.ofHalf += sign * k.bytes
	}
}

func (s *Sample) changes() map[Group]*change {
	if !s.hasLast {
		return nil
	}
	changes := map[Group]*change{}
	var wasThere [1 << 14]bool // by the hash; to miss a few new keys does no harm
	eachInGroup(s.next, s.last, changes, func(k *Key, c *change) {
		c.add(k, -1)
		wasThere[k.hash*0x9e3779b1>>18] = true
	})
	eachInGroup(s.next, s.keys, changes, func(k *Key, c *change) {
		c.add(k, +1)
		if !wasThere[k.hash*0x9e3779b1>>18] {
			c.added = append(c.added, k)
		}
	})
	eachInGroup(s.next, s.lost, changes, func(k *Key, c *change) {
		c.add(k, +1)
		c.lost += k.bytes
	})
	eachInGroup(s.next, s.back, changes, func(k *Key, c *change) { c.add(k, -1) })
	return changes
}

// eachInGroup visits keys with their group's entry in a map. Most have the same as the key before.
func eachInGroup[V any](c *Census, keys []Key, m map[Group]*V, visit func(*Key, *V)) {
	var last Group
	var v *V
	for i := range keys {
		if g := c.groupOf(&keys[i]); v == nil || g != last {
			last, v = g, entryOf(m, g)
		}
		visit(&keys[i], v)
	}
}

func entryOf[V any](m map[Group]*V, g Group) *V {
	v := m[g]
	if v == nil {
		v = new(V)
		m[g] = v
	}
	return v
}
