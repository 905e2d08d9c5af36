package limitstate

import (
	"math"

	"github.com/cellserver/cellserver/gcra"
)

// This file has the arithmetic of usage that moves from the counter of one rule to that of another.

// A Move is the passing of a limit's usage to a new counter. Its times are Unix ns.
type Move struct {
	From, To *gcra.Limit
	Dropped  int64 // the tokens that the new counter had no room for
	End      int64 // when the new counter will be empty
}

// Follow makes a hold that was taken at that time one on the new counter, but leaves its name to the caller. It returns false
// if the hold can give nothing back any more.
func (h *Hold) Follow(m *Move, at, now int64) (remains bool) {
	if h.Refundable(m.From, at, now) == 0 || h.Took <= m.Dropped {
		return false
	}
	end := m.End
	if !m.To.Window { // it keeps its place among the tokens that the bucket is to regain
		upToHold := Hold{Took: math.MaxInt64, LastsNanos: h.LastsNanos}
		tokens := upToHold.Refundable(m.From, at, now)
		if interval := max(1, m.To.Period*unitNanos(m.To)/m.To.Count); tokens < (end-now)/interval {
			end = now + tokens*interval
		}
	}
	h.Took, h.LastsNanos = h.Took-m.Dropped, max(1, end-at)
	return true
}

// BookedAt returns a time at which a sliding counter or a log has the hold's tokens. That is later than at if they have moved.
func (h *Hold) BookedAt(limit *gcra.Limit, at int64) int64 {
	return max(at, add(at, h.LastsNanos)-limit.Period*unitNanos(limit)-1)
}
