package policycmd

import (
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
)

// This file has what the commands do differently while memory is short. The server then runs them under an
// engine.UndoLog, which undoes a call that needs more room than there is.

// LongLimits returns how many limits of over an hour the policies have, and how many bytes one caller's counters of them all
// take without its prefix. A limit counts once, by the plan in which it takes the most.
func (s *Service) LongLimits() (limits, bytes int) {
	file := s.current.Load()
	largest := make([]int, len(file.Names))
	for _, p := range file.Policies {
		for _, l := range p.Lines() {
			largest[l.Index] = max(largest[l.Index], keptBytesOf(l))
		}
	}
	for _, own := range largest {
		limits, bytes = limits+min(own, 1), bytes+own
	}
	return limits, bytes
}

func keptBytesOf(l *policy.Limit) int {
	if l.Concurrent { // its key lasts only as long as a request
		return 0
	}
	return engine.CounterBytes(&l.Arguments, len(l.KeySuffix))
}

// treatmentOf returns that of a call of triples, whose callers' limits are chosen.
func treatmentOf(checks []*Check) engine.Treatment {
	if slices.ContainsFunc(checks, func(c *Check) bool { return c.engine.Vouches(&c.key) }) {
		return engine.Vouched
	}
	return 0
}

// MayNeedRoom reports whether a prepared call needs an undo log.
func (s *Service) MayNeedRoom(c *Check) bool {
	if c.whole != nil || !s.IsPlain(c) {
		return true
	}
	for i := range c.limits {
		if r := &c.requests[i]; c.limits[i].Ban > 0 || c.engine.MayNeedRoom(&r.Key, &r.Limit) {
			return true
		}
	}
	return false
}

// findRoom reports whether the counters of a call that has passed have room, before any is written or
// counted. A quantity of 0 needs that too, since it asks whether the caller can be charged afterwards.
func findRoom(checks []*Check) bool {
	for _, c := range checks {
		for i := range c.limits {
			if l := &c.limits[i]; !l.Shadow && !l.Concurrent && !c.engine.FindsRoom(&c.requests[i]) {
				return false
			}
		}
	}
	return true
}

// write runs the change of the i-th limit. A shadow limit refuses no call, so it counts nothing if it lacks room.
func (c *Check) write(i int, change func()) {
	if !c.limits[i].Shadow {
		change()
	} else if !c.engine.Treat(engine.Optional, change) {
		c.decisions[i].Write = gcra.Keep
	}
}

// logAfterwards writes a line to the log, unless the change that it tells of is undone.
func logAfterwards(e *engine.Engine, log func(format string, args ...any), line string) {
	e.OnCommit(func() { log("%s", line) })
}
