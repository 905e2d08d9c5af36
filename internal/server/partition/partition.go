package partition

import (
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/shard"
)

// A Partition is a shard with the server's state for it.
type Partition struct {
	*shard.Shard
	Events notify.ShardEvents
	// CeilingBytes is what the entries used when eviction last kept pace, or 0 if memory is not tight.
	CeilingBytes int64

	Figures stats.Shard
}

// Of returns a partition for each shard of a set, in the same order.
func Of(set *shard.Set) []*Partition {
	all := make([]*Partition, set.Count())
	for i := range all {
		all[i] = &Partition{Shard: set.At(i)}
	}
	return all
}

// Publish updates all figures. Whoever has used the shard calls it before letting go.
func (p *Partition) Publish(now int64) { p.Figures.Update(p.Engine(), now) }

// Weigh updates only the figures on the memory of entries, which is quicker.
func (p *Partition) Weigh() { p.Figures.Weigh(p.Engine()) }

// Reclaim removes some expired keys, and returns false if it finds few.
func (p *Partition) Reclaim() (worked bool) {
	if worked = p.Engine().Reclaim(); worked {
		p.Weigh()
	}
	return worked
}

// Pack frees some space that removed keys have left, and returns false if there is none to look for.
func (p *Partition) Pack() (worked bool) {
	if worked = p.Engine().Pack(); worked {
		p.Weigh()
	}
	return worked
}

// HasEntries reports whether any database has entries, including dead ones.
func (p *Partition) HasEntries() bool {
	for db := range engine.Databases {
		if p.Engine().Len(db) > 0 {
			return true
		}
	}
	return false
}
