package engine

import (
	"errors"
	"slices"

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
	// ForKnownCallers also refuses what known callers add: open tickets, shorter settled tickets and
	// permits, and the growth of a value.
	ForKnownCallers
	// ForAssignments also refuses a caller's first assignment. It comes before the next, so that the caller's first call has room.
	ForAssignments
	// ForAssignedCallers also refuses what assigned callers add, whom the shortages above spare: see assigned.go.
	ForAssignedCallers
	// ForBlocks also refuses the assignment that blocks a caller, with which an operator ends a flood.
	ForBlocks
)

// ErrNoRoom is for a call that has made its UndoLog fail. Whoever has begun that chooses the reply.
var ErrNoRoom = errors.New("OOM the server has no room for this call")

// counterBytes is the length up to which a value may always grow. That is enough for any integer.
const counterBytes = 24

// A footprint is the memory that a key takes, and the first shortage that would refuse it.
type footprint struct {
	refusedAt Shortage // NoShortage: none does, or there is no key
	bytes     int
}

// footprintOf takes what claimOf has returned for the key.
func (e *Engine) footprintOf(key *Key, v Value, use keyspace.Use, claim Shortage) footprint {
	isShortKey := e.keepsLong && use != 0
	if v.ExpiryMillis == absent.ExpiryMillis || isShortKey {
		return footprint{}
	}
	f := footprint{claim, keyspace.EntryBytes(len(key.Bytes))}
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
	switch {
	case isOfRequest && e.undo.isVouched:
		f.refusedAt = ForAssignedCallers
	case isOpenTicket, isOfRequest && e.endsSoon(v.ExpiryMillis):
		f.refusedAt = max(claim, ForKnownCallers)
	case limitstate.IsAssignments(v.Bytes):
		f.refusedAt = max(claim, ForAssignments)
	}
	return f
}

// claimOf returns the first shortage that may refuse a key, whatever its value. An undo log must be open.
func (e *Engine) claimOf(key *Key) Shortage {
	switch {
	case e.isOfAssignedCaller(key):
		return ForAssignedCallers
	case e.undo.isVouched:
		// No more than this, or one assigned name in each call of a flood would open the room that is kept.
		return ForKnownCallers
	}
	return ForNewKeys
}

// MayNeedRoom reports whether any shortage could refuse a call on a limit. One that cannot needs no UndoLog.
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

// Check is Throttle for a caller who may charge afterwards: even a quantity of 0 passes only if its key has room.
// Otherwise such a caller would never be counted, and never be refused.
func (e *Engine) Check(key *Key, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error {
	err := e.Throttle(key, limit, quantity, decision)
	if passedFree := quantity == 0 && err == nil && !decision.Limited; passedFree && !e.FindsRoom(&Request{Key: *key, Limit: *limit}) {
		return ErrNoRoom
	}
	return err
}

// findRoom reports whether a call of several limits is refused anyway, or has room for all that it charges or checks.
func (e *Engine) findRoom(requests []Request, decisions []gcra.Decision) bool {
	if slices.ContainsFunc(decisions, func(d gcra.Decision) bool { return d.Limited }) {
		return true
	}
	return !slices.ContainsFunc(requests, func(r Request) bool { return !e.FindsRoom(&r) })
}

// FindsRoom reports whether a request that has passed may write its key, now or in a later charge, as far as that can be
// told before any key is written. If not, the undo log fails. A refund adds no key.
func (e *Engine) FindsRoom(r *Request) bool {
	if e.undo == nil || r.Quantity < 0 || e.alwaysHasRoom(&r.Limit) || e.isKept(&r.Key) {
		return true
	}
	return !e.undo.refuses(e.claimOf(&r.Key), keyspace.EntryBytes(len(r.Key.Bytes)))
}
