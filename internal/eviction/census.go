package eviction

import "math/bits"

// A Life is a class of keys, by how long they have left.
type Life uint8

// The lives.
const (
	UpToAnHour Life = iota
	UpToADay
	Longer

	lives = iota
)

// A Group is the keys of one limit and Life whose spending can be compared.
type Group struct {
	Limit    uint64 // a hash of a policy's limit; in a Key, 0 has the key's name decide
	Table    uint8  // below 64
	Life     Life
	IsCounts bool // Spent is a number of tokens, and not the time that a key has left

	hasRareLabel bool // see constants.limitOf
}

// A Key is what eviction needs to know of one.
type Key struct {
	Group
	Level      Level
	Spent      int64
	TieBreaker int64 // orders the keys that have spent about the same
}

// An order says how late a key goes within its group. It has the key's rank, then the first four bits and the
// length of what it has spent, and then the length of its TieBreaker. So a group's keys have few orders.
type order uint32

const (
	tieBits  = 6
	rankFrom = 16
)

func (k *Key) order() order {
	spent := uint64(max(0, k.Spent))
	dropped := max(0, bits.Len64(spent)-4)
	rough := order(8*dropped) + order(spent>>dropped)
	return order(k.Level.Rank())<<rankFrom | rough<<tieBits | order(bits.Len64(uint64(max(0, k.TieBreaker))))
}

func (o order) rank() Level { return Level(o >> rankFrom) }

// A Census estimates what one shard's evictable keys take. It never changes, so any goroutine may read it.
type Census struct {
	groups     map[Group]*counted
	constants  constants
	bytes      int64
	scale      int64 // see Finish
	deadBytes  int64
	deadTables uint64 // a bit for each
}

// A counted is how many bytes a group takes.
type counted struct {
	bytes   int64
	byOrder map[order]int64
	byRank  [Levels]int64
	young   [Levels]int64 // the part of byRank for which Recent.IsYoung holds
}

func (c *counted) add(order order, bytes int64) {
	c.bytes += bytes
	c.byOrder[order] += bytes
	c.byRank[order.rank()] += bytes
}

// groupOf completes a key's group by its name.
func (c *Census) groupOf(k *Key, name []byte) Group {
	g := k.Group
	if g.Limit == 0 {
		g.Limit, g.hasRareLabel = c.constants.limitOf(name)
	}
	return g
}

// Share returns how much of all censuses' bytes a key's limit has, in any class or table, from 0 to 1.
func (c *Census) Share(k *Key, name []byte, all []*Census) float64 {
	limit, own, total := c.groupOf(k, name).Limit, int64(0), int64(1)
	for _, each := range all {
		total += each.bytes
		for g, part := range each.groups {
			if g.Limit == limit {
				own += part.bytes
			}
		}
	}
	return float64(own) / float64(total)
}

// A Sample collects some of a shard's keys for a Census. It keeps its buffers for the next one.
type Sample struct {
	next  *Census
	keys  []sampled
	names prefixTree
}

type sampled struct {
	Group
	order   order
	isYoung bool
	prefix  uint64 // in Sample.names, if the name decides the limit
	bytes   int64  // that the key stands for
}

// Begin begins a census, and gives up one that is under way.
func (s *Sample) Begin() {
	s.next, s.keys = &Census{groups: map[Group]*counted{}}, s.keys[:0]
	if s.names == nil {
		s.names = prefixTree{}
	}
	clear(s.names)
}

// Add adds a live key that stands for so many bytes. isYoung is from Recent.IsYoung.
func (s *Sample) Add(k *Key, name []byte, bytes int64, isYoung bool) {
	added := sampled{Group: k.Group, order: k.order(), bytes: bytes, isYoung: isYoung}
	if k.Limit == 0 {
		added.prefix = s.names.add(name)
	}
	s.keys = append(s.keys, added)
}

// AddDead adds an entry that has expired.
func (s *Sample) AddDead(table int, bytes int64) {
	s.next.deadBytes += bytes
	s.next.deadTables |= 1 << table
}

// Finish returns the census. keptBytes is what the long keys take, if the sample has only short ones.
//
// The work of a census, and of evicting from a segment, grows with all keys. So the steps of eviction are shares
// of a scale that includes the kept keys, as far as those could press the class UpToAnHour.
func (s *Sample) Finish(keptBytes int64) *Census {
	c := s.next
	c.constants = s.names.constants(len(s.keys))
	for _, k := range s.keys {
		if k.Limit == 0 {
			k.Limit, k.hasRareLabel = s.names.limitAt(k.prefix, c.constants)
		}
		g := c.groups[k.Group]
		if g == nil {
			g = &counted{byOrder: map[order]int64{}}
			c.groups[k.Group] = g
		}
		g.add(k.order, k.bytes)
		if k.isYoung {
			g.young[k.order.rank()] += k.bytes
		}
		c.bytes += k.bytes
	}
	c.scale = min(c.bytes+keptBytes, c.bytes*16/sixteenthsOf[UpToAnHour])
	return c
}
