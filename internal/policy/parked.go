package policy

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// This file has the note on a parked counter. Such a counter has given its usage to that of another rule, which could not hold
// it all or as long, and stays in case its own rule returns. The note keeps the usage from being given again. It has no value.

// Park notes that the counter with that suffix is parked until it is empty, in Unix ns.
func (as Assignments) Park(suffix string, emptyAt int64) Assignments {
	return as.With(limitstate.Assignment{Subject: []byte(parkedSubject + suffix), Value: []byte{}, EndMillis: emptyAt/nanosPerMilli + 1})
}

// IsParked reports whether the counter with that suffix is.
func (as Assignments) IsParked(suffix string) bool {
	return slices.ContainsFunc(as, func(a limitstate.Assignment) bool { return parks(&a, suffix) })
}

// Unpark returns the assignments without the note on the counter with that suffix.
func (as Assignments) Unpark(suffix string) Assignments {
	if !as.IsParked(suffix) {
		return as
	}
	return as.Without(parkedSubject + suffix)
}

// Aside returns a bucket with a second counter, which is parked if a smaller burst takes over the first. Its name has a 0 before
// the count, so it is read by the same rate, and no rule has it.
func (l *Limit) Aside() *Limit {
	l = new(*l)
	l.KeySuffix = l.Stem() + "0" + l.KeySuffix[l.StemBytes:]
	l.Counter = []byte(l.KeySuffix[len(":")+len(l.Policy):])
	return l
}

// parksAny reports whether an assignment is the note on the counter of one of the limits.
func parksAny(a *limitstate.Assignment, limits []*Limit) bool {
	return IsNote(*a) && slices.ContainsFunc(limits, func(l *Limit) bool { return parks(a, l.KeySuffix) })
}

func parks(a *limitstate.Assignment, suffix string) bool {
	own, isNote := bytes.CutPrefix(a.Subject, []byte(parkedSubject))
	return isNote && string(own) == suffix
}
