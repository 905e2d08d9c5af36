package accesslog

import (
	"cmp"
	"slices"
)

// maxMovesPerCall is about where sorting by insertion stops being the faster way.
const maxMovesPerCall = 100

// sortCalls sorts by time, and keeps the order of equals. A log is nearly in order, so it tries insertion first.
func sortCalls(calls []Call) {
	moves := 0
	for i, c := range calls {
		at := i
		for at > 0 && calls[at-1].Nanos > c.Nanos {
			at--
		}
		if at == i {
			continue
		}
		copy(calls[at+1:i+1], calls[at:i])
		calls[at] = c
		if moves += i - at; moves > maxMovesPerCall*len(calls) {
			slices.SortStableFunc(calls, byTime)
			return
		}
	}
}

func byTime(a, b Call) int { return cmp.Compare(a.Nanos, b.Nanos) }
