package engine

import (
	"bytes"

	"github.com/cellserver/cellserver/internal/engine/keyindex"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/keyspace"
)

// This file keeps the indexes of a database, and finds the counters of one caller.

// An index is what an engine derives from the keys of one database.
type index struct {
	// counters has those whose suffix is not in Engine.suffixes. TATs die without notice, so it also has
	// some that are gone, until sweepIndex finds that out.
	counters keyindex.Multiset
	cursor   uint64 // of sweepIndex, in counters
	sweptAt  int64  // Unix ns

	open    keyindex.Multiset // exactly the open tickets, under each of their callers
	renewed map[uint64]int64  // when open tickets were last stored again, by hash, in Unix ns
	settled keyindex.Multiset // a sample of the settled tickets: see settledEntry
}

func (e *Engine) indexOf(db int) *index {
	if e.indexes[db] == nil {
		e.indexes[db] = new(index)
	}
	return e.indexes[db]
}

// HeapBytes returns what grows with the keys on Go's heap: the indexes, which are part of UsedBytes, and
// the tables' directories, which are not.
func (e *Engine) HeapBytes() (indexes, directories int) {
	for db, x := range e.indexes {
		indexes, directories = indexes+x.bytes(), directories+e.both(db).DirectoryBytes()
	}
	return indexes, directories
}

func (x *index) bytes() int {
	if x == nil {
		return 0
	}
	return x.counters.Bytes() + x.settled.Bytes() + x.openBytes()
}

// renewedBytes is about what an entry takes in a map.
const renewedBytes = 32

func (x *index) openBytes() int { return x.open.Bytes() + len(x.renewed)*renewedBytes }

// NoteKey makes sure that EachSuffix will find a key, if that is a counter or a ban of a policy. Keys that
// are stored as values are noted. Decisions note none, so as to cost nothing: whoever decides on a new
// key does that first, unless Suffixes has its suffix.
func (e *Engine) NoteKey(key *Key) {
	if !e.suffixes.Offer(key.Bytes) {
		return
	}
	counters, entry := &e.indexOf(key.DB).counters, keyindex.Entry(e.callerOf(policykey.Prefix(key.Bytes)), key.Hash)
	if next, found := counters.Next(entry); !found || next != entry {
		counters.Add(entry)
	}
}

// callerOf returns the hash under which the index has the counters with a prefix. The top half of a key's
// hash can be the same for a whole organisation.
func (e *Engine) callerOf(prefix []byte) uint64 { return e.hasher.Sum(prefix) << 32 }

// EachSuffix visits the suffixes of all counters and bans that a caller has in a policy, or with "" in
// all. It also visits a few dozen for each policy that the caller may lack, and may visit one twice.
// visit may store and delete keys.
func (e *Engine) EachSuffix(db int, prefix []byte, policy string, visit func(suffix string)) {
	e.suffixes.Each(policy, visit)
	if e.indexes[db] == nil {
		return
	}
	var rare []string
	caller := e.callerOf(prefix)
	for entry := range e.indexes[db].counters.From(keyindex.Entry(caller, 0)) {
		if !keyindex.IsOf(entry, caller) {
			break
		}
		e.eachAt(db, entry, func(key []byte, _ int64, _ []byte) {
			suffix, isOwn := bytes.CutPrefix(key, prefix)
			if name, _, _, ok := policykey.Split(suffix); isOwn && ok && (policy == "" || string(name) == policy) {
				rare = append(rare, string(suffix))
			}
		})
	}
	for _, suffix := range rare {
		visit(suffix)
	}
}

// eachAt visits the keys, alive or dead, that an entry of an index may stand for.
func (e *Engine) eachAt(db int, entry uint64, visit keyspace.Visitor) {
	e.databases[db].EachAt(keyindex.KeyHash(entry), visit)
	if e.hasStrings(db) {
		e.strings[db].EachAt(keyindex.KeyHash(entry), visit)
	}
}

// sweepIndex looks at so many counters so often, which takes about a thousandth of the time. A rare
// suffix needs an assignment, so entries go out of use only slowly.
const (
	sweptCounters   = 64
	sweepIndexNanos = 100 * nanosPerMilli
)

// sweepIndex drops some entries whose keys are gone.
func (e *Engine) sweepIndex(db int) {
	x := e.indexes[db]
	x.dropExpiredSettled(e.now)
	if e.now-x.sweptAt < sweepIndexNanos {
		return
	}
	x.sweptAt = e.now
	for range sweptCounters {
		entry, found := x.counters.Next(x.cursor)
		if !found {
			x.cursor = 0
			return
		}
		x.cursor = entry + 1
		exists := false
		e.eachAt(db, entry, func([]byte, int64, []byte) { exists = true })
		if !exists {
			x.counters.Remove(entry)
		}
	}
}
