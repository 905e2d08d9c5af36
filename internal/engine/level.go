package engine

import (
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
)

// This file tells short keys from long ones, and keeps each key's eviction.Level in the two bits of its keyspace.Use.

// ShortLife is the longest period of a short limit.
const ShortLife = time.Hour

// KeepLongLimits says whether only the keys of short limits may be evicted. When that begins, nothing
// says which keys those are, so each counts as long until a short limit writes it.
func (e *Engine) KeepLongLimits(keeps bool) {
	if keeps == e.keepsLong {
		return
	}
	e.keepsLong, e.census, e.choice = keeps, census{}, choice{}
	for db := 0; keeps && db < Databases; db++ {
		e.databases[db].UnmarkAll()
		if e.strings[db] != nil {
			e.strings[db].UnmarkAll()
		}
	}
}

// isShort reports whether a limit's period is ShortLife at most, and a bucket also regains its burst in that time.
func isShort(l *gcra.Limit) bool {
	most := int64(ShortLife / time.Second)
	if l.Unit == gcra.Milliseconds {
		most = ShortLife.Milliseconds()
	}
	switch {
	case l.Window:
		return l.Calendar == nil && l.Period <= most
	case l.MaxBurst <= l.Count:
		return l.Period <= most
	}
	return l.Period <= most && float64(l.MaxBurst)*float64(l.Period) <= float64(most)*float64(l.Count)
}

// endsSoon reports whether an expiry, in Unix milliseconds, is within ShortLife.
func (e *Engine) endsSoon(expiryMillis int64) bool {
	return expiryMillis <= TATValue(e.now+int64(ShortLife)).ExpiryMillis
}

// levelAfter returns the level of a key that a decision has charged. It is for setLevel, which
// drops eviction.Short unless long limits are kept.
func (e *Engine) levelAfter(limit *gcra.Limit, d *gcra.Decision) eviction.Level {
	if e.keepsLong && !isShort(limit) {
		return eviction.Unknown
	}
	return eviction.LevelOf(d.Limit, d.Remaining) | eviction.Short
}

// byExpiry stands for the level of a value that comes without a limit. It is short if it ends soon, unless
// it continues a long one: a daily counter may be given its expiry anew in its last hour.
const byExpiry = 2 * eviction.Short

// levelByExpiry resolves byExpiry. The former expiry is NoExpiry if the key had none, or was not live.
func (e *Engine) levelByExpiry(expiryMillis, formerMillis int64, former keyspace.Use) eviction.Level {
	continuesLong := formerMillis != NoExpiry && former == 0
	if e.keepsLong && e.endsSoon(expiryMillis) && !continuesLong {
		return eviction.Half | eviction.Short // which ranks like Unknown
	}
	return eviction.Unknown
}

// setLevel says which level the key that is being stored gets, and returns its bits.
func (e *Engine) setLevel(level eviction.Level) keyspace.Use {
	if !e.keepsLong {
		level &^= eviction.Short
	} else if level <= eviction.Short {
		level = eviction.Unknown
	}
	e.level = level
	return keyspace.Use(level &^ eviction.Short)
}

// levelIn returns the level that some bits stand for, without eviction.Short.
func levelIn(use keyspace.Use) eviction.Level { return eviction.Level(use) }

// toldLevel is levelIn for others, who get eviction.Short too.
func (e *Engine) toldLevel(use keyspace.Use) eviction.Level {
	if e.keepsLong && use != 0 {
		return levelIn(use) | eviction.Short
	}
	return levelIn(use)
}

// A levelSink is a sink that passes levels on, so that they outlast a restart and a failover.
type levelSink interface {
	// ReadLevelsFrom gets the place that has the key's level during each Set and SetString.
	ReadLevelsFrom(level *eviction.Level)
}

// noteDecision records a decision on a TAT that may not be carried out.
func (e *Engine) noteDecision(key *Key, entry keyspace.Entry, decision *gcra.Decision) {
	e.recent.Note(key.Hash)
	if decision.Limited {
		e.markRefused(key, entry, decision)
	}
}

// noteStateDecision is noteDecision for a limit without a TAT.
func (e *Engine) noteStateDecision(key *Key, entry keyspace.StringEntry, decision *gcra.Decision) {
	e.recent.Note(key.Hash)
	if decision.Limited && e.hasLevel(entry.Entry) {
		e.strings[key.DB].Mark(entry, useAfterRefusal(decision))
	}
}

// markRefused records how a refused key stands, which is news if its limit was lowered.
func (e *Engine) markRefused(key *Key, entry keyspace.Entry, decision *gcra.Decision) {
	if use := useAfterRefusal(decision); use != entry.Use() && e.hasLevel(entry) {
		e.databases[key.DB].Mark(entry, len(key.Bytes), use)
	}
}

// hasLevel reports whether an entry exists, and can get another level without ceasing to be kept.
func (e *Engine) hasLevel(entry keyspace.Entry) bool {
	return entry.Exists() && (!e.keepsLong || entry.Use() != 0)
}

func useAfterRefusal(d *gcra.Decision) keyspace.Use {
	return keyspace.Use(eviction.LevelOf(d.Limit, d.Remaining))
}

// LevelOf returns the level of a live key.
func (e *Engine) LevelOf(key Key) eviction.Level {
	entry, _, _ := e.findStored(&key)
	return e.toldLevel(entry.Use())
}

// VisitedLevel returns the level of the key that ScanSegmentValues is visiting with that value.
func (e *Engine) VisitedLevel(db int, v Value) eviction.Level {
	if v.IsTAT() {
		return e.toldLevel(e.databases[db].VisitedUse())
	}
	return e.toldLevel(e.strings[db].VisitedUse())
}
