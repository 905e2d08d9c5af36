package policy

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file has the note on when a temporary plan or override ends. Usage moves at the caller's next call, which may come days
// after that end, and must then count as of the end. The note's value is the end in Unix ms. It lasts as long as the usage can.
// If the end lowers only a bucket's burst, no key shows that, so the limit gets a note of its own, which that call removes.

// NoteEnds gives a note to each temporary plan and override whose end will move usage, and removes those of assignments that
// have been taken back.
func (ac Account) NoteEnds(as Assignments) Assignments {
	as = slices.DeleteFunc(slices.Clone(as), func(a limitstate.Assignment) bool {
		isOnEnd := bytes.HasPrefix(a.Subject, []byte(endSubject)) || bytes.HasPrefix(a.Subject, []byte(cutSubject))
		return isOnEnd && number(a.Value) > ac.Now/nanosPerMilli
	})
	for _, a := range as {
		_, _, isOverride := Overridden(a.Subject)
		if a.EndMillis > maxNotedMillis || !isOverride && string(a.Subject) != PlanSubject {
			continue
		}
		note := limitstate.Assignment{Subject: append([]byte(endSubject), a.Subject...), Value: strconv.AppendInt(nil, a.EndMillis, 10)}
		ac.EachChange(as, as.WithoutLike(a), func(*Limit) bool { return true }, func(_ *Policy, from, to *Limit) {
			if until := emptyAt(from, a.EndMillis); from.KeySuffix != to.KeySuffix {
				note.EndMillis = max(note.EndMillis, until)
			} else {
				as = as.With(limitstate.Assignment{Subject: []byte(cutSubjectOf(to)), Value: note.Value, EndMillis: until})
			}
		})
		if note.EndMillis > a.EndMillis {
			as = as.With(note)
		}
	}
	return as
}

// maxNotedMillis is in the year 2128, so that a period beyond it can still be told in nanoseconds. Lasting is later.
const maxNotedMillis = 5_000_000_000_000

// emptyAt returns when a limit's counter is empty at the latest if it is last used at that time, both in Unix ms.
func emptyAt(l *Limit, lastUse int64) int64 {
	switch {
	case l.Rule.Calendar != nil:
		return endOfNext(*l.Rule.Calendar, lastUse-1)
	case l.Rule.Window:
		return lastUse + 2*l.Rule.Period.Milliseconds() // as a sliding counter is
	case l.Rule.Count == 0:
		return lastUse
	}
	return lastUse + int64(float64(l.Rule.Burst)*float64(l.Rule.Period.Milliseconds())/float64(l.Rule.Count))
}

// LastEnd returns when a temporary plan, or a temporary override of that limit, last ended, in Unix ns, or 0 if there is no note.
func (as Assignments) LastEnd(l *Limit, now int64) (end int64) {
	if len(as) == 0 {
		return 0
	}
	for _, subject := range [...]string{PlanSubject, limitSubject + l.Policy + ":" + l.Name} {
		if note := as.Find(endSubject + subject); note != nil && number(note.Value) <= now/nanosPerMilli {
			end = max(end, number(note.Value)*nanosPerMilli)
		}
	}
	return end
}

func cutSubjectOf(l *Limit) string { return cutSubject + l.Policy + ":" + l.Name }

// isDueCut reports whether an assignment is the note on an end that has passed, and has lowered a burst in that policy.
func isDueCut(a *limitstate.Assignment, p *Policy, now int64) bool {
	names, isCut := bytes.CutPrefix(a.Subject, []byte(cutSubject))
	return isCut && bytes.HasPrefix(names, []byte(p.Name+":")) && number(a.Value) <= now/nanosPerMilli
}

// TakeCut returns when the end of a temporary assignment has lowered a limit's burst, in Unix ns, and the assignments without
// the note of that. The time is 0 if there is no such end.
func (as Assignments) TakeCut(l *Limit, now int64) (at int64, after Assignments) {
	if len(as) == 0 {
		return 0, as
	}
	note := as.Find(cutSubjectOf(l))
	if note == nil || number(note.Value) > now/nanosPerMilli {
		return 0, as
	}
	return number(note.Value) * nanosPerMilli, as.WithoutLike(*note)
}
