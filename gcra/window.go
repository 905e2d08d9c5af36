package gcra

import "math"

// A key does not record its period. What another period has left in it reads as a count of the
// nanoseconds between the ends of two windows: 10⁹ or more, if periods are whole seconds. So a
// number above both of these bounds is not taken for a count, and Debit stops at the larger one.
const (
	maxSmallCount     = nanosPerSecond - 1 // tokens
	maxOverdraftRatio = 1000               // times the limit's count
)

// window is the period of a limit in which an instant lies, and what a key's number can say about it.
type window struct {
	end       int64  // the instant at which the next one begins, Unix ns
	nanosLeft uint64 // until end
	most      uint64 // tokens that it can count: end+most fits an int64 and is no later than the end of the next window
	plausible uint64 // the largest number that is taken for a count; not above most
}

// decideInWindow is Decide for a limit that counts in windows. doc.go has the formulas.
func (l *Limit) decideInWindow(stored, now, quantity int64, decision *Decision) error {
	if err := l.checkWindow(); err != nil {
		return err
	}
	w := l.windowAt(now)
	count, used := uint64(l.Count), uint64(0)
	// The usual cases are told apart here, since used is too large to inline.
	if number := distance(w.end, stored); number <= min(w.plausible, offsetStep) {
		used = number // one before the end has wrapped around, and is far larger
	} else if stored > now {
		used = l.used(w, stored, now)
	}
	left := count - min(used, count)

	limited, retryNanos, after := false, uint64(0), used
	switch {
	case quantity < 0:
		after = l.unmistakable(w, used-min(distance(quantity, 0), used))
	case used <= count && uint64(quantity) <= left:
		if after += uint64(quantity); after > w.most {
			return w.errTooFar()
		}
	case quantity <= l.Count:
		limited, retryNanos = true, w.nanosLeft
	default:
		limited = true
	}

	decision.Limited = limited
	decision.Limit = l.Count
	decision.Remaining = int64(count - min(after, count))
	decision.RetryAfter = -1
	if retryNanos > 0 {
		decision.RetryAfter = l.Unit.roundUp(retryNanos)
	}
	decision.RetryNanos = retryNanos
	decision.ResetAfter, decision.TAT = 0, now
	if after > 0 {
		decision.ResetAfter, decision.TAT = l.Unit.roundUp(w.nanosLeft), w.end+int64(after)
	}
	decision.Write = Keep
	if after != used {
		decision.Write = Store
		if after == 0 {
			decision.Write = Remove
		}
	}
	return nil
}

func (l *Limit) checkWindow() error {
	switch length := l.periodLength(); {
	case l.Kind != Fixed:
		return ErrNoTAT
	case l.Count < 0:
		return ErrCount
	case l.Period < 0 && l.Calendar == nil:
		return ErrPeriod
	case length == span{}:
		return ErrZeroRate
	case length.shorterThan(uint64(l.Count)):
		return ErrWindowCount
	}
	return nil
}

// windowAt returns the window in which now lies. One that ends past the year 2262 can count nothing.
func (l *Limit) windowAt(now int64) window {
	length := l.periodLength()
	var nanosLeft uint64
	switch {
	case l.Calendar != nil:
		nanosLeft = distance(now, l.Calendar.End(now))
	case now < 0 && length.beyond:
		nanosLeft = distance(now, 0)
	case now < 0:
		nanosLeft = (distance(now, 0)-1)%length.nanos + 1
	case length.beyond:
		nanosLeft = math.MaxUint64
	default:
		nanosLeft = length.nanos - uint64(now)%length.nanos
	}
	if nanosLeft >= distance(now, math.MaxInt64) {
		return window{end: math.MaxInt64}
	}
	w := window{end: int64(uint64(now) + nanosLeft), nanosLeft: nanosLeft}
	w.most = distance(w.end, math.MaxInt64)
	if length.shorterThan(w.most) {
		w.most = length.nanos
	}
	w.plausible = w.most
	if overdraft := (span{nanos: uint64(l.Count)}).times(maxOverdraftRatio); !l.SolePeriod && overdraft.shorterThan(w.most) {
		w.plausible = min(w.most, max(maxSmallCount, overdraft.nanos))
	}
	return w
}

// used is how many tokens a key's number says were taken in the window: how far it lies behind the end. A number of an earlier
// window lies at the end or before it, and one of another period too far behind. So does one whose end has moved.
func (l *Limit) used(w window, stored, now int64) uint64 {
	if stored <= now {
		return 0 // there is no key, or it has expired
	}
	if count := l.movedCount(w.end, stored); count > 0 {
		return count
	}
	if stored <= w.end || distance(w.end, stored) > w.plausible {
		return 0
	}
	return distance(w.end, stored)
}

// errTooFar names the argument for which the window cannot count so far.
func (w *window) errTooFar() error {
	if w.most == 0 {
		return ErrLongPeriod
	}
	return ErrWindowQuantity
}
