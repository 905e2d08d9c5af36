package engine

import (
	"errors"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/keyspace"
)

// This file says which room a write needs.

// A Shortage says what a full server has no room for. Each includes those before it. Short keys always
// get room, since others can be evicted for them.
type Shortage uint8

// The shortages.
const (
	NoShortage Shortage = iota
	// ForNewKeys refuses the keys of long limits, settled tickets of over ShortLife, and long plain strings.
	// Without KeepLongLimits, every key counts as long.
	ForNewKeys
	// ForKnownCallers also refuses what known callers add: assignments, open tickets, shorter settled
	// tickets and permits, and the growth of a value.
	ForKnownCallers
	// ForBlocks also refuses the assignment that blocks a caller, with which an operator ends a flood.
	ForBlocks
	// Never is worse than any shortage that there can be.
	Never
)

// ErrNoRoom is for a call that has made its Trial fail. Whoever has begun the trial chooses the reply.
var ErrNoRoom = errors.New("OOM the server has no room for this call")

// counterBytes is the length up to which a value may always grow. That is enough for any integer.
const counterBytes = 24

// A footprint is the memory that a key takes, and the first shortage that would refuse it.
type footprint struct {
	refusedAt Shortage // NoShortage: none does, or there is no key
	bytes     int
}

func (e *Engine) footprintOf(key *Key, v Value, use keyspace.Use) footprint {
	isShortKey := e.keepsLong && use != 0
	if v.ExpiryMillis == absent.ExpiryMillis || isShortKey {
		return footprint{}
	}
	f := footprint{ForNewKeys, keyspace.EntryBytes(len(key.Bytes))}
	kind := limitstate.KindOf(v.Bytes)
	switch {
	case v.IsTAT():
	case kind == limitstate.Sliding: // its numbers vary in length, and a known caller must not depend on that
		f.bytes = keyspace.StringBytes(len(key.Bytes), counterBytes)
	case kind == limitstate.None:
		f.bytes = keyspace.StringBytes(len(key.Bytes), max(len(v.Bytes), counterBytes))
	default:
		f.bytes = keyspace.StringBytes(len(key.Bytes), len(v.Bytes))
	}
	isOfRequest := slot.IsTicket(key.Bytes) || limitstate.IsPermits(v.Bytes)
	// An open ticket lasts only until its request is settled. The libraries give each one a day, just in case.
	isOpenTicket := slot.IsTicket(key.Bytes) && !v.IsTAT()
	if isOpenTicket || (isOfRequest && e.endsSoon(v.ExpiryMillis)) || limitstate.IsAssignments(v.Bytes) {
		f.refusedAt = ForKnownCallers
	}
	return f
}

// MayNeedRoom reports whether any shortage could refuse a call on a limit. One that cannot needs no Trial.
func (e *Engine) MayNeedRoom(key *Key, limit *gcra.Limit) bool {
	grows := limit.Window && limit.Kind == gcra.Log
	return !e.alwaysHasRoom(limit) && (grows || !e.isKept(key))
}

func (e *Engine) alwaysHasRoom(limit *gcra.Limit) bool { return e.keepsLong && isShort(limit) }

// isKept reports whether a key is live, and not short.
func (e *Engine) isKept(key *Key) bool {
	entry, _, live := e.findStored(key)
	return live && (!e.keepsLong || entry.Use() == 0)
}

// FindsRoom reports whether a request may write its key, as far as that can be told before any is written.
// If not, the trial fails.
func (e *Engine) FindsRoom(r *Request) bool {
	if e.trial == nil || e.alwaysHasRoom(&r.Limit) || e.isKept(&r.Key) {
		return true
	}
	return !e.trial.refuses(ForNewKeys, keyspace.EntryBytes(len(r.Key.Bytes)))
}
