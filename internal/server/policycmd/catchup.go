package policycmd

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file moves usage at a caller's next call, after a change that no command on the caller has made: an edit of the file,
// or the end of a temporary assignment.

// isBehind reports whether a call's limits may lack usage or top-ups that the caller has under earlier rules.
func (c *Check) isBehind() bool {
	if c.hasStrayTopUp || c.hasCut {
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
	m.sparesPlans = m.sparesPlans || c.namesPlan
	for i := range c.limits {
		l, key := &c.limits[i], &c.requests[i].Key
		changed := change{policy: c.parts[l.part].policy, to: l.Limit, key: key}
		if !l.Concurrent && (c.hasStrayTopUp || !c.engine.Live(*key)) {
			m.move(&changed)
		}
		var endedAt int64
		if endedAt, m.as = m.as.TakeCut(l.Limit, m.Now); endedAt != 0 && !l.Rule.Window && !l.Concurrent {
			m.cut(&changed, endedAt)
		}
	}
	for i := 0; len(m.as) > 0 && i < len(c.parts); i++ {
		m.as = m.Follow(m.as, c.parts[i].policy)
	}
	if slices.EqualFunc(as, m.as, isSameAssignment) {
		return false
	}
	fitting, _ := m.as.Fit() // only notes were added
	m.write(func() { storeAssignments(c.engine, c.key, fitting) })
	w.counterChanges-- // the call counts all its changes as those of counters, and other calls of its batch must notice this one
	return true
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

// catchUpPolicy is catchUp for a command that decides on no call. It uses the worker's Check, which begin has given the caller,
// and returns the assignments as they are then.
func (s *Service) catchUpPolicy(w *worker, p part, as policy.Assignments) (_ policy.Assignments, err error) {
	c := &w.check
	c.parts, c.engine = append(c.parts[:0], p), w.shard.Engine()
	if err = s.choose(c, &w.resolver, as); err != nil {
		return nil, err
	}
	if w.noteSuffixes(c); c.isBehind() && s.catchUp(w, c, as) {
		return readAssignments(c.engine, &c.key)
	}
	return as, nil
}

func isSameAssignment(a, b limitstate.Assignment) bool {
	return a.EndMillis == b.EndMillis && bytes.Equal(a.Subject, b.Subject) && bytes.Equal(a.Value, b.Value)
}

// standingAfterMove returns how a fixed window that has no counter will stand once its usage has moved. It changes nothing.
func (s *Service) standingAfterMove(
	w *worker, file *loaded, prefix *engine.Key, as policy.Assignments, p *policy.Policy, l *policy.Limit,
) (standing gcra.Standing) {
	m, key := s.newMover(w, file, prefix, nil, as), s.counterKey(prefix, l.KeySuffix)
	if m.engine.Live(key) {
		return standing
	}
	if _, fullest := m.sources(&change{policy: p, to: l, key: &key}); fullest != nil {
		as, used := m.Carry(as, fullest.count, l)
		limit := w.resolver.Reachable(file.Set, p, []byte(l.Name), m.Follow(as, p), m.Now).Arguments.Count
		standing = gcra.Standing{Limit: limit, Remaining: max(0, limit-used), Owed: max(0, used-limit)}
	}
	return standing
}
