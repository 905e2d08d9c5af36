package migrate

import (
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/shard"
)

// changedAtOnce is how many keys are stored or deleted between two passes of a loop: less than 0.1 ms of work.
const changedAtOnce = 256

// changedBytesAtOnce is how many bytes of values end such a step early.
const changedBytesAtOnce = 128 << 10

// ChangeKeys calls change for keys, some between two passes of their shard's loop.
func (g *Migrator) ChangeKeys(keys []shard.KeyValue, change func(e *engine.Engine, each *shard.KeyValue) error) (err error) {
	byShard := make([][]shard.KeyValue, g.Shards.Count())
	for _, each := range keys {
		i := g.Shards.OfHash(each.Key.Hash)
		if byShard[i] == nil {
			byShard[i] = make([]shard.KeyValue, 0, len(keys))
		}
		byShard[i] = append(byShard[i], each)
	}
	for i, keys := range byShard {
		for len(keys) > 0 {
			if closed := g.OnShard(i, func(of *shard.Shard, now int64) {
				of.Engine().Advance(now)
				for n, bytes := 0, 0; len(keys) > 0 && n < changedAtOnce && bytes < changedBytesAtOnce && err == nil; n++ {
					err = change(of.Engine(), &keys[0])
					bytes, keys = bytes+len(keys[0].Value.Bytes), keys[1:] // change may have set the value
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
