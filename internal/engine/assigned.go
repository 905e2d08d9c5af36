package engine

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// This file knows the assigned callers, for whom a full server keeps room: those to whom a command has given an assignment
// other than a block. Nobody outside can make up such a caller, whereas the names of a flood do get blocks and notes.

// namesAssignedCaller reports whether a value holds the assignments of a caller who is assigned at that time.
func namesAssignedCaller(value []byte, nowMillis int64) bool {
	var memory [4]limitstate.Assignment
	as, _ := limitstate.DecodeAssignments(memory[:0], value, nowMillis) // any other value has none
	return slices.ContainsFunc(as, func(a limitstate.Assignment) bool {
		return !policy.IsNote(a) && string(a.Subject) != policy.BlockSubject
	})
}

// wasEverAssigned is the test of the tables' tallies, which must not depend on the time.
func wasEverAssigned(value []byte) bool { return namesAssignedCaller(value, 0) }

// AssignedCallers counts the assigned callers of all databases, and the bytes of their prefixes. One whose assignments have
// ended counts until its key is swept or written.
func (e *Engine) AssignedCallers() (all keyspace.Tally) {
	for _, strings := range e.strings {
		if strings != nil {
			own := strings.Tally()
			all.Entries, all.KeyBytes = all.Entries+own.Entries, all.KeyBytes+own.KeyBytes
		}
	}
	return all
}

// isOfAssignedCaller reports whether a key holds a counter, a ban or the assignments of a caller who is assigned now.
// Data that the string table has returned before is no longer valid.
func (e *Engine) isOfAssignedCaller(key *Key) bool {
	prefix := policykey.Prefix(key.Bytes)
	if prefix == nil {
		return false
	}
	return namesAssignedCaller(e.PeekString(&Key{DB: key.DB, Hash: e.hasher.Sum(prefix), Bytes: prefix}), e.now/nanosPerMilli)
}

// Vouches reports whether a call that names the caller of this key is to be treated as Vouched. It looks only while memory is short.
func (e *Engine) Vouches(key *Key) bool { return e.undo != nil && e.isOfAssignedCaller(key) }

// CounterBytes returns how much kept memory a counter with a key of that length takes, with its part of the free slots. That is 0
// for a short limit. An exact log counts as if it had only a few entries.
func CounterBytes(limit *gcra.Limit, keyBytes int) int {
	switch {
	case isShort(limit):
		return 0
	case limit.HasTAT():
		return keyspace.EntryBytes(keyBytes) + spareBytes
	}
	return keyspace.StringBytes(keyBytes, counterBytes) + spareBytes
}
