package engine

import (
	"slices"
	"unsafe"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
)

// An UndoLog makes the changes of a command, a transaction or a script all or nothing, while memory is short.
// It remembers what each write replaces, and no sink hears of any until End. If the changes need room that
// is lacking, they are undone.
//
// What counts is the sum: a key that is renamed needs no room, nor does a counter that is given a short
// expiry after INCR has made it without one. Any other write that lacks room fails it at once.
//
// Its engines must not be flushed, swapped, swept or evicted from meanwhile. The zero UndoLog is ready for Begin.
type UndoLog struct {
	shortage  Shortage // NoShortage: the undo log is not open
	hasFailed bool
	treatment Treatment // of a write that lacks room: Optional, Excused or none
	isVouched bool      // the writes are treated as Vouched
	refusals  int       // of writes, for lack of room

	addedBytes [ForBlocks]int // by the first shortage that would refuse them

	engines   []joined
	writes    []write
	text      []byte // the keys and former values of writes
	onCommit  []func()
	heldBytes int // of what HoldBack was given
}

// joined is an engine as it was when it joined.
type joined struct {
	*Engine
	stats   Stats
	effects Effects
	skip    skipping
}

// A write is what a key held before one change.
type write struct {
	engine      *Engine
	key         Key
	former      Value
	formerLevel eviction.Level
	wasDead     bool // the key had an entry that had expired
}

const (
	// mostUndoBytes bounds the undo log's own memory. Only a script that makes some 100,000 writes gets there.
	mostUndoBytes = 16 << 20
	// heldEffectBytes is about what a function takes that HoldBack keeps.
	heldEffectBytes = 64
	// keptUndoWrites is how many writes an undo log keeps memory for.
	keptUndoWrites = 256
)

// Begin opens the undo log under a shortage, which must not be NoShortage.
func (u *UndoLog) Begin(shortage Shortage) { u.shortage = shortage }

// Join adds an engine to an open undo log.
func (u *UndoLog) Join(e *Engine) {
	u.engines = append(u.engines, joined{e, e.stats, e.effects, e.skip})
	e.undo, e.effects, e.skip = u, nil, skipping{}
}

// IsOpen reports whether the undo log has begun, and not ended.
func (u *UndoLog) IsOpen() bool { return u.shortage != NoShortage }

// HasFailed reports whether End is certain to undo the changes. The engines then take no more writes.
func (u *UndoLog) HasFailed() bool { return u.hasFailed }

// HasWrites reports whether a key has been changed, or an effect held back.
func (u *UndoLog) HasWrites() bool { return len(u.writes) > 0 || u.heldBytes > 0 }

// HoldBack makes an effect that nothing could undo a part of the open undo log: it happens at the end, if the changes are kept.
// bytes is the memory that it needs until then.
func (u *UndoLog) HoldBack(bytes int, effect func()) {
	u.onCommit = append(u.onCommit, effect)
	u.heldBytes += bytes + heldEffectBytes
	u.hasFailed = u.hasFailed || u.isTooLarge()
}

func (u *UndoLog) isTooLarge() bool {
	return len(u.text)+len(u.writes)*int(unsafe.Sizeof(write{}))+u.heldBytes > mostUndoBytes
}

// Fits reports whether End would keep the changes, and fails the undo log if not.
func (u *UndoLog) Fits() bool {
	for kind := ForNewKeys; kind < ForBlocks; kind++ {
		u.hasFailed = u.hasFailed || u.lacksRoom(kind, 0)
	}
	return !u.hasFailed
}

// End tells the sinks of the changes and returns true, or undoes them all.
func (u *UndoLog) End() (fits bool) {
	fits = u.Fits()
	if !fits {
		u.rollBack()
	}
	for i := range u.engines {
		j := &u.engines[i]
		j.undo, j.Engine.effects, j.Engine.skip = nil, j.effects, j.skip
		if !fits {
			j.undone += j.Engine.stats.Changes - j.stats.Changes
			j.Engine.stats = j.stats
		}
	}
	for i := range u.writes {
		u.writes[i].tell(fits)
	}
	for i := 0; fits && i < len(u.onCommit); i++ {
		u.onCommit[i]()
	}
	u.reset()
	return fits
}

func (u *UndoLog) reset() {
	if cap(u.writes) > keptUndoWrites || cap(u.text) > MaxStringBytes {
		u.writes, u.text = nil, nil
	}
	*u = UndoLog{engines: u.engines[:0], writes: u.writes[:0], text: u.text[:0]}
}

// lacksRoom reports whether the shortage refuses so many more bytes of a kind.
func (u *UndoLog) lacksRoom(refusedAt Shortage, bytes int) bool {
	for kind := ForNewKeys; kind <= refusedAt; kind++ {
		bytes += u.addedBytes[kind]
	}
	return bytes > 0 && u.shortage >= refusedAt
}

// refuses is lacksRoom, and draws the conclusion that the treatment asks for.
func (u *UndoLog) refuses(refusedAt Shortage, bytes int) bool {
	if u.treatment == Excused || !u.lacksRoom(refusedAt, bytes) {
		return false
	}
	if u.treatment != Optional {
		u.hasFailed = true
	}
	u.refusals++
	return true
}

// admits reports whether a key may get a value, which is absent for a deletion. If so, it remembers the former one.
func (u *UndoLog) admits(e *Engine, key *Key, next Value, use keyspace.Use) bool {
	if u.hasFailed {
		return false
	}
	claim := e.claimOf(key) // first, since it would overwrite former
	entry, former, live := e.findStored(key)
	from, to := e.footprintOf(key, former, entry.Use(), claim), e.footprintOf(key, next, use, claim)
	// A kept key that stays of its kind only grows or shrinks, which is a known caller's need.
	if staysKept := from.refusedAt != NoShortage && to.refusedAt >= from.refusedAt; staysKept {
		from, to = footprint{}, footprint{max(ForKnownCallers, to.refusedAt), to.bytes - from.bytes}
	}
	mayYetExpire := next.ExpiryMillis == NoExpiry
	if to.bytes > 0 && !mayYetExpire && u.refuses(to.refusedAt, to.bytes-from.bytes) {
		return false
	}
	if u.treatment != Excused {
		u.addedBytes[from.refusedAt] -= from.bytes
		u.addedBytes[to.refusedAt] += to.bytes
	}
	w := write{engine: e, key: Key{DB: key.DB, Hash: key.Hash, Bytes: u.keep(key.Bytes)}, former: former, formerLevel: e.toldLevel(entry.Use())}
	w.wasDead = !live && e.reclaimed != nil && (entry.Exists() || e.stringEntry(key).Exists())
	if former.Bytes != nil {
		w.former.Bytes = u.keep(former.Bytes)
	}
	u.writes = append(u.writes, w)
	u.hasFailed = u.isTooLarge()
	return true
}

func (u *UndoLog) keep(text []byte) []byte {
	u.text = append(u.text, text...)
	return u.text[len(u.text)-len(text):]
}

func (w *write) wasLive() bool { return w.former.ExpiryMillis != absent.ExpiryMillis }

// rollBack gives each key what it held. A value that has grown is deleted first, or it would keep its room.
func (u *UndoLog) rollBack() {
	for _, w := range slices.Backward(u.writes) {
		e := w.engine
		sinks := e.sinks
		e.undo, e.sinks = nil, nil
		switch {
		case w.former.IsTAT():
			e.StoreLeveled(w.key, w.former.TATNanos, w.formerLevel)
		case w.wasLive():
			e.Delete(w.key)
			e.StoreVerbatimLeveled(w.key, w.former.Bytes, w.former.ExpiryMillis, w.formerLevel)
		default:
			e.Delete(w.key)
		}
		e.sinks = sinks
	}
}

// tell tells the sinks what the key holds now, if the write is kept. Effects are absolute, so they need
// not hear of the values between.
func (w *write) tell(isKept bool) {
	e, key := w.engine, &w.key
	tellsSinks := isKept && e.effects != nil
	if !tellsSinks && !w.wasDead {
		return
	}
	entry, v, live := e.findStored(key)
	e.hasAdded, e.level = !w.wasLive(), e.toldLevel(entry.Use())
	switch {
	case w.wasDead && !live:
		e.reclaimed(key.DB, key.Bytes)
	case !tellsSinks:
	case v.IsTAT():
		e.effects.Set(key.DB, key.Hash, key.Bytes, v.TATNanos)
	case live:
		e.effects.SetString(key.DB, key.Hash, key.Bytes, v.Bytes, v.ExpiryMillis)
	case w.wasLive():
		e.effects.Delete(key.DB, key.Hash, key.Bytes)
	}
}

// OnCommit runs what must not happen if the last change is undone, such as a line in the log: at once, or
// when the change is kept.
func (e *Engine) OnCommit(do func()) {
	if e.undo == nil {
		do()
	} else {
		e.undo.onCommit = append(e.undo.onCommit, do)
	}
}
