package migrate

import (
	"slices"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/shard"
)

// changedAtOnce is how many keys are stored or deleted between two passes of a loop: less than 0.1 ms of work.
const changedAtOnce = 256

// ChangeKeys calls change for keys, some between two passes of their shard's loop.
func (g *Migrator) ChangeKeys(keys []shard.Entry, change func(e *engine.Engine, each *shard.Entry) error) (err error) {
	byShard := make([][]shard.Entry, g.Shards.Count())
	for _, each := range keys {
		i := g.Shards.OfHash(each.Key.Hash)
		if byShard[i] == nil {
			byShard[i] = make([]shard.Entry, 0, len(keys))
		}
		byShard[i] = append(byShard[i], each)
	}
	for i, keys := range byShard {
		for some := range slices.Chunk(keys, changedAtOnce) {
			if closed := g.OnShard(i, func(of *shard.Shard, now int64) {
				of.Engine().Advance(now)
				for j := range some {
					if err = change(of.Engine(), &some[j]); err != nil {
						break
					}
				}
				of.HandOver(now)
			}); closed != nil {
				return closed
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
