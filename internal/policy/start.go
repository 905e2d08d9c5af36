package policy

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file has the note on a count that began within a day of a change of its rule. Its value is "month start period":
// when the count's month began and when the count did, in Unix ms, and the period that the limit had after the change.
// Release 1.0.0 began a new count at every change and kept the old counter. Its note on that has a month of 0.

func startSubjectOf(l *Limit) string { return startSubject + l.Policy + ":" + l.Name }

// withStart notes that a limit's count began at start, in a month that began at month. The note lasts until end. All are Unix ns.
func (as Assignments) withStart(l *Limit, month, start, end int64) Assignments {
	if note := as.Find(startSubjectOf(l)); note != nil { // a fresh month that moves on keeps its later start
		_, earlier, _ := readStart(note)
		start, end = max(start, earlier*nanosPerMilli), max(end, note.EndMillis*nanosPerMilli)
	}
	value := fmt.Appendf(nil, "%d %d %s", month/nanosPerMilli, start/nanosPerMilli, countOf(l))
	return as.With(limitstate.Assignment{Subject: []byte(startSubjectOf(l)), Value: value, EndMillis: end / nanosPerMilli})
}

// monthOfCount returns when the month of a limit's count began, in Unix ns, or 0 if there is no note of that.
func (as Assignments) monthOfCount(l *Limit) int64 {
	if len(as) == 0 {
		return 0
	}
	note := as.Find(startSubjectOf(l))
	if note == nil {
		return 0
	}
	month, _, _ := readStart(note)
	return month * nanosPerMilli
}

// HasFreshMonth reports whether a limit's count has come from a month that began within the last 24 hours, so that no
// further change starts it at 0.
func (ac Account) HasFreshMonth(as Assignments, l *Limit) bool {
	began := as.monthOfCount(l)
	return began != 0 && began > ac.Now-int64(freshFor)
}

// WithFreshMonth makes HasFreshMonth true, for assignments that were read from CL.USAGE and so lack the notes.
func (ac Account) WithFreshMonth(as Assignments, l *Limit) Assignments {
	return as.withStart(l, ac.Now, ac.Now, ac.Now+int64(freshFor))
}

// countOf names a window's counter in a note. Unlike periodOf, it tells those outside the calendar apart.
func countOf(l *Limit) string {
	if l.Rule.Calendar == nil {
		return shapeOf(l.Rule)
	}
	return periodOf(l)
}

// Missed reports whether a call at that time, in Unix ns, lies in the limit's period but came before its count began.
func (as Assignments) Missed(l *Limit, at int64) bool {
	if len(as) == 0 || !l.Rule.Window {
		return false
	}
	note := as.Find(startSubjectOf(l))
	if note == nil {
		return false
	}
	month, start, period := readStart(note)
	return month <= at/nanosPerMilli && at/nanosPerMilli < start && isCountOf(period, l)
}

func isCountOf(period []byte, l *Limit) bool {
	return string(period) == countOf(l) || isPeriodOf(period, l)
}

// BeganAnew reports whether release 1.0.0 has begun the limit's count at 0, so that the usage in its other counters is over.
func (as Assignments) BeganAnew(l *Limit) bool {
	if len(as) == 0 || !l.Rule.Window {
		return false
	}
	note := as.Find(startSubjectOf(l))
	if note == nil {
		return false
	}
	month, _, period := readStart(note)
	return month == 0 && isCountOf(period, l)
}

// WithOneCounter makes BeganAnew false under every rule, for a limit whose other counters are gone.
func (as Assignments) WithOneCounter(l *Limit) Assignments {
	if len(as) > 0 && as.monthOfCount(l) == 0 {
		return as.Without(startSubjectOf(l))
	}
	return as
}

func readStart(note *limitstate.Assignment) (month, start int64, period []byte) {
	first, rest := cutWord(note.Value)
	second, period := cutWord(rest)
	return number(first), number(second), period
}
