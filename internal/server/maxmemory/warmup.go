package maxmemory

import (
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/config"
)

// A warmUp delays the first eviction of a server that is full when it starts or is promoted. Meanwhile its engines see
// which callers keep calling. It lasts while the keys grow by as much as from the beginning of packing to maxmemory, so it does not
// delay a server that fills up as a master.
type warmUp struct {
	untilBytes atomic.Int64 // of all entries, or one of the states below
}

const warmUpAhead, warmUpOver = 0, -1

// ResetWarmUp lets the next time that the server is full begin with a warm-up, as after a promotion.
func (g *Governor) ResetWarmUp() { g.warmUp.untilBytes.Store(warmUpAhead) }

// EndWarmUp lets eviction begin at once, as it must when maxmemory has fallen below the memory in use.
func (g *Governor) EndWarmUp() { g.warmUp.untilBytes.Store(warmUpOver) }

// beginWarmUp does nothing if it has begun before.
func (g *Governor) beginWarmUp() {
	if until := &g.warmUp.untilBytes; until.Load() == warmUpAhead {
		bytes := g.EntryBytes()
		until.CompareAndSwap(warmUpAhead, bytes+bytes/packAhead)
	}
}

// finishWarmUp reports whether eviction may begin. Once it may, that costs one load, which no other loop's step disturbs.
func (g *Governor) finishWarmUp(c *config.Config) bool {
	until := g.warmUp.untilBytes.Load()
	if until == warmUpOver {
		return true
	}
	if g.EntryBytes() < until && g.excessBytes(c) <= SlackBytes/2 {
		return false
	}
	g.EndWarmUp()
	return true
}
