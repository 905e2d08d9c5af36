package maxmemory

import (
	"fmt"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/partition"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
)

// Periods of limits, in seconds.
const short, long = 900, 86400

// A rig is a governor with shards, for which the test plays the server. It has all shards at all times.
type rig struct {
	Governor
	t      *testing.T
	config *config.Config
	shards *shard.Set
	logged func() string

	now         int64
	scripts     scriptCache
	clientBytes int64
	isReplica   bool
	keepsDead   bool
	cycles      int // of eviction

	longLimits, longLimitBytes int
}

type scriptCache struct{ share, needed, spare int }

func (c *scriptCache) SetShare(bytes int)         { c.share = bytes }
func (c *scriptCache) Weigh() (needed, spare int) { return c.needed, c.spare }
func (c *scriptCache) GiveWay()                   { c.spare = 0 }

// newRig returns one without maxmemory.
func newRig(t *testing.T, policy string, shards int) *rig {
	r := &rig{t: t, config: unittest.Config(t, "maxmemory-policy "+policy), shards: shard.New(shards)}
	r.now = time.Date(2026, time.June, 10, 12, 0, 0, 0, time.UTC).UnixNano()
	r.shards.KeepLongLimits(KeepsLongLimits(r.config))
	r.Options = Options{
		Config: func() *config.Config { return r.config }, Clock: unittest.Clock(), Partitions: partition.Of(r.shards), Scripts: &r.scripts,
		ClientBytes: func() int64 { return r.clientBytes },
		LongLimits:  func() (int, int) { return r.longLimits, r.longLimitBytes },
		IsReplica:   func() bool { return r.isReplica },
		KeepsDead:   func() bool { return r.keepsDead },
		Evicted:     func(time.Duration) { r.cycles++ },
		Changes:     r.shards.Changes,
		OnEachShard: func(do func(p *partition.Partition)) {
			for _, p := range r.Partitions {
				do(p)
			}
		},
	}
	r.Log, r.logged = unittest.Log(t)
	return r
}

// call makes a call on a limit of one token in a period, as a loop does, and reports whether it is allowed.
func (r *rig) call(name string, period int64) bool {
	key := r.shards.Key(0, []byte(name))
	p := r.Partitions[r.shards.OfKey(key.Bytes)]
	if r.IsTight() {
		r.MakeRoom(p, r.now)
	}
	var decision gcra.Decision
	p.Engine().Advance(r.now)
	if err := p.Engine().Throttle(&key, &gcra.Limit{Count: 1, Period: period}, 1, &decision); err != nil {
		r.t.Fatal(err)
	}
	p.Weigh()
	return !decision.Limited
}

// add calls for each number from first up to end. The format makes its key.
func (r *rig) add(format string, first, end int, period int64) {
	for n := first; n < end; n++ {
		r.call(fmt.Sprintf(format, n), period)
	}
}

// live counts the keys that add has made, and that are still there.
func (r *rig) live(format string, first, end int) (keys int) {
	for n := first; n < end; n++ {
		if key := r.shards.Key(0, fmt.Appendf(nil, format, n)); r.shards.EngineOf(key).Live(key) {
			keys++
		}
	}
	return keys
}

// idle gives all shards turns, as their loops do without calls, until they have no more work.
func (r *rig) idle() {
	r.t.Helper()
	for turns, quiet := 0, 0; quiet < 3; turns++ { // one shard may have to wait for another's census
		if quiet++; turns > 10_000 {
			r.t.Fatal("making room does not end")
		}
		for _, p := range r.Partitions {
			if before := r.UsedBytes(); r.MakeRoom(p, r.now) || r.UsedBytes() != before {
				quiet = 0
			}
		}
	}
}

// lowerTo sets maxmemory, as CONFIG SET does with a value below the memory in use.
func (r *rig) lowerTo(bytes int64) {
	r.config.MaxMemoryBytes = bytes
	r.EndWarmUp()
}

func (r *rig) stats() (sum engine.Stats) {
	for _, p := range r.Partitions {
		sum.Add(p.Engine().Stats())
	}
	return sum
}
