package engine

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/keyspace"
)

// This file keeps short-lived state from one sink, the AOF, for aof-min-ttl.
//
// A change is skipped only if it adds tokens to what the key had, or the key had nothing. So whatever
// the sink has of the key is never stricter than the key is, and does not outlive it. All effects are
// absolute, so the next one that the sink gets makes up for those that it missed.

// skipping is the state of SkipShortLived.
type skipping struct {
	minTTLNanos int64 // 0: nothing is skipped
	sink        Effects
	others      fanOut       // the sinks that are told of everything
	untilNanos  int64        // no skipped state counts beyond this
	recent      *recentSkips // nil until something is skipped
}

// SkipShortLived stops telling an attached sink of calls that only take tokens, if their limit will be
// whole again within minTTLNanos. A window whose period is longer than that is never skipped, not even
// in its last seconds. With 0 the sink is told of everything again, but TellSkipped has to make up for
// the past. It must be called with a nil sink and 0 when the sink is detached.
func (e *Engine) SkipShortLived(sink Effects, minTTLNanos int64) {
	if sink != e.skip.sink {
		e.skip = skipping{}
	}
	e.skip.sink, e.skip.minTTLNanos = sink, minTTLNanos
	e.setSinks(e.sinks)
}

// chooseOthers must be called whenever the sinks change.
func (s *skipping) chooseOthers(sinks fanOut) {
	s.others = nil
	if s.minTTLNanos > 0 {
		s.others = slices.DeleteFunc(slices.Clone(sinks), func(sink Effects) bool { return sink == s.sink })
	}
}

// decided is stored for a TAT that a call on a limit has stored.
func (e *Engine) decided(key *Key, limit *gcra.Limit, quantity, before int64, decision *gcra.Decision) {
	e.stats.Changes++
	if e.effects != nil {
		e.tellDecided(key, limit, quantity, before, decision)
	}
}

// tellDecided is apart from decided so that an engine without sinks saves the call.
func (e *Engine) tellDecided(key *Key, limit *gcra.Limit, quantity, before int64, decision *gcra.Decision) {
	e.hasAdded = before <= e.now
	tatNanos := decision.TAT
	// A window counts a nanosecond for each token. A longer step has replaced another period's state.
	onlyAdds := quantity > 0 && tatNanos > before && (!limit.Window || before <= e.now || tatNanos-before <= quantity)
	isSkipped := onlyAdds && tatNanos-e.now <= e.skip.minTTLNanos && (!limit.Window || e.isShortWindow(limit))
	if !isSkipped {
		e.effects.Set(key.DB, key.Hash, key.Bytes, tatNanos)
		return
	}
	e.noteSkipped(key, tatNanos, tatNanos)
	for _, sink := range e.skip.others {
		sink.Set(key.DB, key.Hash, key.Bytes, tatNanos)
	}
}

func (e *Engine) isShortWindow(limit *gcra.Limit) bool {
	mostMillis := e.skip.minTTLNanos / nanosPerMilli
	if limit.Unit == gcra.Milliseconds {
		return limit.Calendar == nil && limit.Period <= mostMillis
	}
	return limit.Calendar == nil && limit.Period <= mostMillis/1000
}

// writeCounter is writeState for a call on a sliding counter or a log.
func (e *Engine) writeCounter(key *Key, entry keyspace.StringEntry, limit *gcra.Limit, quantity int64, decision *gcra.Decision) {
	end, onlyAdds := e.change.EndNanos, e.change.Write == gcra.Store && quantity > 0
	isSkipped := onlyAdds && end-e.now <= e.skip.minTTLNanos && e.isShortWindow(limit) && e.continues(key, entry, limit)
	if !isSkipped {
		e.writeState(key, entry, e.levelAfter(limit, decision))
		return
	}
	expiryMillis := TATValue(end).ExpiryMillis
	e.noteSkipped(key, expiryMillis, end)
	e.storeString(key, entry, e.change.Value, expiryMillis, e.levelAfter(limit, decision), e.skip.others)
}

// continues reports whether the key has no state, or one that expires when this limit would let it.
// Any other was left by another period, or has got its expiry from a client.
func (e *Engine) continues(key *Key, entry keyspace.StringEntry, limit *gcra.Limit) bool {
	if !e.lives(entry) {
		return true
	}
	s, err := limitstate.Standing(e.strings[key.DB].Data(entry), e.now, limit)
	return err == nil && s.FullNanos > 0 && TATValue(e.now+int64(s.FullNanos)).ExpiryMillis == *entry.Value()
}

// noteSkipped counts and remembers a skipped state.
func (e *Engine) noteSkipped(key *Key, deadline, endNanos int64) {
	e.stats.Skipped++
	e.skip.untilNanos = max(e.skip.untilNanos, endNanos)
	if e.skip.recent == nil {
		e.skip.recent = new(recentSkips)
	}
	e.skip.recent.add(fingerprintOf(key.DB, key.Hash, deadline))
}

// maybeSkipped reports whether a live value is of a kind that is skipped, and ends early enough.
func (e *Engine) maybeSkipped(v Value) bool {
	if v.IsTAT() {
		return v.TATNanos <= e.skip.untilNanos
	}
	if v.ExpiryMillis > e.skip.untilNanos/nanosPerMilli+1 {
		return false
	}
	kind := limitstate.KindOf(v.Bytes)
	return kind == limitstate.Sliding || kind == limitstate.Log
}

// WasSkipped reports whether a key's live value is known to have been skipped, so that a new copy for
// the sink can do without it.
func (e *Engine) WasSkipped(db int, key []byte, v Value) bool {
	if e.skip.recent == nil || !e.maybeSkipped(v) {
		return false
	}
	deadline := v.TATNanos
	if !v.IsTAT() {
		deadline = v.ExpiryMillis
	}
	return e.skip.recent.has(fingerprintOf(db, e.hasher.Sum(key), deadline))
}

// TellSkipped tells the sink of SkipShortLived of every live key that it may have missed. Unless there
// is none, it walks over all keys, and calls afterPiece after each 2,016 at most.
func (e *Engine) TellSkipped(afterPiece func()) {
	for db := 0; db < Databases && e.skip.untilNanos > e.now; db++ {
		tell := func(key []byte, v Value) {
			if e.maybeSkipped(v) {
				e.tellSink(Key{DB: db, Hash: e.hasher.Sum(key), Bytes: key}, v, e.VisitedLevel(db, v))
			}
		}
		for cursor, done := uint64(0), false; !done; done = cursor == 0 {
			cursor = e.ScanSegmentValues(db, cursor, tell)
			afterPiece()
		}
	}
	e.skip.untilNanos, e.skip.recent = 0, nil
}

// tellSink tells the sink of SkipShortLived of a key's value.
func (e *Engine) tellSink(key Key, v Value, level eviction.Level) {
	e.level = level
	if v.IsTAT() {
		e.skip.sink.Set(key.DB, key.Hash, key.Bytes, v.TATNanos)
	} else {
		e.skip.sink.SetString(key.DB, key.Hash, key.Bytes, v.Bytes, v.ExpiryMillis)
	}
}
