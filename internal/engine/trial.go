package engine

import (
	"slices"
	"unsafe"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
)

// A Trial makes the changes of a command, a transaction or a script all or nothing, while memory is short.
// It remembers what each write replaces, and no sink hears of any until End. If the changes need room that
// is lacking, they are undone.
//
// What counts is the sum: a key that is renamed needs no room, nor does a counter that is given a short
// expiry after INCR has made it without one. Any other write that lacks room fails the trial at once.
//
// Its engines must not be flushed, swapped, swept or evicted from meanwhile. The zero Trial is ready for Begin.
type Trial struct {
	shortage   Shortage // NoShortage: the trial is not open
	hasFailed  bool
	mode       mode
	hasSkipped bool // a write for lack of room, since IfRoom began

	addedBytes [ForBlocks]int // by the first shortage that would refuse them

	engines    []joined
	writes     []write
	text       []byte // the keys and former values of writes
	afterwards []func()
	heldBytes  int // of what HoldBack was given
}

// A mode says what becomes of a write that lacks room.
type mode uint8

const (
	required mode = iota // it fails the trial
	optional             // it is left out
	excused              // it is made
)

// joined is an engine as it was before the trial.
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
	// mostTrialBytes bounds the trial's own memory. Only a script that makes some 100,000 writes gets there.
	mostTrialBytes = 16 << 20
	// heldEffectBytes is about what a function takes that HoldBack keeps.
	heldEffectBytes = 64
	// keptTrialWrites is how many writes a trial keeps memory for.
	keptTrialWrites = 256
)

// Begin opens a trial under a shortage, which must not be NoShortage.
func (t *Trial) Begin(shortage Shortage) { t.shortage = shortage }

// Join adds an engine to an open trial.
func (t *Trial) Join(e *Engine) {
	t.engines = append(t.engines, joined{e, e.stats, e.effects, e.skip})
	e.trial, e.effects, e.skip = t, nil, skipping{slack: slack{untilNanos: e.skip.slack.untilNanos}}
}

// IsOpen reports whether the trial has begun, and not ended.
func (t *Trial) IsOpen() bool { return t.shortage != NoShortage }

// HasFailed reports whether End is certain to undo the trial. Its engines then take no more writes.
func (t *Trial) HasFailed() bool { return t.hasFailed }

// HasWrites reports whether a key has been changed, or an effect held back.
func (t *Trial) HasWrites() bool { return len(t.writes) > 0 || t.heldBytes > 0 }

// HoldBack makes an effect that nothing could undo a part of the open trial: it happens at the end, if the trial is kept. bytes
// is the memory that it needs until then.
func (t *Trial) HoldBack(bytes int, effect func()) {
	t.afterwards = append(t.afterwards, effect)
	t.heldBytes += bytes + heldEffectBytes
	t.hasFailed = t.hasFailed || t.isTooLarge()
}

func (t *Trial) isTooLarge() bool {
	return len(t.text)+len(t.writes)*int(unsafe.Sizeof(write{}))+t.heldBytes > mostTrialBytes
}

// Fits reports whether End would keep the changes, and fails the trial if not.
func (t *Trial) Fits() bool {
	t.hasFailed = t.hasFailed || t.lacksRoom(ForNewKeys, 0) || t.lacksRoom(ForKnownCallers, 0)
	return !t.hasFailed
}

// End tells the sinks of the changes and returns true, or undoes them all.
func (t *Trial) End() (fits bool) {
	fits = t.Fits()
	if !fits {
		t.undo()
	}
	for i := range t.engines {
		j := &t.engines[i]
		j.trial, j.Engine.effects, j.Engine.skip = nil, j.effects, j.skip
		if !fits {
			j.undone += j.Engine.stats.Changes - j.stats.Changes
			j.Engine.stats = j.stats
		}
	}
	for i := range t.writes {
		t.writes[i].tell(fits)
	}
	for i := 0; fits && i < len(t.afterwards); i++ {
		t.afterwards[i]()
	}
	t.reset()
	return fits
}

func (t *Trial) reset() {
	if cap(t.writes) > keptTrialWrites || cap(t.text) > MaxStringBytes {
		t.writes, t.text = nil, nil
	}
	*t = Trial{engines: t.engines[:0], writes: t.writes[:0], text: t.text[:0]}
}

// lacksRoom reports whether the shortage refuses so many more bytes of a kind.
func (t *Trial) lacksRoom(refusedAt Shortage, bytes int) bool {
	for kind := ForNewKeys; kind <= refusedAt; kind++ {
		bytes += t.addedBytes[kind]
	}
	return bytes > 0 && t.shortage >= refusedAt
}

// refuses is lacksRoom, and draws the conclusion that the mode asks for.
func (t *Trial) refuses(refusedAt Shortage, bytes int) bool {
	if t.mode == excused || !t.lacksRoom(refusedAt, bytes) {
		return false
	}
	if t.mode == required {
		t.hasFailed = true
	}
	t.hasSkipped = true
	return true
}

// admits reports whether a key may get a value, which is absent for a deletion. If so, it remembers the former one.
func (t *Trial) admits(e *Engine, key *Key, next Value, use keyspace.Use) bool {
	if t.hasFailed {
		return false
	}
	entry, former, live := e.findStored(key)
	from, to := e.footprintOf(key, former, entry.Use()), e.footprintOf(key, next, use)
	// A kept key that stays of its kind only grows or shrinks, which is a known caller's need.
	if staysKept := from.refusedAt != NoShortage && to.refusedAt >= from.refusedAt; staysKept {
		from, to = footprint{}, footprint{ForKnownCallers, to.bytes - from.bytes}
	}
	mayYetExpire := next.ExpiryMillis == NoExpiry
	if to.bytes > 0 && !mayYetExpire && t.refuses(to.refusedAt, to.bytes-from.bytes) {
		return false
	}
	if t.mode != excused {
		t.addedBytes[from.refusedAt] -= from.bytes
		t.addedBytes[to.refusedAt] += to.bytes
	}
	w := write{engine: e, key: Key{DB: key.DB, Hash: key.Hash, Bytes: t.keep(key.Bytes)}, former: former, formerLevel: e.toldLevel(entry.Use())}
	w.wasDead = !live && e.reclaimed != nil && (entry.Exists() || e.stringEntry(key).Exists())
	if former.Bytes != nil {
		w.former.Bytes = t.keep(former.Bytes)
	}
	t.writes = append(t.writes, w)
	t.hasFailed = t.isTooLarge()
	return true
}

// retell has the sinks told of a live key, ahead of the later writes, as if it had been written.
func (t *Trial) retell(e *Engine, key *Key) {
	if entry, v, live := e.findStored(key); live {
		t.admits(e, key, v, entry.Use())
	}
}

func (t *Trial) keep(text []byte) []byte {
	t.text = append(t.text, text...)
	return t.text[len(t.text)-len(text):]
}

func (w *write) wasLive() bool { return w.former.ExpiryMillis != absent.ExpiryMillis }

// undo gives each key what it held. A value that has grown is deleted first, or it would keep its room.
func (t *Trial) undo() {
	for _, w := range slices.Backward(t.writes) {
		e := w.engine
		sinks := e.sinks
		e.trial, e.sinks = nil, nil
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

// Suppose runs a function whose writes all get room, and then undoes them. No sink hears of them, so a command that only
// reads can see what a write would make of the keys. It may run during another trial.
func (e *Engine) Suppose(do func()) {
	outer, t := e.trial, Trial{shortage: ForNewKeys, mode: excused}
	t.Join(e)
	do()
	t.hasFailed = t.HasWrites()
	t.End()
	e.trial = outer
}

// IfRoom runs writes that a call can do without. During a trial, those that lack room are left out, and
// it returns false.
func (e *Engine) IfRoom(writes func()) (isWritten bool) {
	t := e.trial
	if t == nil {
		writes()
		return true
	}
	t.hasSkipped = false
	t.in(optional, writes)
	return !t.hasSkipped
}

// Excuse runs writes that a trial lets pass, unless its shortage is that one or worse.
func (e *Engine) Excuse(unless Shortage, writes func()) {
	if t := e.trial; t != nil && t.shortage < unless {
		t.in(excused, writes)
	} else {
		writes()
	}
}

func (t *Trial) in(m mode, writes func()) {
	outer := t.mode
	t.mode = m
	writes()
	t.mode = outer
}

// Afterwards runs what must not happen if the last change is undone, such as a line in the log: at once, or
// when the trial is kept.
func (e *Engine) Afterwards(do func()) {
	if e.trial == nil {
		do()
	} else {
		e.trial.afterwards = append(e.trial.afterwards, do)
	}
}
