package engine

import (
	"github.com/cellserver/cellserver/expiry"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/keyspace"
)

// Databases is how many namespaces SELECT can choose from: Redis's default, and fixed here.
const Databases = 16

// Key names an entry: the database, the key's bytes and their hash under the engine's Hasher.
//
// The hash travels with the key since the caller needs it first, to find the shard.
type Key struct {
	DB    int
	Hash  uint64
	Bytes []byte

	place *keyspace.Place // where Announce has found it; nil: nowhere
}

// Engine is the state of one shard. It is not safe for concurrent use. New makes one.
type Engine struct {
	hasher    keyspace.Hasher
	databases [Databases]*keyspace.Table
	sweeps    [Databases]sweep
	eviction  eviction
	now       int64 // Unix ns, the latest time given
	stats     Stats
	swaps     uint64  // of databases, ever
	effects   Effects // is told of every change: the one sink, or all of them; nil: there is none
	sinks     fanOut
	hasAdded  bool     // see HasAdded
	watches   *watches // a sink while keys are watched; nil: none is
	reclaimed func(db int, key []byte)
	refused   func(db int, key []byte)
	preload   keyspace.Preload
	sampler   sampler
	decisions []gcra.Decision // of the last call of several limits
	recorder  Effects         // the sink that Record attached
}

// Stats counts what happened since the engine was made.
type Stats struct {
	Allowed uint64 // limits that calls took tokens from
	Limited uint64 // limits that refused a call which wanted tokens
	Changes uint64 // effects, except flushes of empty databases
	Hits    uint64 // lookups that found a live key
	Misses  uint64 // lookups that did not
	Expired uint64 // entries reclaimed by Sweep
	Evicted uint64 // live keys removed by Evict
}

// Add adds the counters of another engine.
func (s *Stats) Add(other Stats) {
	s.Allowed += other.Allowed
	s.Limited += other.Limited
	s.Changes += other.Changes
	s.Hits += other.Hits
	s.Misses += other.Misses
	s.Expired += other.Expired
	s.Evicted += other.Evicted
}

// Since returns what was counted after the counters were at an earlier state.
func (s Stats) Since(earlier Stats) Stats {
	return Stats{
		Allowed: s.Allowed - earlier.Allowed,
		Limited: s.Limited - earlier.Limited,
		Changes: s.Changes - earlier.Changes,
		Hits:    s.Hits - earlier.Hits,
		Misses:  s.Misses - earlier.Misses,
		Expired: s.Expired - earlier.Expired,
		Evicted: s.Evicted - earlier.Evicted,
	}
}

// New returns an empty engine. The engines of one server must have the same hasher, since the hash chooses the shard.
func New(hasher keyspace.Hasher) *Engine {
	e := &Engine{hasher: hasher, sampler: sampler{left: maxGap / 2}}
	for db := range e.databases {
		e.databases[db] = keyspace.New(hasher.Sum)
	}
	return e
}

// Advance tells the engine the time, in Unix nanoseconds. It ignores a time earlier than a previous one.
func (e *Engine) Advance(now int64) { e.now = max(e.now, now) }

// Now returns the engine's time, in Unix nanoseconds.
func (e *Engine) Now() int64 { return e.now }

// Stats returns the counters.
func (e *Engine) Stats() Stats { return e.stats }

// Announce says that a call on the key will follow; Preload loads from memory what the announced calls will need. A caller
// that announces all keys of a batch before it decides any of them waits for memory a few times for all of them instead of
// several times for each. More than keyspace.PreloadKeys at a time are correct, but slower.
func (e *Engine) Announce(key *Key) {
	if e.preload.Full() {
		e.Preload()
	}
	key.place = e.preload.Add(e.databases[key.DB], key.Hash, key.Bytes)
}

// Preload ends a run of Announce.
func (e *Engine) Preload() { e.preload.Run(e.now) }

// Throttle applies one CL.THROTTLE call and puts the outcome into decision. An error changes nothing; its text is the reply.
func (e *Engine) Throttle(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	table := e.databases[key.DB]
	entry := table.EntryAt(key.place, key.Hash, key.Bytes)
	stored := e.now
	if entry.Exists() {
		stored = *entry.Value()
	}
	e.countLookup(stored)
	if err := gcra.Decide(stored, e.now, limit, quantity, decision); err != nil {
		return err
	}
	markUse(entry, decision)
	switch {
	case quantity <= 0: // it looks, or gives back
	case decision.Limited:
		e.countRefused(key)
	default:
		e.countAllowed(key, quantity)
	}
	switch decision.Write {
	case gcra.Keep:
	case gcra.Remove:
		table.Delete(key.Hash, key.Bytes)
		e.deleted(key)
	case gcra.Store:
		if entry.Exists() {
			*entry.Value() = decision.TAT
		} else {
			table.InsertAt(key.place, key.Hash, key.Bytes, decision.TAT, e.now)
		}
		e.stored(key, stored, decision.TAT)
	}
	return nil
}

// Probe puts into decision what Throttle would, and changes nothing.
func (e *Engine) Probe(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	entry, stored := e.lookUp(key)
	if err := gcra.Decide(stored, e.now, limit, quantity, decision); err != nil {
		return err
	}
	markUse(entry, decision)
	return nil
}

// Take applies one CL.TAKE call, as Throttle does CL.THROTTLE.
func (e *Engine) Take(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	entry, stored := e.lookUp(key)
	if err := gcra.Take(stored, e.now, limit, quantity, decision); err != nil {
		return err
	}
	markUse(entry, decision)
	e.carryOut(key, entry, min(quantity, max(1, decision.Taken)), decision)
	return nil
}

// Debit applies one CL.DEBIT call, as Throttle does CL.THROTTLE.
func (e *Engine) Debit(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	entry, stored := e.lookUp(key)
	if err := gcra.Debit(stored, e.now, limit, quantity, decision); err != nil {
		return err
	}
	markUse(entry, decision)
	e.carryOut(key, entry, quantity, decision)
	return nil
}

// carryOut counts a decision whose maker has stored nothing yet, and does to the key what it says. The entry is what find returns
// for the key.
func (e *Engine) carryOut(key *Key, entry keyspace.Entry, quantity int64, decision *gcra.Decision) {
	switch decision.Write {
	case gcra.Keep:
		if quantity > 0 && decision.Limited {
			e.countRefused(key)
		}
	case gcra.Remove:
		e.Delete(*key)
	case gcra.Store:
		if quantity > 0 {
			e.countAllowed(key, quantity)
		}
		e.store(key, entry, decision.TAT)
	}
}

// find returns the key's entry, alive or dead, if it has one. The entry is good until any key is inserted or this one is
// deleted.
func (e *Engine) find(key *Key) keyspace.Entry {
	return e.databases[key.DB].EntryAt(key.place, key.Hash, key.Bytes)
}

// lookUp returns the key's entry and the TAT to decide on, and counts a hit or a miss.
func (e *Engine) lookUp(key *Key) (entry keyspace.Entry, storedNanos int64) {
	entry, storedNanos = e.find(key), e.now
	if entry.Exists() {
		storedNanos = *entry.Value()
	}
	e.countLookup(storedNanos)
	return entry, storedNanos
}

// Get returns the TAT of a live key.
func (e *Engine) Get(key Key) (tatNanos int64, live bool) {
	tatNanos, live = e.peek(&key)
	e.countLookup(tatNanos)
	return tatNanos, live
}

// Touch is Get for a read that counts as a use of the key when keys are evicted.
func (e *Engine) Touch(key Key) (tatNanos int64, live bool) {
	entry, stored := e.lookUp(&key)
	if stored <= e.now {
		return e.now, false
	}
	entry.Mark(keyspace.Reused)
	return stored, true
}

// Live says whether a key is alive. It counts neither as a hit nor as a miss.
func (e *Engine) Live(key Key) bool {
	_, live := e.peek(&key)
	return live
}

// peek is Get without counting a hit or a miss. A key that is not live has the TAT of a full bucket, the engine's time.
func (e *Engine) peek(key *Key) (tatNanos int64, live bool) {
	entry := e.find(key)
	if !entry.Exists() || *entry.Value() <= e.now {
		return e.now, false
	}
	return *entry.Value(), true
}

func (e *Engine) countLookup(storedNanos int64) {
	if storedNanos > e.now {
		e.stats.Hits++
	} else {
		e.stats.Misses++
	}
}

// Store gives the key this TAT. A TAT in the past means no key, so it deletes. It counts as a use of the key, so a
// replica learns which keys are busy.
func (e *Engine) Store(key Key, tatNanos int64) {
	entry := e.find(&key)
	if entry.Exists() {
		entry.Mark(keyspace.Reused)
	}
	e.store(&key, entry, tatNanos)
}

// store is Store for a caller who has looked for the key's entry.
func (e *Engine) store(key *Key, entry keyspace.Entry, tatNanos int64) {
	before := e.now
	switch {
	case tatNanos <= e.now:
		e.Delete(*key)
		return
	case entry.Exists():
		before, *entry.Value() = *entry.Value(), tatNanos
	default:
		e.databases[key.DB].InsertAt(key.place, key.Hash, key.Bytes, tatNanos, e.now)
	}
	e.stored(key, before, tatNanos)
}

// Delete removes the key and says whether it was there, alive.
func (e *Engine) Delete(key Key) bool {
	_, live := e.peek(&key)
	if live {
		e.databases[key.DB].Delete(key.Hash, key.Bytes)
		e.deleted(&key)
	}
	return live
}

// Flush empties one database. It takes the same time for any number of keys: Sweep gives the memory back later. It is reported
// as an effect even if the shard has no keys in the database, because other shards may have some.
func (e *Engine) Flush(db int) {
	if e.effects != nil {
		e.effects.Flush(db)
	}
	if e.databases[db].Len() == 0 {
		return
	}
	e.databases[db].Clear()
	e.sweeps[db] = sweep{}
	e.stats.Changes++
}

// Swap exchanges the contents of two databases.
func (e *Engine) Swap(a, b int) {
	if a == b {
		return
	}
	if e.effects != nil {
		e.effects.Swap(a, b)
	}
	e.databases[a], e.databases[b] = e.databases[b], e.databases[a]
	e.sweeps[a], e.sweeps[b] = e.sweeps[b], e.sweeps[a]
	e.TellReclaimed(e.reclaimed)
	e.stats.Changes++
	e.swaps++
}

// Adopt replaces everything that the engine holds by what another engine with the same hasher holds, which gets the old keys in
// return. The sinks are told that each database is emptied, but nothing of the new keys: a copy of the keyspace has to begin anew.
func (e *Engine) Adopt(other *Engine) {
	for db := range e.databases {
		e.Flush(db)
	}
	e.databases, other.databases = other.databases, e.databases
	e.TellReclaimed(e.reclaimed)
	other.TellReclaimed(other.reclaimed)
	e.sweeps, e.eviction = [Databases]sweep{}, eviction{}
	e.Advance(other.now)
	e.stats.Changes++
	e.swaps++
	if e.watches != nil {
		for db := range e.databases {
			e.watches.Flush(db) // the keys that were not there before
		}
	}
}

// Swaps returns how often databases were exchanged. A walk over several databases has missed keys if that has changed meanwhile.
func (e *Engine) Swaps() uint64 { return e.swaps }

// Len returns how many entries a database holds, dead ones that were not swept yet included.
func (e *Engine) Len(db int) int { return e.databases[db].Len() }

// sweep is the progress of the sweep of one database.
type sweep struct {
	pacer  expiry.Pacer
	cursor uint64
}

// Sweep reclaims dead entries: a bounded number, which is small unless the caller is idle. It also returns unused memory to the
// system, bit by bit. It reports whether there is more to do at once; only an idle caller should do so.
func (e *Engine) Sweep(idle bool) (more bool) {
	for db, table := range e.databases {
		if !more { // one table per call is enough
			more = table.GiveBack()
		}
		if table.Len() == 0 {
			continue
		}
		s := &e.sweeps[db]
		budget, behind := s.pacer.Budget(e.now, table.Len(), idle)
		if budget == 0 {
			continue
		}
		next, looked, removed := table.Sweep(s.cursor, e.now, budget)
		s.cursor = next
		s.pacer.Swept(looked, removed, next == 0)
		e.stats.Expired += uint64(removed)
		more = more || behind
	}
	return more
}
