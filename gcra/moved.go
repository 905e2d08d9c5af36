package gcra

import "time"

// This file reads a calendar window's number that was stored under other time zone data. doc.go has the rule.

const (
	// offsetStep is what the offsets of all time zones are multiples of, and so is the move of an end.
	offsetStep = uint64(15 * time.Minute)

	// MaxMove covers every change of a zone's rules short of a jump across the date line. It is also less
	// than half of the 10 hours that part an end from any number of the period before or after.
	MaxMove = 4 * time.Hour
	maxMove = uint64(MaxMove)
)

// movedCount returns the count in a live number that was stored for another end of this window, or 0
// if the number is not taken for one.
func (l *Limit) movedCount(end, stored int64) uint64 {
	if l.Calendar == nil || l.Calendar.Zone == nil || l.Calendar.Zone == time.UTC {
		return 0 // no data can move its end
	}
	if stored > end {
		number := distance(end, stored)
		mayBeCount := number < offsetStep || !(span{nanos: uint64(l.Count)}).times(maxOverdraftRatio).shorterThan(number)
		if mayBeCount || number >= maxMove+offsetStep {
			return 0
		}
	} else if distance(stored, end) > maxMove {
		return 0
	}
	if count := (uint64(stored-end) + maxMove) % offsetStep; count <= l.maxMovedCount() {
		return count
	}
	return 0
}

// maxMovedCount leaves room for an overdraft, but is small enough that few other numbers pass for a moved count.
func (l *Limit) maxMovedCount() uint64 { return max(maxSmallCount, 2*uint64(l.Count)) }

// unmistakable returns the least count from this one on that will not be read as a moved one. Without
// it, a debt that grows in small steps would wrap around to nothing.
func (l *Limit) unmistakable(w window, count uint64) uint64 {
	if moved := l.movedCount(w.end, w.end+int64(count)); moved > 0 {
		return min(count-moved+l.maxMovedCount()+1, w.most)
	}
	return count
}
