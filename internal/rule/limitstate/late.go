package limitstate

import (
	"math"

	"github.com/cellserver/cellserver/gcra"
)

// This file has the arithmetic of a charge or refund that corrects an earlier call. An age is the
// nanoseconds since that call, and is not negative.

// StillCounts returns how much of a late quantity a limit with a TAT takes. stored is as for
// gcra.Decide, which must accept the limit.
//
// A window takes all if the call was made in it, and otherwise nothing. A bucket has no history, so it
// assumes that tokens come back in the order in which they were taken, and that as many were ahead of
// the call's as can have been. So an estimate and its correction come to the true cost as long as the
// bucket has not been full between them, and an old correction does not touch new usage.
func StillCounts(stored, now int64, limit *gcra.Limit, quantity, age int64) int64 {
	if limit.Window {
		if age > now || !InOneWindow(limit, now-age, now) {
			return 0
		}
		return quantity
	}
	tokens, capacity := max(quantity, -max(quantity, -math.MaxInt64)), limit.MaxBurst+1
	var ahead int64
	switch {
	case quantity < 0: // its tokens were within the capacity
		ahead = max(0, capacity-tokens)
	case stored > now:
		ahead = capacity
	}
	interval := float64(limit.Period) * float64(unitNanos(limit)) / float64(limit.Count)
	refilled := int64(min(float64(age)/interval, math.MaxInt64/2))
	if tokens = max(0, tokens-max(0, refilled-ahead)); quantity < 0 {
		return -tokens
	}
	return tokens
}

// InOneWindow reports whether two times lie in the same fixed window of a limit.
func InOneWindow(limit *gcra.Limit, then, now int64) bool {
	if limit.Calendar != nil {
		return limit.Calendar.End(then) == limit.Calendar.End(now)
	}
	unit := unitNanos(limit)
	return then/unit/limit.Period == now/unit/limit.Period
}

// DebitLate is Decide with Debit, for tokens that were taken, or taken in excess, age ago.
func DebitLate(value []byte, now int64, limit *gcra.Limit, quantity, age int64, decision *gcra.Decision, change *Change) error {
	var c counter
	if err := c.open(value, now, limit); err != nil {
		return err
	}
	switch change.Write = gcra.Keep; {
	case quantity == 0 || quantity < 0 && c.used() == 0:
	case c.isLog:
		c.log.chargeAt(now-age, quantity, change)
	default:
		c.sliding.chargeAt(now-age, quantity, change)
	}
	used := c.used()
	if change.Write == gcra.Store && used == 0 {
		change.Write = gcra.Remove
	}
	c.report(now, limit, used > limit.Count, 1, decision, change)
	return nil
}

// chargeAt changes only the window in which then lies.
func (s *slidingAt) chargeAt(then, quantity int64, change *Change) {
	window := &s.current
	if start := s.end - s.period; then < start-s.period {
		return
	} else if then < start {
		window = &s.previous
	}
	if quantity > 0 {
		*window = add(*window, quantity)
	} else {
		*window = max(0, *window+quantity)
	}
	s.encode(change)
}

// chargeAt gives back the tokens that are nearest to then, since a client knows the time of its call
// only to within a round trip.
func (l *logAt) chargeAt(then, quantity int64, change *Change) {
	if then <= l.now-l.period {
		return
	}
	if quantity > 0 {
		l.take(max(0, then), quantity, change)
		return
	}
	before, after := split(l.times, timeBytes, then)
	for ; quantity < 0 && len(before)+len(after) > 0; quantity++ {
		last := len(before) - timeBytes
		if len(after) == 0 || last >= 0 && then-timeAt(before[last:]) <= timeAt(after)-then {
			before = before[:last]
		} else {
			after = after[timeBytes:]
		}
	}
	change.begin(Log)
	change.Value = append(append(change.Value, before...), after...)
	l.times = change.Value[headerBytes:]
}
