package policycmd

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file moves usage at a caller's next command, after a change that no command on the caller has made: an edit of the file,
// or the end of a temporary assignment.

// isBehind reports whether a call's limits may lack usage or top-ups that the caller has under earlier rules.
func (c *Check) isBehind() bool {
	if c.hasDueMove {
		return true
	}
	for i := range c.requests {
		if !c.limits[i].Concurrent && c.engine.HasOnlySiblings(&c.requests[i]) {
			return true
		}
	}
	return false
}

// catchUp brings the counters of a call and the caller's top-ups to the rules that apply now. If that has changed the
// assignments, it returns true, and the limits must be chosen again.
func (s *Service) catchUp(w *worker, c *Check, as policy.Assignments) (hasChangedAssignments bool) {
	m := s.newMover(w, c.file, &c.key, c.caller, as)
	m.applyEnds()
	for i := range c.limits {
		if l, key := &c.limits[i], c.requests[i].Key; !l.Concurrent && (c.hasDueMove || !c.engine.Live(key)) {
			m.move(&change{policy: c.parts[l.part].policy, to: l.Limit, terms: as, key: key, at: m.Now})
		}
	}
	for i := 0; len(m.as) > 0 && i < len(c.parts); i++ {
		m.as = m.Follow(m.as, c.parts[i].policy)
	}
	if c.hasDueMove {
		m.as = m.NoteEnds(m.as)
	}
	if slices.EqualFunc(as, m.as, isSameAssignment) {
		return false
	}
	m.store()
	w.counterChanges-- // the call counts all its changes as those of counters, and other calls of its batch must notice this one
	return true
}

// applyEnds moves the usage of all policies as of the temporary assignments that have ended since the caller's last command.
func (m *mover) applyEnds() {
	if !m.as.HasDueEnd(m.Now) {
		return
	}
	stored, _ := limitstate.DecodeAssignments(nil, slices.Clone(m.engine.PeekString(m.prefix)), 0) // m.as has come from it
	m.as = m.as.WithMonthEndsOf(stored)
	m.as.EachEnd(stored, m.Now, m.moveAll)
	m.as = slices.DeleteFunc(slices.Clone(m.as), func(a limitstate.Assignment) bool { return a.EndMillis <= nowMillis(m.engine) })
	m.as = m.NoteEnds(m.Follow(m.as, nil))
}

// store stores assignments to which only notes were added. An edit of the file can park a counter of every caller, so a full
// server deletes those counters instead.
func (m *mover) store() {
	store := func() {
		m.as, _ = m.as.Fit()
		storeAssignments(m.engine, *m.prefix, m.as)
	}
	if len(m.parked) > 0 && m.engine.Treat(engine.Optional|engine.Durable, store) {
		return
	}
	m.write(func() {
		for _, suffix := range m.parked {
			if m.as.IsParked(suffix) {
				m.engine.Delete(m.service.counterKey(m.prefix, suffix))
				m.as = m.as.Unpark(suffix)
			}
		}
		store()
	})
}

// catchUpChosen is catchUp for a call whose limits resolve has chosen.
func (s *Service) catchUpChosen(w *worker, c *Check) error {
	as, _ := w.decode(c.chosenFor, c.engine) // resolve has found them sound
	if !s.catchUp(w, c, as) {
		return nil
	}
	c.isChosen = false
	return s.resolve(w, c)
}

// catchUpPolicies is catchUp for a command that decides on no call. It uses the worker's Check, which begin has given the caller,
// and returns the assignments as they are then. Without a policy, it applies only the ends of temporary assignments.
func (s *Service) catchUpPolicies(w *worker, as policy.Assignments, parts ...part) (_ policy.Assignments, err error) {
	c := &w.check
	c.parts, c.engine = append(c.parts[:0], parts...), w.shard.Engine()
	if err = s.choose(c, &w.resolver, as); err != nil {
		return nil, err
	}
	if w.noteSuffixes(c); (as.HasDueEnd(c.engine.Now()) || c.isBehind()) && s.catchUp(w, c, as) {
		return readAssignments(c.engine, &c.key)
	}
	return as, nil
}

func isSameAssignment(a, b limitstate.Assignment) bool {
	return a.EndMillis == b.EndMillis && bytes.Equal(a.Subject, b.Subject) && bytes.Equal(a.Value, b.Value)
}
