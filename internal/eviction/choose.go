package eviction

import (
	"cmp"
	"maps"
	"slices"
)

// sixteenthsOf has each class's share of the memory.
var sixteenthsOf = [lives]int64{UpToAnHour: 1, UpToADay: 3, Longer: 12}

// Shares of the censuses' scale, each one byte in so many.
const (
	// littleShare stays with a large group's keys of level Little, so that a new caller can reach its limit.
	littleShare = 12
	// offeredShare is how many of a large group's keys may go. It gives a segment enough of them to be worth rebuilding.
	offeredShare = 8
	// ignoredShare may be dead, or in shards without a census, and changes no choice.
	ignoredShare = 32
	// stepShare may be evicted by one choice, however close that was. It bounds the time spent on censuses.
	stepShare = 128
)

// A Choice says which keys one shard evicts. The zero Choice has none.
type Choice struct {
	census    *Census
	offers    []*offer
	mostBytes int64
	tables    uint64 // a bit for each
	ranks     uint8  // the same
	isBlind   bool   // the censuses have found no key, so any may go
}

// An offer is a group on all shards, and the keys that it would lose first.
type offer struct {
	Group
	counted
	path []uint64 // the limit's prefixes from the shortest on, and then one that no other limit has
	last order    // those keys have its rank, and no higher order
}

// Choose returns the choice for a shard. all has the censuses of the shards that have one, with own, and
// uncountedBytes is what the others could evict. Since those may hold a flood, nothing is chosen without them.
func Choose(own *Census, all []*Census, uncountedBytes int64) Choice {
	var total, scale, dead int64
	for _, c := range all {
		total, scale, dead = total+c.bytes, scale+c.scale, dead+c.deadBytes
	}
	switch {
	case dead*ignoredShare > scale:
		return Choice{tables: own.deadTables}
	case uncountedBytes*ignoredShare > total:
		return Choice{}
	case total == 0:
		return Choice{tables: ^uint64(0), ranks: ^uint8(0), isBlind: true}
	}
	life, classLead := furthestOverShare(all)
	offers, limitLead := largest(offersOf(all, life), scale)
	choice := Choice{census: own, offers: offers}
	var ownBytes, allBytes int64
	for _, o := range choice.offers {
		o.last = o.leastSpent(scale)
		allBytes += o.offeredBytes(o.byOrder)
		if g := own.groups[o.Group]; g != nil {
			ownBytes += o.offeredBytes(g.byOrder)
			choice.tables |= 1 << o.Table
			choice.ranks |= 1 << o.last.rank()
		}
	}
	// A shard that is used more often than the others would otherwise lose all its keys of those groups.
	if ownBytes*int64(len(all)) < allBytes*2/3 {
		return Choice{}
	}
	// The others may grow by as much as the chosen groups lose, so the lead is gone when half of it is evicted.
	// A third has the next census come before that.
	mostBytes := max(min(classLead, limitLead)/3, scale/stepShare)
	choice.mostBytes = int64(float64(mostBytes) * float64(ownBytes) / float64(allBytes))
	return choice
}

// furthestOverShare returns the class that takes the greatest multiple of its share, and by how many bytes it leads.
func furthestOverShare(all []*Census) (furthest Life, lead int64) {
	var bytes [lives]int64
	for _, c := range all {
		for g, part := range c.groups {
			bytes[g.Life] += part.bytes
		}
	}
	for life := range Life(lives) {
		if bytes[life]*sixteenthsOf[furthest] > bytes[furthest]*sixteenthsOf[life] {
			furthest = life
		}
	}
	lead = bytes[furthest]
	for life := range Life(lives) {
		if life != furthest {
			lead = min(lead, bytes[furthest]-bytes[life]*sixteenthsOf[furthest]/sixteenthsOf[life])
		}
	}
	return furthest, lead
}

func offersOf(all []*Census, life Life) []*offer {
	byGroup := map[Group]*offer{}
	for _, c := range all {
		for g, part := range c.groups {
			if g.Life != life {
				continue
			}
			if byGroup[g] == nil {
				path := []uint64{^g.Limit}
				for prefix := g.Limit; prefix != 0; prefix = c.constants[prefix] {
					path = append(path, prefix)
				}
				slices.Reverse(path)
				byGroup[g] = &offer{Group: g, path: path, counted: counted{byOrder: map[order]int64{}}}
			}
			o := byGroup[g]
			for order, bytes := range part.byOrder {
				o.add(order, bytes)
			}
		}
	}
	return slices.Collect(maps.Values(byGroup))
}

// largest returns the largest group of a class, and by how many bytes it leads. Limits whose names begin alike are
// weighed together first, word by word. So a flood whose IDs look like many prefixes takes no more from other
// limits than one prefix does.
//
// A small group has too few keys in a segment to be worth a rebuild. So the next groups go with it while they are
// few or nearly as large, until they make up a third of the class. A group under half its size never does,
// since that may be an unflooded limit which is next only because its name begins alike.
func largest(offers []*offer, scale int64) (chosen []*offer, lead int64) {
	below, classBytes := map[uint64]int64{}, int64(0)
	for _, o := range offers {
		classBytes += o.bytes
		for _, prefix := range o.path {
			below[prefix] += o.bytes
		}
	}
	byBranch := func(a, b uint64) int { return cmp.Or(cmp.Compare(below[b], below[a]), cmp.Compare(a, b)) }
	slices.SortFunc(offers, func(a, b *offer) int {
		return cmp.Or(slices.CompareFunc(a.path, b.path, byBranch), cmp.Compare(b.bytes, a.bytes))
	})
	bytes := offers[0].bytes
	for n, o := range offers[1:] {
		areFew := bytes < scale/offeredShare
		isNearlyAsLarge, isFarSmaller := o.bytes >= offers[0].bytes*7/8, o.bytes < offers[0].bytes/2
		if bytes > classBytes/3 || isFarSmaller || !(areFew || isNearlyAsLarge) {
			return offers[:1+n], int64(1+n) * (offers[0].bytes - o.bytes)
		}
		bytes += o.bytes
	}
	return offers, bytes
}

// leastSpent returns the last order that a group offers. It is in the lowest rank that has more than the room for new callers.
func (o *offer) leastSpent(scale int64) (last order) {
	rank := Half
	switch {
	case o.byRank[Little] > min(scale/littleShare, o.bytes/4):
		rank = Little
	case o.byRank[Some] > o.bytes/4:
		rank = Some
	}
	wanted := max(1, min(o.byRank[rank]/2, scale/offeredShare))
	for _, order := range slices.Sorted(maps.Keys(o.byOrder)) {
		if order.rank() == rank && wanted > 0 {
			last, wanted = order, wanted-o.byOrder[order]
		}
	}
	return last
}

func (o *offer) includes(order order) bool { return order <= o.last && order.rank() == o.last.rank() }

func (o *offer) offeredBytes(byOrder map[order]int64) (offered int64) {
	for order, bytes := range byOrder {
		if o.includes(order) {
			offered += bytes
		}
	}
	return offered
}

// IsEmpty reports whether the shard is to evict nothing.
func (c *Choice) IsEmpty() bool { return c.tables == 0 }

// EndsAt reports whether a shard that has evicted so many bytes since its census needs another, since
// other groups may be ahead by now.
func (c *Choice) EndsAt(evictedBytes int) bool {
	return c.census != nil && int64(evictedBytes) > c.mostBytes
}

// HasTable reports whether any key of a table is chosen.
func (c *Choice) HasTable(table int) bool { return c.tables>>table&1 != 0 }

// HasLevel reports whether any key of a level is chosen.
func (c *Choice) HasLevel(level Level) bool { return c.ranks>>level.Rank()&1 != 0 }

// Has reports whether a key with that name is chosen.
func (c *Choice) Has(k *Key, name []byte) bool {
	order, group, isComplete := k.order(), k.Group, k.Limit != 0
	for _, o := range c.offers {
		if isComplete && group.Limit != o.Limit {
			continue
		}
		if k.Life != o.Life || k.Table != o.Table || !o.includes(order) {
			continue
		}
		if !isComplete { // reading the name takes longest
			group, isComplete = c.census.groupOf(k, name), true
		}
		if group == o.Group {
			return true
		}
	}
	return c.isBlind
}
