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

// NoteEnds gives a note to each temporary plan and override whose end can move usage, and removes all others.
func (ac Account) NoteEnds(as Assignments) Assignments {
	as = slices.DeleteFunc(slices.Clone(as), func(a limitstate.Assignment) bool { return isEndNote(&a) })
	for _, a := range as {
		var until int64
		if policyName, name, isOverride := Overridden(a.Subject); isOverride && ac.Set.Policy(policyName) != nil {
			until = ac.overrideMatters(ac.Set.Policy(policyName), name, &a, as)
		} else if string(a.Subject) == PlanSubject {
			for _, p := range ac.Set.Policies {
				until = max(until, planMatters(p, &a, as))
			}
		}
		if until > a.EndMillis {
			as = as.With(limitstate.Assignment{
				Subject: append([]byte(endSubject), a.Subject...), Value: strconv.AppendInt(nil, a.EndMillis, 10), EndMillis: until,
			})
		}
	}
	return as
}

// planMatters is matters for the limits that a plan has in a policy.
func planMatters(p *Policy, a *limitstate.Assignment, as Assignments) (until int64) {
	if a.EndMillis == limitstate.Lasting {
		return 0
	}
	after := p.under(string(as.lasting(a.Subject)))
	for _, l := range p.under(string(a.Value)) {
		next, _ := Named(after, []byte(l.Name))
		until = max(until, matters(l, next, a.EndMillis))
	}
	return until
}

// overrideMatters is matters for an override, and whichever rule may follow it.
func (ac Account) overrideMatters(p *Policy, name []byte, a *limitstate.Assignment, as Assignments) (until int64) {
	l := ac.Resolver.Override(p, nil, name, a.Value)
	if l == nil {
		return 0
	}
	if lasting := as.lasting(a.Subject); lasting != nil {
		return matters(l, ac.Resolver.Override(p, nil, name, lasting), a.EndMillis)
	}
	for _, line := range p.lines {
		if line.Name == l.Name {
			until = max(until, matters(l, line, a.EndMillis))
		}
	}
	return until
}

// maxNotedMillis is in the year 2128, so that a period beyond it can still be told in nanoseconds. Lasting is later.
const maxNotedMillis = 5_000_000_000_000

// matters returns until when the usage can last that has to move if one rule follows another at that end, or 0 if none has to.
// to may be nil. The times are Unix ms.
func matters(from, to *Limit, end int64) (until int64) {
	if to == nil || end > maxNotedMillis || !MovesUsage(from, to) && from.Rule.NamesDay == to.Rule.NamesDay {
		return 0
	}
	if from.Rule.Window == to.Rule.Window && !to.Rule.Window { // a parked bucket may return
		return max(emptyAt(from, end), emptyAt(to, end))
	}
	return emptyAt(from, end)
}

// lasting returns the value of the lasting assignment with that subject, or nil.
func (as Assignments) lasting(subject []byte) []byte {
	for i := range as {
		if as[i].EndMillis == limitstate.Lasting && bytes.Equal(as[i].Subject, subject) {
			return as[i].Value
		}
	}
	return nil
}

// lacksEndNote reports whether an assignment is a plan whose end matters in a policy for longer than a note says, as after an
// edit of the file.
func lacksEndNote(p *Policy, a *limitstate.Assignment, as Assignments) bool {
	if string(a.Subject) != PlanSubject || a.EndMillis == limitstate.Lasting {
		return false
	}
	noted := a.EndMillis
	if note := as.Find(endSubject + PlanSubject); note != nil {
		noted = note.EndMillis
	}
	return planMatters(p, a, as) > noted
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

func isEndNote(a *limitstate.Assignment) bool {
	return bytes.HasPrefix(a.Subject, []byte(endSubject)) || bytes.HasPrefix(a.Subject, []byte(cutSubject))
}

// isDueEnd reports whether an assignment is the note on an end that has passed.
func isDueEnd(a *limitstate.Assignment, now int64) bool {
	return isEndNote(a) && number(a.Value) <= now/nanosPerMilli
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
		_, _, isOverride := Overridden(a.Subject)
		isNoted := func(note limitstate.Assignment) bool {
			return isDueEnd(&note, now) && number(note.Value) == a.EndMillis
		}
		if (isOverride || string(a.Subject) == PlanSubject) && slices.ContainsFunc(as, isNoted) {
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
