package engine

import "github.com/cellserver/cellserver/expiry"

// sweep is the progress of the sweep of one table.
type sweep struct {
	pacer  expiry.Pacer
	cursor uint64
}

// sweeps are those of the two tables of a database.
type sweeps struct{ tats, strings sweep }

// A sweptTable is either kind of table.
type sweptTable interface {
	Len() int
	Sweep(cursor uint64, now int64, budget int) (next uint64, looked, removed int)
}

// Sweep reclaims dead entries: a bounded number, which is small unless the caller is idle. It also returns unused memory to the
// system, bit by bit. It reports whether there is more to do at once; only an idle caller should do so.
func (e *Engine) Sweep(idle bool) (more bool) {
	e.dropIdleCensus()
	more = e.continueReview(idle)
	for db, table := range e.databases {
		more = more || table.GiveBack() // one table per call is enough
		if table.Len() > 0 {
			more = e.sweepTable(table, &e.sweeps[db].tats, e.now, idle) || more
		}
		if e.indexes[db] != nil {
			e.sweepIndex(db)
		}
		if strings := e.strings[db]; strings != nil {
			more = more || strings.GiveBack()
			if strings.Len() > 0 {
				more = e.sweepTable(strings, &e.sweeps[db].strings, e.stringClock(), idle) || more
			}
		}
	}
	return more
}

// sweepTable gives a table its turn. clock is the time in the unit of the table's deadlines.
func (e *Engine) sweepTable(table sweptTable, s *sweep, clock int64, idle bool) (behind bool) {
	budget, behind := s.pacer.Budget(e.now, table.Len(), idle)
	if budget == 0 {
		return false
	}
	e.sweepSome(table, s, clock, budget)
	return behind
}

func (e *Engine) sweepSome(table sweptTable, s *sweep, clock int64, budget int) (looked, removed int) {
	before := table.Len()
	s.cursor, looked, removed = table.Sweep(s.cursor, clock, budget)
	s.pacer.Swept(looked, removed, s.cursor == 0)
	expired := before - table.Len() // with those that a shrinking table has dropped
	e.stats.Expired += uint64(expired)
	e.noteRemoved(expired)
	return looked, removed
}

// Reclaim looks at reclaimedKeys of each table in a step. It goes on while one in reclaimShare is dead,
// and otherwise waits for reclaimPause.
const (
	reclaimedKeys = 256
	reclaimShare  = 16
	reclaimPause  = nanosPerMilli
)

// Reclaim is a step of Sweep ahead of its pace, and reports whether another is worth while. It is for a
// caller who refuses keys for lack of room: at the end of a month, most of that room is in dead entries.
func (e *Engine) Reclaim() (more bool) {
	if waited := e.now - e.reclaimedAt; 0 <= waited && waited < reclaimPause {
		return false
	}
	step := func(table sweptTable, s *sweep, clock int64) {
		if table.Len() > 0 {
			looked, removed := e.sweepSome(table, s, clock, reclaimedKeys)
			more = more || removed*reclaimShare >= looked
		}
	}
	for db, table := range e.databases {
		step(table, &e.sweeps[db].tats, e.now)
		if strings := e.strings[db]; strings != nil {
			step(strings, &e.sweeps[db].strings, e.stringClock())
		}
	}
	if !more {
		e.reclaimedAt = e.now
	}
	return more
}
