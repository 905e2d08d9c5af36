package engine

import (
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file keeps the second table of each database, which has all values that are not TATs.
//
// A key has an entry in one table at most, alive or dead. If a dead one were left in the other
// table, TellReclaimed would later name a key that lives.

// stringClock is the time by which the string tables judge their entries, whose deadline is their
// expiry: as in Redis, a key lives through that millisecond.
func (e *Engine) stringClock() int64 { return max(0, e.now/nanosPerMilli-1) }

// hasStrings reports whether the database has any entry that is not a TAT.
func (e *Engine) hasStrings(db int) bool { return e.strings[db] != nil && e.strings[db].Len() > 0 }

// mayBeString reports whether the key may have an entry in the string table.
func (e *Engine) mayBeString(key *Key) bool {
	return e.hasStrings(key.DB) && e.strings[key.DB].MayHave(key.Bytes)
}

// MayHaveString reports whether a key with that ending may be a string, unless it is a ticket's. It
// needs neither the whole key nor its hash.
func (e *Engine) MayHaveString(db int, ending []byte) bool {
	return e.mayBeString(&Key{DB: db, Bytes: ending})
}

// stringEntry returns the key's entry in the string table, alive or dead, if it has one.
func (e *Engine) stringEntry(key *Key) keyspace.StringEntry {
	if !e.mayBeString(key) {
		return keyspace.StringEntry{}
	}
	table := e.strings[key.DB]
	if key.place.IsIn(table) {
		return table.FindAt(key.place, key.Hash, key.Bytes)
	}
	return table.Find(key.Hash, key.Bytes)
}

func (e *Engine) lives(entry keyspace.StringEntry) bool {
	return entry.Exists() && *entry.Value() > e.stringClock()
}

// findString returns stringEntry, and its data if it is alive. The data belongs to the table.
func (e *Engine) findString(key *Key) (entry keyspace.StringEntry, data []byte) {
	if entry = e.stringEntry(key); e.lives(entry) {
		data = e.strings[key.DB].Data(entry)
	}
	return entry, data
}

// PeekString returns the value of a live key that is not a TAT, or nil. It counts neither as a hit nor
// as a miss. The bytes belong to the engine, and are valid until it changes.
func (e *Engine) PeekString(key *Key) []byte {
	if key.place == nil || !e.hasStrings(key.DB) {
		_, data := e.findString(key)
		return data
	}
	if entry := e.strings[key.DB].FindAt(key.place, key.Hash, key.Bytes); e.lives(entry) {
		return e.strings[key.DB].Data(entry)
	}
	return nil
}

// AnnounceString is Announce for a key that only PeekString will look up.
func (e *Engine) AnnounceString(key *Key) {
	if e.hasStrings(key.DB) {
		key.place = e.nextStringPreload().AddRead(e.strings[key.DB], key.Hash, key.Bytes)
	}
}

// nextStringPreload returns the strings' Preload, with room for a key.
func (e *Engine) nextStringPreload() *keyspace.Preload {
	if e.preloads = true; e.stringPreload.Full() {
		e.stringPreload.Run(e.stringClock())
	}
	return &e.stringPreload
}

// preloadStrings is the second half of Preload. A key that has a TAT is not looked for among the strings.
// One that seems to be a string gets its place there.
func (e *Engine) preloadStrings() {
	var places [keyspace.PreloadKeys]*keyspace.Place
	for i := range e.besideStrings {
		if key := &e.besideStrings[i]; !key.place.SeemsThere() && e.hasStrings(key.DB) {
			places[i] = e.nextStringPreload().AddStrings(e.strings[key.DB], key.Hash, key.Bytes)
		}
	}
	e.stringPreload.Run(e.stringClock())
	for i, place := range places[:len(e.besideStrings)] {
		if place != nil && place.SeemsThere() {
			*e.besideStrings[i].place = *place
		}
	}
	clear(e.besideStrings)
	e.besideStrings, e.preloads = e.besideStrings[:0], false
}

// makeStrings gives a database its string table, unless it has one.
func (e *Engine) makeStrings(db int) {
	if e.strings[db] == nil {
		e.strings[db] = keyspace.NewStrings(e.hasher.Sum)
		e.strings[db].TellTickets(e.indexOf(db).followTicket)
		e.strings[db].TallyPinned(wasEverAssigned)
		e.TellReclaimed(e.reclaimed)
	}
}

// storeString stores a value that is not a TAT, and tells the sinks. The entry is what stringEntry
// returns for the key.
func (e *Engine) storeString(
	key *Key, entry keyspace.StringEntry, value []byte, expiryMillis int64, level eviction.Level, sinks fanOut,
) {
	former, formerMillis, wasLive := entry.Entry, int64(NoExpiry), e.lives(entry)
	if wasLive {
		formerMillis = *entry.Value()
	} else if !entry.Exists() {
		if former = e.find(key); former.Exists() && *former.Value() > e.now {
			formerMillis, wasLive = TATValue(*former.Value()).ExpiryMillis, true
		}
	}
	// An evicted permit would admit a second holder, and an evicted assignment would change a plan.
	// Permits without an expiry are not pinned, since nothing else would ever free them. Open
	// tickets are left to EvictTickets. Any other record has the time of a reset, and prevents refunds.
	expires := expiryMillis != NoExpiry
	isTicket := expires && slot.IsTicket(key.Bytes)
	pin := isTicket || expires && (limitstate.IsPermits(value) || limitstate.IsRecord(value)) || limitstate.IsAssignments(value)
	if level == byExpiry && pin {
		level = eviction.Unknown
	} else if level == byExpiry {
		level = e.levelByExpiry(expiryMillis, formerMillis, former.Use())
	}
	use := e.setLevel(level)
	if e.undo != nil {
		if !e.undo.admits(e, key, Value{Bytes: value, ExpiryMillis: expiryMillis}, use) {
			return
		}
		sinks = nil // the undo log tells them
	}
	if !entry.Exists() {
		if former.Exists() {
			e.databases[key.DB].Delete(key.Hash, key.Bytes)
		}
		e.makeStrings(key.DB)
	}
	e.strings[key.DB].Put(entry, key.Hash, key.Bytes, value, expiryMillis, e.stringClock(), use, pin)
	if isTicket {
		e.storedTicket(key, wasLive)
	}
	e.stats.Changes++
	e.hasAdded = !wasLive
	sinks.SetString(key.DB, key.Hash, key.Bytes, value, expiryMillis)
}

// dropString removes the key's entry from the string table, tells nobody, and reports whether it
// was alive.
func (e *Engine) dropString(key *Key) (wasLive bool) {
	entry := e.stringEntry(key)
	if wasLive = e.lives(entry); entry.Exists() {
		e.strings[key.DB].Delete(key.Hash, key.Bytes)
	}
	return wasLive
}

// Strings returns how many of the entries that Len counts are not TATs, and how many of those have
// no expiry.
func (e *Engine) Strings(db int) (entries, lasting int) {
	if s := e.strings[db]; s != nil {
		return s.Len(), s.Lasting()
	}
	return 0, 0
}
