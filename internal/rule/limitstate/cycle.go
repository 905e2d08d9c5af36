package limitstate

import (
	"bytes"
	"slices"
)

// This file stores a billing day with a time, such as 15T18:30@Europe/Berlin, so that release 1.0.0
// keeps the day. That release finds 15@Europe/Berlin under the usual subject. The whole value is under a
// subject that it takes for one of its own notes, and so keeps without showing it. Outside the stored
// form, there is only one assignment.

const (
	// CycleSubject is the subject of a billing day.
	CycleSubject     = "c"
	cycleTimeSubject = "m"
)

// aroundTime returns what a billing day has before and after its time, and whether it has one.
func aroundTime(cycle []byte) (day, zone []byte, hasTime bool) {
	name, _, _ := bytes.Cut(cycle, []byte("@"))
	day, _, hasTime = bytes.Cut(name, []byte("T"))
	return day, cycle[len(name):], hasTime
}

func isTimedCycle(a Assignment) bool {
	if string(a.Subject) != CycleSubject || a.EndMillis != Lasting {
		return false
	}
	_, _, hasTime := aroundTime(a.Value)
	return hasTime
}

// CountStored returns how many of the MaxAssignments these take.
func CountStored(all []Assignment) int {
	if slices.ContainsFunc(all, isTimedCycle) {
		return len(all) + 1
	}
	return len(all)
}

// splitCycle returns sorted assignments as they are stored.
func splitCycle(all []Assignment) []Assignment {
	i := slices.IndexFunc(all, isTimedCycle)
	if i < 0 {
		return all
	}
	stored := append(slices.Clone(all), Assignment{Subject: []byte(cycleTimeSubject), Value: all[i].Value, EndMillis: Lasting})
	day, zone, _ := aroundTime(all[i].Value)
	stored[i].Value = slices.Concat(day, zone)
	SortAssignments(stored)
	return stored
}

// joinCycle reverses splitCycle. It drops a time whose day or zone release 1.0.0 has changed since.
func joinCycle(decoded []Assignment, timed []byte) {
	day, zone, _ := aroundTime(timed)
	for i := range decoded {
		a := &decoded[i]
		if rest, hasDay := bytes.CutPrefix(a.Value, day); string(a.Subject) == CycleSubject && hasDay && bytes.Equal(rest, zone) {
			a.Value = timed
		}
	}
}
