package policy

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file has the note on when a temporary plan or override ends. The usage moves at the caller's next command, which may come
// days later, and must then count as of that end. So the note keeps the stored value alive, with the assignment that has ended,
// for as long as the usage can last. That command removes both. The note's value is the end in Unix ms.

// NoteEnds gives a note to each temporary plan and override, and removes those of assignments that have been taken back.
func (ac Account) NoteEnds(as Assignments) Assignments {
	as = as.WithoutEnds()
	for _, a := range as {
		until := int64(0)
		for _, l := range ac.limitsOf(a) {
			until = max(until, emptyAt(l, a.EndMillis))
		}
		if until > a.EndMillis {
			as = as.With(limitstate.Assignment{
				Subject: append([]byte(endSubject), a.Subject...), Value: strconv.AppendInt(nil, a.EndMillis, 10), EndMillis: until,
			})
		}
	}
	return as
}

// maxNotedMillis is in the year 2128, so that a period beyond it can still be told in nanoseconds. Lasting is later.
const maxNotedMillis = 5_000_000_000_000

// limitsOf returns the limits that a temporary plan or override gives, and nil for any other assignment. A plan's
// inherited limits are among them, since an edit of the file can make them its own.
func (ac Account) limitsOf(a limitstate.Assignment) (limits []*Limit) {
	switch policyName, name, isOverride := Overridden(a.Subject); {
	case a.EndMillis > maxNotedMillis:
	case isOverride && ac.Set.Policy(policyName) != nil:
		if l := ac.Resolver.Override(ac.Set.Policy(policyName), nil, name, a.Value); l != nil {
			limits = append(limits, l)
		}
	case string(a.Subject) == PlanSubject:
		for _, p := range ac.Set.Policies {
			limits = append(limits, p.Plan(a.Value)...)
		}
	}
	return limits
}

// emptyAt returns when a limit's counter is empty at the latest, under any billing day, if it is last used at that time. Both
// are Unix ms. Only the debt of a bucket can last longer.
func emptyAt(l *Limit, lastUse int64) int64 {
	switch {
	case l.Rule.Calendar != nil:
		return lastUse + 1100*int64(periodSeconds(&l.Arguments)) // a tenth more, for long months and changes of the clocks
	case l.Rule.Window:
		return lastUse + 2*l.Rule.Period.Milliseconds() // as a sliding counter is
	case l.Rule.Count == 0 || l.Concurrent:
		return lastUse
	}
	return lastUse + int64(float64(l.Rule.Burst)*float64(l.Rule.Period.Milliseconds())/float64(l.Rule.Count))
}

// WithoutEnds returns a copy without the notes on ends.
func (as Assignments) WithoutEnds() Assignments {
	return slices.DeleteFunc(slices.Clone(as), func(a limitstate.Assignment) bool { return bytes.HasPrefix(a.Subject, []byte(endSubject)) })
}

// isDueEnd reports whether an assignment is the note on an end that has passed.
func isDueEnd(a *limitstate.Assignment, now int64) bool {
	return bytes.HasPrefix(a.Subject, []byte(endSubject)) && number(a.Value) <= now/nanosPerMilli
}

// HasDueEnd reports whether usage has yet to follow the end of a temporary assignment.
func (as Assignments) HasDueEnd(now int64) bool {
	return slices.ContainsFunc(as, func(a limitstate.Assignment) bool { return isDueEnd(&a, now) })
}

// EachEnd visits the ends that have passed, the earliest first, with the assignments on either side and the time in Unix ns.
// stored also has the assignments that have ended.
func (as Assignments) EachEnd(stored Assignments, now int64, visit func(before, after Assignments, at int64)) {
	var ends []int64
	before := as
	for _, a := range stored {
		if note := as.Find(endSubject + string(a.Subject)); note != nil && isDueEnd(note, now) && number(note.Value) == a.EndMillis {
			before, ends = before.With(a), append(ends, a.EndMillis)
		}
	}
	slices.Sort(ends)
	for _, end := range slices.Compact(ends) {
		after := slices.DeleteFunc(slices.Clone(before), func(a limitstate.Assignment) bool { return a.EndMillis == end })
		visit(before, after, end*nanosPerMilli)
		before = after
	}
}
