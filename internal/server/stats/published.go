package stats

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/keyindex"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// This file has the part of a loop that any goroutine may read without stopping it: its counters, and figures on its shard and
// connections. Package observe explains what is counted and why it is shared in this way.

// Published is the part of a loop that others may read.
type Published struct {
	// ShardWaits counts how often a batch has found all shards locked that it still needed.
	ShardWaits atomic.Uint64

	mu      sync.Mutex // held no longer than it takes to copy a record
	record  observe.Record
	shard   shardFigures
	clients observe.Clients

	tableBytes  atomic.Int64 // used by the shard's tables; maxmemory needs it without waiting for mu
	permitBytes atomic.Int64 // of those, by keys that no policy evicts
	sparedBytes atomic.Int64 // by those, and by keys without an expiry

	openBytes, settledBytes atomic.Int64 // of tickets
	large                   atomic.Pointer[keyindex.Large]
	census                  atomic.Pointer[eviction.Census]
}

// Init prepares for a command table of that length.
func (p *Published) Init(commands int) { p.record = observe.NewRecord(commands) }

// Settle moves a loop's tally into its record.
func (p *Published) Settle(tally *observe.Tally, now int64) {
	p.mu.Lock()
	p.record.Settle(tally, now)
	p.mu.Unlock()
}

// RestartTimers must be called when the clock has been set back.
func (p *Published) RestartTimers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Rates, p.shard.sampledNs = observe.Rates{}, 0
}

// UpdateShard reads the figures of the shard, which the caller has.
func (p *Published) UpdateShard(e *engine.Engine, now int64) {
	p.Weigh(e)
	p.mu.Lock()
	p.shard.update(e, now)
	p.mu.Unlock()
}

// Weigh updates how much memory the shard's entries use. The caller must hold the shard.
func (p *Published) Weigh(e *engine.Engine) {
	if used := int64(e.UsedBytes()); used != p.tableBytes.Load() { // all loops read it
		p.tableBytes.Store(used)
	}
	if open, settled := e.TicketBytes(); int64(open) != p.openBytes.Load() || int64(settled) != p.settledBytes.Load() {
		p.openBytes.Store(int64(open))
		p.settledBytes.Store(int64(settled))
	}
	if large := e.LargeCallers(); large != p.large.Load() {
		p.large.Store(large)
	}
	if census := e.Census(); census != p.census.Load() {
		p.census.Store(census)
	}
	if permits, spared := e.SparedBytes(); int64(permits) != p.permitBytes.Load() || int64(spared) != p.sparedBytes.Load() {
		p.permitBytes.Store(int64(permits))
		p.sparedBytes.Store(int64(spared))
	}
}

// TicketBytes is the engine's method, without taking the lock.
func (p *Published) TicketBytes() (open, settled int64) {
	return p.openBytes.Load(), p.settledBytes.Load()
}

// LargeCallers is the engine's method, without taking the lock.
func (p *Published) LargeCallers() *keyindex.Large { return p.large.Load() }

// Census is the engine's method, without taking the lock.
func (p *Published) Census() *eviction.Census { return p.census.Load() }

// TableBytes returns that figure, without taking the lock.
func (p *Published) TableBytes() int64 { return p.tableBytes.Load() }

// SparedBytes returns how much of TableBytes belongs to keys that eviction must spare.
func (p *Published) SparedBytes(expiringOnly bool) int64 {
	if expiringOnly {
		return p.sparedBytes.Load()
	}
	return p.permitBytes.Load()
}

// HasKeys reports whether any database has an entry.
func (p *Published) HasKeys() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shard.keys != [engine.Databases]int{}
}

// HasKeysIn reports whether a database has an entry.
func (p *Published) HasKeysIn(db int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shard.keys[db] > 0
}

// HasAssignments reports whether the shard had any at the last tick. It has no count of them, so after
// the last one has gone, the answer stays true for as long as the shard has permits or open tickets.
func (p *Published) HasAssignments() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shard.sawAssignments && p.permitBytes.Load() > 0 && p.shard.strings != [engine.Databases]int{}
}

// HeapBytes is the engine's method, as of the last tick.
func (p *Published) HeapBytes() (indexes, directories int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(p.shard.indexBytes), int64(p.shard.directoryBytes)
}

// SetClients publishes the result of a survey of the loop's connections.
func (p *Published) SetClients(sum observe.Clients) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clients = sum
}

// Use gives exclusive access to the loop's record: to read it, or to count something too rare for the tally.
func (p *Published) Use(do func(r *observe.Record)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do(&p.record)
}

// reset zeroes the counters for CONFIG RESETSTAT. The engine's own counters continue; their current values are subtracted from
// then on.
func (p *Published) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Reset()
	p.ShardWaits.Store(0)
	p.shard.before = p.shard.counted
	p.shard.before.Changes = 0 // it is never reset: INFO compares it with the last snapshot's
}

// shardFigures are the published figures of a shard.
type shardFigures struct {
	counted engine.Stats
	before  engine.Stats // the counters at the last CONFIG RESETSTAT
	keys    [engine.Databases]int
	strings [engine.Databases]int // the keys that are not TATs
	lasting [engine.Databases]int // those without an expiry
	tickets int                   // that are open

	sampledNs  int64                     // the store's clock, when the fields below were sampled
	ttlNanos   [engine.Databases]float64 // on average, of the keys with an expiry
	live, dead int                       // among the keys sampled for that
	bytes      int

	indexBytes, directoryBytes int

	sawAssignments bool // at any time
}

// ttlSamples is how many keys are sampled per database and shard for the average TTL, which makes it accurate to about a tenth.
const ttlSamples = 64

// update reads the figures from the shard's engine. It reads those that take long to compute only once a tick, and when a
// database gets its first keys with an expiry.
func (f *shardFigures) update(e *engine.Engine, now int64) {
	f.counted, f.tickets = e.Stats(), e.OpenTickets()
	isDue := now-f.sampledNs >= int64(clock.Tick)
	for db := range f.keys {
		n := e.Len(db)
		if n == 0 && f.keys[db] == 0 {
			continue
		}
		hadNoExpiry := f.keys[db] == f.lasting[db]
		f.keys[db] = n
		f.strings[db], f.lasting[db] = e.Strings(db)
		isDue = isDue || hadNoExpiry && n > f.lasting[db]
	}
	if isDue {
		f.sample(e, now)
	}
}

func (f *shardFigures) sample(e *engine.Engine, now int64) {
	f.sampledNs, f.live, f.dead, f.bytes = now, 0, 0, e.Bytes()
	f.indexBytes, f.directoryBytes = e.HeapBytes()
	f.sawAssignments = e.Suffixes().HasSeenAssignments()
	for db := range f.ttlNanos {
		live, dead, mean := e.SampleTTL(db, ttlSamples, rand.Uint64)
		f.live += live
		f.dead += dead
		f.ttlNanos[db] = mean
	}
}
