package stats

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/keyindex"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/server/clock"
)

// A Shard has the figures of one shard. Whoever has the shard updates them, and any goroutine may read them.
type Shard struct {
	// Every loop reads these for each batch, without mu.
	tableBytes  atomic.Int64 // used by the shard's tables
	permitBytes atomic.Int64 // of those, by keys that no policy evicts
	sparedBytes atomic.Int64 // by those, and by keys without an expiry

	openBytes, settledBytes atomic.Int64 // of tickets
	assigned, prefixBytes   atomic.Int64 // see AssignedCallers
	large                   atomic.Pointer[keyindex.Large]
	census                  atomic.Pointer[eviction.Census]

	_ [64]byte // what follows is written for each batch, which must not slow those readers down

	mu      sync.Mutex // held no longer than it takes to update or copy the figures
	figures shardFigures
}

// Update reads the figures of the shard, which the caller has.
func (s *Shard) Update(e *engine.Engine, now int64) {
	s.Weigh(e)
	s.mu.Lock()
	s.figures.update(e, now)
	s.mu.Unlock()
}

// Weigh updates how much memory the shard's entries use. The caller must hold the shard.
func (s *Shard) Weigh(e *engine.Engine) {
	if used := int64(e.UsedBytes()); used != s.tableBytes.Load() { // all loops read it
		s.tableBytes.Store(used)
	}
	if open, settled := e.TicketBytes(); int64(open) != s.openBytes.Load() || int64(settled) != s.settledBytes.Load() {
		s.openBytes.Store(int64(open))
		s.settledBytes.Store(int64(settled))
	}
	if all := e.AssignedCallers(); int64(all.Entries) != s.assigned.Load() || int64(all.KeyBytes) != s.prefixBytes.Load() {
		s.assigned.Store(int64(all.Entries))
		s.prefixBytes.Store(int64(all.KeyBytes))
	}
	if large := e.LargeCallers(); large != s.large.Load() {
		s.large.Store(large)
	}
	if census := e.Census(); census != s.census.Load() {
		s.census.Store(census)
	}
	if permits, spared := e.SparedBytes(); int64(permits) != s.permitBytes.Load() || int64(spared) != s.sparedBytes.Load() {
		s.permitBytes.Store(int64(permits))
		s.sparedBytes.Store(int64(spared))
	}
}

// TicketBytes is the engine's method, without taking the lock.
func (s *Shard) TicketBytes() (open, settled int64) {
	return s.openBytes.Load(), s.settledBytes.Load()
}

// AssignedCallers is the engine's method, without taking the lock.
func (s *Shard) AssignedCallers() (callers, prefixBytes int64) {
	return s.assigned.Load(), s.prefixBytes.Load()
}

// LargeCallers is the engine's method, without taking the lock.
func (s *Shard) LargeCallers() *keyindex.Large { return s.large.Load() }

// Census is the engine's method, without taking the lock.
func (s *Shard) Census() *eviction.Census { return s.census.Load() }

// TableBytes returns that figure, without taking the lock.
func (s *Shard) TableBytes() int64 { return s.tableBytes.Load() }

// SparedBytes returns how much of TableBytes belongs to keys that eviction must spare.
func (s *Shard) SparedBytes(expiringOnly bool) int64 {
	if expiringOnly {
		return s.sparedBytes.Load()
	}
	return s.permitBytes.Load()
}

// HasKeys reports whether any database has an entry.
func (s *Shard) HasKeys() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.figures.keys != [engine.Databases]int{}
}

// HasKeysIn reports whether a database has an entry.
func (s *Shard) HasKeysIn(db int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.figures.keys[db] > 0
}

// HasAssignments reports whether the shard had any at the last tick. It has no count of them, so after
// the last one has gone, the answer stays true for as long as the shard has permits or open tickets.
func (s *Shard) HasAssignments() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.figures.sawAssignments && s.permitBytes.Load() > 0 && s.figures.strings != [engine.Databases]int{}
}

// HeapBytes is the engine's method, as of the last tick.
func (s *Shard) HeapBytes() (indexes, directories int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(s.figures.indexBytes), int64(s.figures.directoryBytes)
}

// CountSweep counts a sweep for dead keys. One that is cut short has reached its limit with more to do.
func (s *Shard) CountSweep(spent time.Duration, isCutShort bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.figures.sweepNanos += int64(spent)
	if isCutShort {
		s.figures.sweepsCutShort++
	}
}

// RestartTimers must be called when the clock has been set back.
func (s *Shard) RestartTimers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.figures.sampledNs = 0
}

// reset zeroes the counters for CONFIG RESETSTAT. The engine's own counters continue; their current values are subtracted from
// then on.
func (s *Shard) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &s.figures
	f.before, f.sweepNanos, f.sweepsCutShort = f.counted, 0, 0
	f.before.Changes = 0 // it is never reset: INFO compares it with the last snapshot's
}

// shardFigures are those behind the lock of a Shard.
type shardFigures struct {
	counted engine.Stats
	before  engine.Stats // the counters at the last CONFIG RESETSTAT
	keys    [engine.Databases]int
	strings [engine.Databases]int // the keys that are not TATs
	lasting [engine.Databases]int // those without an expiry
	tickets int                   // that are open

	sweepNanos     int64
	sweepsCutShort uint64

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
