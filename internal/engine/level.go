package engine

import (
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/keyspace"
)

// This file keeps each key's eviction.Level in the two bits of its keyspace.Use.

// useOf returns the bits that stand for a level. levelIn reverses it.
func useOf(level eviction.Level) keyspace.Use { return keyspace.Use(level) }
func levelIn(use keyspace.Use) eviction.Level { return eviction.Level(use) }

func levelAfter(d *gcra.Decision) eviction.Level { return eviction.LevelOf(d.Limit, d.Remaining) }

// A levelSink is a sink that passes levels on, so that they outlast a restart and a failover.
type levelSink interface {
	// ReadLevelsFrom gets the place that has the key's level during each Set and SetString.
	ReadLevelsFrom(level *eviction.Level)
}

// noteDecision records a decision that may not be carried out. A refusal tells how the key stands, which
// is news if its limit was lowered.
func (e *Engine) noteDecision(key *Key, entry keyspace.Entry, decision *gcra.Decision) {
	e.recent.Note(key.Hash)
	if decision.Limited {
		markRefused(entry, decision)
	}
}

func markRefused(entry keyspace.Entry, decision *gcra.Decision) {
	if entry.Exists() {
		entry.Mark(useOf(levelAfter(decision)))
	}
}

// VisitedLevel returns the level of the key that ScanSegmentValues is visiting with that value.
func (e *Engine) VisitedLevel(db int, v Value) eviction.Level {
	if v.IsTAT() {
		return levelIn(e.databases[db].VisitedUse())
	}
	return levelIn(e.strings[db].VisitedUse())
}
