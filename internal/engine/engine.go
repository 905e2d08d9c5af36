package engine

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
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
	strings   [Databases]*keyspace.Strings // nil until the database has had one
	indexes   [Databases]*index            // nil until the database has needed one
	sweeps    [Databases]sweeps
	eviction  evictionCursor
	recent    eviction.Recent
	level     eviction.Level // of the key that is being stored
	keepsLong bool           // see KeepLongLimits
	isStopped bool           // see StopAt
	undo      *UndoLog       // nil: none is open
	undone    uint64         // changes that were undone, which Stats leaves out
	now       int64          // Unix ns, the latest time given
	stats     Stats
	swaps     uint64  // of databases, ever
	effects   Effects // is told of every change: the one sink, or all of them; nil: there is none
	sinks     fanOut
	skip      skipping
	hasAdded  bool     // see HasAdded
	watches   *watches // a sink while keys are watched; nil: none is
	reclaimed func(db int, key []byte)
	refused   func(db int, key []byte)
	preload   *keyspace.Preload
	sampler   sampler
	decisions []gcra.Decision // of the last call of several limits

	suffixes policykey.Suffixes
	review   review
	tickets  tickets
	census   census
	choice   choice

	lastEvicted struct{ budget, other []byte } // keys

	reclaimedAt int64 // Unix ns, when Reclaim last found little
	packedTable int   // where Pack continues: twice the database, and 1 more for its strings

	stringPreload keyspace.Preload
	besideStrings []Key             // announced, and may be strings
	preloads      bool              // stringPreload has keys
	text          []byte            // of the last value that was returned
	change        limitstate.Change // of the last decision on a string
}

// Stats counts what happened since the engine was made.
type Stats struct {
	Allowed uint64 // limits that calls took tokens from
	Limited uint64 // limits that refused a call which wanted tokens, and calls of CountRefusal
	Changes uint64 // effects, except flushes of empty databases
	Hits    uint64 // lookups that found a live key
	Misses  uint64 // lookups that did not
	Expired uint64 // entries reclaimed by Sweep
	Evicted uint64 // live keys removed by Evict
	Skipped uint64 // changes that were kept from the sink of SkipShortLived

	EvictedTickets uint64 // the tickets, open or settled, among Evicted
	EvictedBudgets uint64 // among Evicted, unless long limits are kept: bans, keys with over an hour left, and keys that have spent a tenth and over one token

	// A call counts once in these, however many limits it has, and a charge does not count.
	AllowedCalls, RefusedCalls uint64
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
	s.Skipped += other.Skipped
	s.EvictedTickets += other.EvictedTickets
	s.EvictedBudgets += other.EvictedBudgets
	s.AllowedCalls += other.AllowedCalls
	s.RefusedCalls += other.RefusedCalls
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
		Skipped: s.Skipped - earlier.Skipped,

		EvictedTickets: s.EvictedTickets - earlier.EvictedTickets,
		EvictedBudgets: s.EvictedBudgets - earlier.EvictedBudgets,
		AllowedCalls:   s.AllowedCalls - earlier.AllowedCalls,
		RefusedCalls:   s.RefusedCalls - earlier.RefusedCalls,
	}
}

// New returns an empty engine. The engines of one server must have the same hasher, since the hash chooses the shard.
func New(hasher keyspace.Hasher) *Engine {
	e := &Engine{hasher: hasher, sampler: sampler{left: maxGap / 2}, text: []byte{}, preload: new(keyspace.Preload)}
	for db := range e.databases {
		e.databases[db] = keyspace.New(hasher.Sum)
	}
	return e
}

// Advance tells the engine the time, in Unix nanoseconds. It ignores a time earlier than a previous one.
func (e *Engine) Advance(now int64) {
	if !e.isStopped {
		e.now = max(e.now, now)
	}
}

// StopAt is Advance, after which only StopAt and Tick move the time. It is for tests of applications.
func (e *Engine) StopAt(now int64) { e.now, e.isStopped = max(e.now, now), true }

// Tick moves the time by a nanosecond, so that what follows is later than all before.
func (e *Engine) Tick() { e.now++ }

// Rewind is Advance to an earlier time. The engine must have no key that was written by the later one.
func (e *Engine) Rewind(now int64) { e.now, e.sweeps = now, [Databases]sweeps{} }

// Now returns the engine's time, in Unix nanoseconds.
func (e *Engine) Now() int64 { return e.now }

// Stats returns the counters.
func (e *Engine) Stats() Stats { return e.stats }

// ChangeCount returns Stats().Changes, and the changes that were undone. So it never falls.
func (e *Engine) ChangeCount() uint64 { return e.stats.Changes + e.undone }

// Announce says that a call on the key will follow; Preload loads from memory what the announced calls will need. A caller
// that announces all keys of a batch before it decides any of them waits for memory a few times for all of them instead of
// several times for each. More than keyspace.PreloadKeys at a time are correct, but slower.
func (e *Engine) Announce(key *Key) {
	if e.preload.Full() {
		e.Preload()
	}
	// The place must be in the caller's Preload. A key that is reused keeps it, and may next belong to another shard.
	switch table := e.databases[key.DB]; {
	case !e.hasStrings(key.DB) || !e.strings[key.DB].MayHave(key.Bytes): // mayBeString is too large to inline
		key.place = e.preload.Add(table, key.Hash, key.Bytes)
	case table.Len() == 0:
		key.place = e.preload.AddStrings(e.strings[key.DB], key.Hash, key.Bytes)
	default:
		key.place = e.preload.Add(table, key.Hash, key.Bytes)
		e.besideStrings = append(e.besideStrings, *key)
	}
}

// SwapPreload has Announce use other memory, and returns what it has used so far. A caller that shares the
// engine with other cores brings its own, which is in its cache. No run of Announce may be under way.
func (e *Engine) SwapPreload(memory *keyspace.Preload) (former *keyspace.Preload) {
	former, e.preload = e.preload, memory
	return former
}

// Preload ends a run of Announce.
func (e *Engine) Preload() {
	e.preload.Run(e.now)
	if len(e.besideStrings) > 0 || e.preloads {
		e.preloadStrings()
	}
}

// find returns the key's entry, alive or dead, if it has one. The entry is good until any key is inserted or this one is
// deleted.
func (e *Engine) find(key *Key) keyspace.Entry {
	return e.databases[key.DB].EntryAt(key.place, key.Hash, key.Bytes)
}

// Get returns the TAT of a live key. To Get and Touch any other string is a missing key: see Value.
func (e *Engine) Get(key Key) (tatNanos int64, live bool) {
	tatNanos, live = e.peek(&key)
	e.countLookup(tatNanos)
	return tatNanos, live
}

// Touch is Get for a read that counts as a use of the key when keys are evicted.
func (e *Engine) Touch(key Key) (tatNanos int64, live bool) {
	if tatNanos, live = e.Get(key); live {
		e.recent.Note(key.Hash)
	}
	return tatNanos, live
}

// Live says whether a key is alive. It counts neither as a hit nor as a miss.
func (e *Engine) Live(key Key) bool {
	_, live := e.peek(&key)
	return live || e.lives(e.stringEntry(&key))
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

// Store gives the key this TAT. A TAT in the past means no key, so it deletes. It counts as a use of the key.
func (e *Engine) Store(key Key, tatNanos int64) {
	entry, formerMillis := keyspace.Entry{}, int64(NoExpiry)
	if found, former, live := e.findStored(&key); live {
		entry, formerMillis = found, former.ExpiryMillis
	}
	e.StoreLeveled(key, tatNanos, e.levelByExpiry(TATValue(tatNanos).ExpiryMillis, formerMillis, entry.Use()))
}

// StoreLeveled is Store for a caller who knows the key's level.
func (e *Engine) StoreLeveled(key Key, tatNanos int64, level eviction.Level) {
	e.NoteKey(&key)
	e.boundSiblings(&key, true)
	e.recent.Note(key.Hash)
	if before, isStored := e.put(&key, e.find(&key), tatNanos, level); isStored {
		e.sampleSettled(&key, before, tatNanos)
		e.stored(&key, before, tatNanos)
	}
}

// put is Store for a caller who has looked for the key's entry. If the TAT is stored, the caller must
// pass before on to stored or decided. It is tatNanos if a string was replaced.
func (e *Engine) put(key *Key, entry keyspace.Entry, tatNanos int64, level eviction.Level) (before int64, isStored bool) {
	before = e.now
	switch use := e.setLevel(level); {
	case tatNanos <= e.now:
		e.Delete(*key)
		return before, false
	case e.undo != nil && !e.undo.admits(e, key, TATValue(tatNanos), use):
		return before, false
	case entry.Exists():
		before, *entry.Value() = *entry.Value(), tatNanos
		e.databases[key.DB].Mark(entry, len(key.Bytes), use)
	default:
		if e.mayBeString(key) && e.dropString(key) {
			before = tatNanos
		}
		e.databases[key.DB].InsertAt(key.place, key.Hash, key.Bytes, tatNanos, e.now, use)
	}
	return before, true
}

// Delete removes the key and says whether it was there, alive.
func (e *Engine) Delete(key Key) bool {
	if e.undo != nil && e.Live(key) && !e.undo.admits(e, &key, absent, 0) {
		return false
	}
	if tatNanos, live := e.peek(&key); live {
		e.sampleSettled(&key, tatNanos, 0)
		e.databases[key.DB].Delete(key.Hash, key.Bytes)
	} else if e.lives(e.stringEntry(&key)) {
		e.strings[key.DB].Delete(key.Hash, key.Bytes)
	} else {
		return false
	}
	e.deleted(&key)
	e.noteRemoved(1)
	return true
}

// Flush empties one database. It takes the same time for any number of keys: Sweep gives the memory back later. It is reported
// as an effect even if the shard has no keys in the database, because other shards may have some.
func (e *Engine) Flush(db int) {
	if e.effects != nil {
		e.effects.Flush(db)
	}
	if x := e.indexes[db]; x != nil {
		*x = index{}
	}
	keys := e.Len(db)
	if keys == 0 {
		return
	}
	e.databases[db].Clear()
	if e.strings[db] != nil {
		e.strings[db].Clear()
	}
	e.sweeps[db] = sweeps{}
	e.stats.Changes++
	e.noteRemoved(keys)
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
	e.strings[a], e.strings[b] = e.strings[b], e.strings[a]
	e.sweeps[a], e.sweeps[b] = e.sweeps[b], e.sweeps[a]
	e.indexes[a], e.indexes[b] = e.indexes[b], e.indexes[a]
	e.TellReclaimed(e.reclaimed)
	e.stats.Changes++
	e.swaps++
}

// Adopt replaces everything that the engine holds by what another engine with the same hasher holds, which gets the old keys in
// return. The sinks are told that each database is emptied, but nothing of the new keys: a copy of the keyspace has to begin anew.
func (e *Engine) Adopt(other *Engine) {
	other.KeepLongLimits(e.keepsLong)
	for db := range e.databases {
		e.Flush(db)
	}
	e.databases, other.databases = other.databases, e.databases
	e.strings, other.strings = other.strings, e.strings
	e.indexes, other.indexes = other.indexes, e.indexes
	e.suffixes.AddAll(&other.suffixes)
	e.tickets, other.tickets = other.tickets, e.tickets
	e.TellReclaimed(e.reclaimed)
	other.TellReclaimed(other.reclaimed)
	e.sweeps, e.eviction = [Databases]sweeps{}, evictionCursor{}
	e.Advance(other.now)
	e.stats.Changes++
	e.swaps++
	if e.watches != nil {
		for db := range e.databases {
			e.watches.Flush(db) // the keys that were not there before
		}
	}
}

// Suffixes returns the usual endings of the counters and bans of policies. See NoteKey.
func (e *Engine) Suffixes() *policykey.Suffixes { return &e.suffixes }

// Swaps returns how often databases were exchanged. A walk over several databases has missed keys if that has changed meanwhile.
func (e *Engine) Swaps() uint64 { return e.swaps }

// Len returns how many entries a database holds, dead ones that were not swept yet included.
func (e *Engine) Len(db int) int {
	strings, _ := e.Strings(db)
	return e.databases[db].Len() + strings
}
