package policy

import (
	"bytes"
	"fmt"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// NoteNewCounts completes a change of the plan, the billing day or an override. For each limit that
// leaves a counter with usage, it notes that the new counter lacks the calls until now, so that their
// refunds are not taken from it. The note ends when the new counter takes no such refund anyway.
func (ac Account) NoteNewCounts(before, after Assignments) Assignments {
	nowMillis := ac.Now / nanosPerMilli
	// A file can have 20,000 limits, so the billing day is applied only to those that the change can affect.
	oldCycle, from := before.cutCycle()
	cycle, to := after.cutCycle()
	var was []*Limit
	for _, p := range ac.Set.Policies {
		was = append(was[:0], ac.Resolver.Choose(ac.Set, p, nil, from, ac.Now).Limits...)
		choice := ac.Resolver.Choose(ac.Set, p, nil, to, ac.Now)
		for _, l := range choice.Limits {
			old, _ := Named(was, []byte(l.Name))
			if old == nil || !l.Rule.Window || bytes.Equal(oldCycle, cycle) && countAlike(old, l) {
				continue
			}
			if old = ac.Resolver.onCycle(&choice, old, oldCycle); ac.Used(old) == 0 {
				continue
			}
			if l = ac.Resolver.onCycle(&choice, l, cycle); SameCounter(old, l) {
				continue
			}
			subject, since := missedSubject+l.Policy+":"+l.Name, int64(0)
			if note := before.Find(subject); note != nil && ac.Used(l) > 0 { // it returns to a counter
				_, since, _ = readMissed(note)
			}
			end := nowMillis + 2*l.Rule.Period.Milliseconds() // a sliding counter lasts for two periods
			if l.Rule.Calendar != nil {
				end = endOf(l.Rule.Calendar, ac.Now)
			}
			value := fmt.Appendf(nil, "%d %d %s", since, nowMillis, countOf(l))
			after = after.With(limitstate.Assignment{Subject: []byte(subject), Value: value, EndMillis: end})
			if len(after) > limitstate.MaxAssignments {
				return after // there is no room for more
			}
		}
	}
	return after
}

// cutCycle returns the billing day, or nil, and the other assignments.
func (as Assignments) cutCycle() (cycle []byte, others Assignments) {
	if a := as.Find(CycleSubject); a != nil {
		cycle = a.Value
	}
	return cycle, as.Without(CycleSubject)
}

// countOf names a window's counter in a note. Unlike periodOf, it tells those outside the calendar apart.
func countOf(l *Limit) string {
	if l.Rule.Calendar == nil {
		return shapeOf(l.Rule)
	}
	return periodOf(l)
}

// Missed reports whether a call at that time, in Unix ns, was counted in another counter than the limit's.
func (as Assignments) Missed(l *Limit, at int64) bool {
	if len(as) == 0 || !l.Rule.Window {
		return false
	}
	note := as.Find(missedSubject + l.Policy + ":" + l.Name)
	if note == nil {
		return false
	}
	since, until, period := readMissed(note)
	return since <= at/nanosPerMilli && at/nanosPerMilli < until && (string(period) == countOf(l) || isPeriodOf(period, l))
}

func readMissed(note *limitstate.Assignment) (since, until int64, period []byte) {
	first, rest := cutWord(note.Value)
	second, period := cutWord(rest)
	return number(first), number(second), period
}
