package eviction

import (
	"cmp"
	"math"
	"slices"
)

// Shares of the memory that can be evicted, each one byte in so many.
const (
	// chosenShare is how much the chosen groups take together. It leaves a new caller room in which to reach
	// its limit, and gives a segment enough keys to be worth rebuilding.
	chosenShare = 7
	littleShare = 12 // of a large group, stays with its keys of level Little
	// ignoredShare may be dead, or in shards without a census, and changes no choice.
	ignoredShare = 32
)

const (
	// protectedShare is the half in which spent keys outlast any that have spent less, and room for a sample's error.
	protectedShare = 9.0 / 16
	// foundShare is more than the three quarters that are safe from a flood, by the same room.
	foundShare = 13.0 / 16
)

// A Choice says which keys one shard evicts. The zero Choice has none.
type Choice struct {
	census  *Census
	offers  []*offer
	tables  uint64 // a bit for each
	ranks   uint8  // the same
	isBlind bool   // the censuses have found no key, so any may go
}

// An offer is a group on all shards, and the keys that it would lose first.
type offer struct {
	Group
	counted
	bytes int64
	rank  Level
	most  int64 // that those keys have spent
	blame float64
}

// Choose returns the choice for a shard. all has the censuses of the shards that have one, with own, and
// uncountedBytes is what the others could evict. Since those may hold a flood, nothing is chosen without them.
func (h *History) Choose(own *Census, all []*Census, uncountedBytes int64) Choice {
	var total, dead int64
	for _, c := range all {
		total, dead = total+c.bytes, dead+c.deadBytes
	}
	switch {
	case dead*ignoredShare > total:
		return Choice{tables: own.deadTables}
	case uncountedBytes*ignoredShare > total:
		return Choice{}
	case total == 0:
		return Choice{tables: ^uint64(0), ranks: ^uint8(0), isBlind: true}
	}
	offers := offersOf(all, total)
	h.blame(offers, total)
	bySize := func(a, b *offer) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.Limit, b.Limit), cmp.Compare(a.Table, b.Table), cmp.Compare(a.Class, b.Class))
	}
	offers = firstOffers(offers, total/chosenShare, func(a, b *offer) int {
		return cmp.Or(cmp.Compare(b.blame, a.blame), cmp.Compare(a.rank, b.rank), bySize(a, b))
	})
	offers = firstOffers(offers, total/chosenShare*3/4, bySize) // the small ones would lose much, and free little

	choice, ownBytes, allBytes := Choice{census: own, offers: offers}, int64(0), int64(0)
	for _, o := range offers {
		allBytes += o.byRank[o.rank].bytesUpTo(o.most)
		if g := own.groups[o.Group]; g != nil {
			ownBytes += g.byRank[o.rank].bytesUpTo(o.most)
			choice.tables |= 1 << o.Table
			choice.ranks |= 1 << o.rank
		}
	}
	// A shard that is used more often than the others would otherwise lose all its keys of those groups.
	if ownBytes*int64(len(all)) < allBytes*2/3 {
		return Choice{}
	}
	return choice
}

// firstOffers sorts offers, and returns as few as take more than so many bytes.
func firstOffers(offers []*offer, bytes int64, order func(a, b *offer) int) []*offer {
	slices.SortFunc(offers, order)
	n := 0
	for ; n < len(offers) && bytes >= 0; n++ {
		bytes -= offers[n].bytes
	}
	return offers[:n]
}

func offersOf(all []*Census, total int64) (offers []*offer) {
	byGroup := map[Group]*offer{}
	for _, c := range all {
		for g, part := range c.groups {
			o := entryOf(byGroup, g)
			o.Group, o.life, o.hasHalf = g, max(o.life, part.life), o.hasHalf || part.hasHalf
			for rank, keys := range part.byRank {
				o.byRank[rank] = append(o.byRank[rank], keys...)
			}
		}
	}
	for _, o := range byGroup {
		o.bytes = o.bytesOf(Little) + o.bytesOf(Some) + o.bytesOf(Half)
		switch {
		case o.bytesOf(Little) > min(total/littleShare, o.bytes/4):
			o.rank = Little
		case o.bytesOf(Some) > o.bytes/4:
			o.rank = Some
		default:
			o.rank = Half
		}
		// Less than a flood's quarter of the memory is offered, so that those who have spent more stay.
		keys, half := o.byRank[o.rank], o.bytesOf(o.rank)/2
		keys.sort()
		least := keys.spentAt(min(half, total/16))
		o.most = min(keys.spentAt(min(half, total/5)), max(least, 2*least-1))
		offers = append(offers, o)
	}
	return offers
}

func (o *offer) bytesOf(rank Level) int64 { return o.byRank[rank].bytesUpTo(math.MaxInt64) }

// owingBytes returns what the keys take that have spent up to twice as much as one.
func (o *offer) owingBytes(debtor *Key) int64 {
	bytes := o.byRank[debtor.Level.Rank()].bytesUpTo(max(debtor.Spent, 2*debtor.Spent))
	for rank := range debtor.Level.Rank() {
		bytes += o.bytesOf(rank)
	}
	return bytes
}

// blame puts the groups with a debt first, and then those that have grown most.
func (h *History) blame(offers []*offer, total int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	// A key that changes its class is no growth, and a flood gains nothing by using many classes or tables.
	sum, largest := map[uint32]float64{}, map[uint32]float64{}
	for g, a := range h.accounts {
		sum[g.Limit], largest[g.Limit] = sum[g.Limit]+a.growth, max(largest[g.Limit], a.growth)
	}
	fastest, protected := offers[0], int64(0)
	for _, o := range offers {
		if a := entryOf(h.accounts, o.Group); a.growth > 0 {
			o.blame = max(0, min(sum[o.Limit], growthSpan)) * a.growth / largest[o.Limit]
		}
		if o.blame > fastest.blame {
			fastest = o
		}
		protected += o.bytesOf(Half)
	}
	for _, o := range offers {
		a, share := h.accounts[o.Group], float64(o.bytes)/float64(total)
		a.wasFound = a.wasFound || !h.hasEvicted && h.grown < growthSpan && share > foundShare
		switch {
		case a.debt > 0 && o.rank <= a.debtor.Level.Rank() && o.owingBytes(&a.debtor) > min(o.bytes/2, total/littleShare):
			o.blame += debtFactor * min(a.debt, float64(o.owingBytes(&a.debtor))/float64(total))
		case o.rank == Half && o.hasHalf && float64(protected) < protectedShare*float64(total) && !a.addsSpentKeys():
			o.blame = 0 // those who are adding keys now have spent less
		case a.debt > 0 && !a.addsSpentKeys():
			o.blame /= 8 // it would lose keys that have spent more than its flood, so a slower flood goes first
		case a.wasFound && o.rank == Little && o.life <= fastest.life:
			o.blame += share
		}
	}
	h.hasEvicted = true
}

// IsEmpty reports whether the shard is to evict nothing.
func (c *Choice) IsEmpty() bool { return c.tables == 0 }

// HasTable reports whether any key of a table is chosen.
func (c *Choice) HasTable(table int) bool { return c.tables>>table&1 != 0 }

// HasLevel reports whether any key of a level is chosen.
func (c *Choice) HasLevel(level Level) bool { return c.ranks>>level.Rank()&1 != 0 }

// Has reports whether a key with that text is chosen, and whether its group has been adding keys.
func (c *Choice) Has(k *Key, text []byte) (isChosen, isBlamed bool) {
	limit, isKnown := k.Limit, k.Limit != 0
	for _, o := range c.offers {
		if k.Spent > o.most || k.Class != o.Class || k.Table != o.Table || k.Level.Rank() != o.rank {
			continue
		}
		if !isKnown { // reading the name takes longest
			k.name.read(text, nameWords)
			limit, isKnown = c.census.groupOf(k).Limit, true
		}
		if limit == o.Limit {
			return true, o.blame > tellingGrowth/2
		}
	}
	return c.isBlind, false
}
