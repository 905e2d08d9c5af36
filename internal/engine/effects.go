package engine

import "slices"

// Effects is a sink of changes. It is told of every change of a shard's state, in the order in which they are made: applying them
// to an empty engine gives the same state. Set, SetString and Delete are told once they are made; Flush and Swap just before, so
// that a sink can still look at what goes. A key's bytes are valid until the call returns.
//
// The death of an entry is not a change: every copy of it dies at the same time. See TellReclaimed for copies that do not.
type Effects interface {
	// Set says that the key has this TAT, in Unix nanoseconds.
	Set(db int, hash uint64, key []byte, tatNanos int64)
	// SetString says that the key has this value, which is not a TAT and is valid until the call returns,
	// and this expiry, in Unix milliseconds or NoExpiry.
	SetString(db int, hash uint64, key, value []byte, expiryMillis int64)
	// Delete says that the key is gone.
	Delete(db int, hash uint64, key []byte)
	// Flush says that a database is emptied.
	Flush(db int)
	// Swap says that two databases change places.
	Swap(a, b int)
}

// Attach has a sink told of all changes from now on, after the sinks that are attached already.
func (e *Engine) Attach(sink Effects) { e.setSinks(append(slices.Clone(e.sinks), sink)) }

// Detach undoes Attach. It does nothing for a sink that is not attached.
func (e *Engine) Detach(sink Effects) {
	e.setSinks(slices.DeleteFunc(slices.Clone(e.sinks), func(attached Effects) bool { return attached == sink }))
}

func (e *Engine) setSinks(sinks fanOut) {
	e.sinks = sinks
	for _, sink := range sinks {
		if leveled, ok := sink.(levelSink); ok {
			leveled.ReadLevelsFrom(&e.level)
		}
	}
	e.skip.chooseOthers(e.sinks)
	switch len(sinks) {
	case 0:
		e.effects = nil
	case 1:
		e.effects = sinks[0]
	default:
		e.effects = sinks
	}
}

// fanOut tells several sinks.
type fanOut []Effects

func (f fanOut) Set(db int, hash uint64, key []byte, tatNanos int64) {
	for _, sink := range f {
		sink.Set(db, hash, key, tatNanos)
	}
}

func (f fanOut) SetString(db int, hash uint64, key, value []byte, expiryMillis int64) {
	for _, sink := range f {
		sink.SetString(db, hash, key, value, expiryMillis)
	}
}

func (f fanOut) Delete(db int, hash uint64, key []byte) {
	for _, sink := range f {
		sink.Delete(db, hash, key)
	}
}

func (f fanOut) Flush(db int) {
	for _, sink := range f {
		sink.Flush(db)
	}
}

func (f fanOut) Swap(a, b int) {
	for _, sink := range f {
		sink.Swap(a, b)
	}
}

// TellReclaimed has the engine call a function whenever it frees the memory of a dead entry whose key was not deleted, flushed or
// stored anew; nil ends that. A copy that forgets keys only when told to, as a Redis replica does, has exactly the engine's entries,
// dead ones included, if it is told of these as well as of all effects, in this order. The key is valid only during the call.
func (e *Engine) TellReclaimed(reclaimed func(db int, key []byte)) {
	e.reclaimed = reclaimed
	for db, table := range e.databases {
		var tell func(key []byte)
		if reclaimed != nil {
			tell = func(key []byte) { reclaimed(db, key) }
		}
		table.TellReclaimed(tell)
		if e.strings[db] != nil {
			e.strings[db].TellReclaimed(tell)
		}
	}
}

// TellRefused has the engine call a function for each limit that refuses a call which wants tokens; nil ends that. The key is valid only
// during the call.
func (e *Engine) TellRefused(refused func(db int, key []byte)) { e.refused = refused }

// HasAdded reports, while a sink is told of a Set or a SetString, whether the key was not there before.
func (e *Engine) HasAdded() bool { return e.hasAdded }

// stored and deleted count and tell an effect on one key. Before it the key had the TAT before, or any value up to now if it was not there.
func (e *Engine) stored(key *Key, before, tatNanos int64) {
	e.stats.Changes++
	if e.effects != nil {
		e.hasAdded = before <= e.now
		e.effects.Set(key.DB, key.Hash, key.Bytes, tatNanos)
	}
}

func (e *Engine) deleted(key *Key) {
	e.stats.Changes++
	if e.effects != nil {
		e.effects.Delete(key.DB, key.Hash, key.Bytes)
	}
}
