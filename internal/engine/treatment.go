package engine

import "math"

// A Treatment says how some writes differ from those of a usual call. Treatments can be combined with |, but only one of
// Optional, Urgent and Excused.
type Treatment uint8

// The treatments. The first three say what becomes of a write that lacks room, which otherwise fails the open UndoLog. They
// hold for all engines of that undo log, and an inner one replaces an outer one.
const (
	// Optional writes are left out if they lack room.
	Optional Treatment = 1 << iota
	// Urgent writes get room unless the shortage is ForBlocks.
	Urgent
	// Excused writes always get room.
	Excused
	// Durable writes all reach the sink of SkipShortLived.
	Durable
	// Uncounted writes charge tokens that no call has brought, so neither the rankings nor Stats.Allowed have them.
	Uncounted
	// Supposed writes get room, and are undone at the end. No sink hears of them, so a command that only reads can see what
	// a write would make of the keys. Another undo log may be open meanwhile.
	Supposed
	// Vouched writes are those of a call that names an assigned caller. Its tickets and permits get the room of assigned
	// callers, and the counters of its other callers get that of known callers. It holds for all engines of the undo log.
	Vouched
)

// Treat runs writes under a treatment, in addition to those of any outer call. It returns false if one has found no room.
func (e *Engine) Treat(how Treatment, writes func()) (isWritten bool) {
	if how&Durable != 0 {
		minTTLNanos := e.skip.minTTLNanos
		e.skip.minTTLNanos = 0
		defer func() { e.skip.minTTLNanos = minTTLNanos }()
	}
	if how&Uncounted != 0 {
		allowed, left := e.stats.Allowed, e.sampler.left
		e.sampler.left = math.MaxInt64
		defer func() { e.stats.Allowed, e.sampler.left = allowed, left }()
	}
	if how&Supposed != 0 {
		outer, own := e.undo, &UndoLog{shortage: ForNewKeys, treatment: Excused}
		own.Join(e)
		defer func() {
			own.hasFailed = own.HasWrites()
			own.End()
			e.undo = outer
		}()
	}
	u := e.undo
	if u == nil {
		writes()
		return true
	}
	outer, wasVouched, refusals := u.treatment, u.isVouched, u.refusals
	u.isVouched = wasVouched || how&Vouched != 0
	switch {
	case how&Optional != 0:
		u.treatment = Optional
	case how&Excused != 0, how&Urgent != 0 && u.shortage < ForBlocks:
		u.treatment = Excused
	}
	writes()
	u.treatment, u.isVouched = outer, wasVouched
	return u.refusals == refusals
}
