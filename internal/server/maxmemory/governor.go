package maxmemory

import (
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/meter"
	"github.com/cellserver/cellserver/internal/server/partition"
)

// scriptShare bounds the texts of cached scripts, and also their code: each takes one byte in so many of maxmemory at most.
const scriptShare = 32

// Options are what a Governor needs of its server.
type Options struct {
	Config     func() *config.Config
	Clock      *clock.Clock
	Log        *logging.Logger
	Partitions []*partition.Partition
	Scripts    ScriptCache

	ClientBytes func() int64 // of all connections
	IsReplica   func() bool
	KeepsDead   func() bool // expired keys must stay for now
	// LongLimits returns how many the policies have, and the bytes of one caller's counters of them all, without its prefix.
	LongLimits func() (limits, bytes int)
	// Evicted is told how long a call of MakeRoom took that has evicted keys.
	Evicted func(spent time.Duration)
	// Changes returns a number that grows when keys change.
	Changes func() uint64
	// OnEachShard has a function called for each shard soon, by a goroutine that has that shard. It must not wait.
	OnEachShard func(do func(p *partition.Partition))
}

// A ScriptCache holds scripts that are needed, and spare ones, which give way to keys.
type ScriptCache interface {
	SetShare(bytes int)
	Weigh() (neededBytes, spareBytes int)
	GiveWay()
}

// A Governor applies maxmemory to the shards of one server. It is ready once its Options are set. A method that takes a
// partition is for whoever has that shard. Any goroutine may call the others, unless they say otherwise.
type Governor struct {
	Options

	otherBytes atomic.Int64
	spareBytes atomic.Int64    // of cached scripts, which give way to keys
	exceeded   meter.Stopwatch // runs while more than maxmemory is in use
	warmUp     warmUp

	longLimits, longLimitBytes atomic.Int64 // what LongLimits said at the last WeighOthers

	unweighedBytes int // that scripts may have added since the last look at the memory in use; all shards guard it

	keys, budgets, tickets evictionWarning
	kept                   keptWatch
}

// UsedBytes returns how many bytes count towards maxmemory.
func (g *Governor) UsedBytes() int64 {
	return g.ClientBytes() + g.OtherBytes() + g.spareBytes.Load() + g.EntryBytes()
}

// EntryBytes returns how many bytes the entries of all shards use.
func (g *Governor) EntryBytes() (bytes int64) {
	for _, p := range g.Partitions {
		bytes += p.Figures.TableBytes()
	}
	return bytes
}

// OtherBytes returns how many bytes count besides those of entries, clients and spare scripts, as of the last WeighOthers.
func (g *Governor) OtherBytes() int64 { return g.otherBytes.Load() }

// HeapBytes adds up the engines' HeapBytes.
func (g *Governor) HeapBytes() (indexes, directories int64) {
	for _, p := range g.Partitions {
		ownIndexes, ownDirectories := p.Figures.HeapBytes()
		indexes, directories = indexes+ownIndexes, directories+ownDirectories
	}
	return indexes, directories
}

// WeighOthers updates how much memory counts besides that of entries and clients. What waits to be logged does not, as in Redis: each
// key that goes to make room for it would have to be logged too.
func (g *Governor) WeighOthers(startupBytes uint64) {
	_, directories := g.HeapBytes()
	g.Scripts.SetShare(int(g.Config().MaxMemoryBytes / scriptShare))
	scripts, spare := g.Scripts.Weigh()
	g.otherBytes.Store(int64(startupBytes) + int64(scripts) + directories)
	g.spareBytes.Store(int64(spare))
	limits, bytes := g.LongLimits()
	g.longLimits.Store(int64(limits))
	g.longLimitBytes.Store(int64(bytes))
}

// Report returns the figures of INFO that are about maxmemory.
func (g *Governor) Report() info.Memory {
	m := info.Memory{
		UsedBytes: g.UsedBytes(), EntryBytes: g.EntryBytes(), ClientBytes: g.ClientBytes(),
		Kept: g.Kept(), LastEvicted: g.keys.evicted(), LastEvictedBudget: g.budgets.evicted(),
	}
	m.Exceeded, m.Exceeding = g.exceeded.Read(g.Clock.Now())
	return m
}

// ResetStatistics is for CONFIG RESETSTAT.
func (g *Governor) ResetStatistics(now int64) { g.exceeded.Reset(now) }

// IsOverLimit reports whether the server uses more than maxmemory. A replica leaves that to its master, unless it is told otherwise.
func (g *Governor) IsOverLimit() bool { return g.lacksRoom(g.Config(), 0) }

func (g *Governor) lacksRoom(c *config.Config, bytes int64) bool {
	return g.isBounded(c) && g.UsedBytes()+bytes > c.MaxMemoryBytes
}

// isBounded reports whether maxmemory applies.
func (g *Governor) isBounded(c *config.Config) bool {
	return c.MaxMemoryBytes > 0 && !(c.ReplicaIgnoreMaxMemory && g.IsReplica())
}
