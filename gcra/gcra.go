package gcra

import (
	"errors"
	"math"
	"math/bits"
)

// The errors of Decide, Take and Debit. Error() is the text of the error reply, without the leading '-'. The text of ErrZeroRate is
// redis-cell's own.
var (
	ErrMaxBurst = errors.New("ERR max_burst is out of range, must be between -1 and 9223372036854775806")
	ErrCount    = errors.New("ERR count is out of range, must not be negative")
	ErrPeriod   = errors.New("ERR period is out of range, must not be negative")
	ErrZeroRate = errors.New("Cell error: Store error: Zero rates are not supported")
	ErrQuantity = errors.New("ERR quantity is out of range, at this count and period it reaches past the year 2262")
	// ErrLongPeriod is for a period with which even one token reaches too far.
	ErrLongPeriod = errors.New("ERR period is out of range, at this count a single token reaches past the year 2262")

	// ErrWindowCount and ErrWindowQuantity are for more tokens than fit between the ends of two windows, where they are counted.
	ErrWindowCount      = errors.New("ERR count is out of range, a window counts at most one for each nanosecond of its period")
	ErrWindowQuantity   = errors.New("ERR quantity is out of range, a window of this period cannot count so far")
	ErrNegativeQuantity = errors.New("ERR quantity is out of range, must not be negative")

	// ErrCalendar is for a Calendar with a kind of window that takes none.
	ErrCalendar = errors.New("ERR DAY, WEEK, MONTH and YEAR are periods of WINDOW only")
	// ErrNoTAT is for a limit that this package cannot decide on: see Limit.HasTAT.
	ErrNoTAT = errors.New("ERR the state of this limit is not a TAT")
)

const (
	// minMaxBurst makes a bucket without capacity, which refuses every positive quantity.
	minMaxBurst = -1
	// maxMaxBurst is the last one whose limit, max_burst+1, fits the reply's integer.
	maxMaxBurst = math.MaxInt64 - 1

	nanosPerSecond = 1_000_000_000
	nanosPerMilli  = 1_000_000
)

// Unit is the unit in which a limit has its period and gets its waits.
type Unit uint8

const (
	Seconds      Unit = iota // as in CL.THROTTLE
	Milliseconds             // as in CL.PTHROTTLE
)

// nanos is the length of the unit.
func (u Unit) nanos() uint64 {
	if u == Milliseconds {
		return nanosPerMilli
	}
	return nanosPerSecond
}

// roundUp turns nanoseconds into whole units.
// Each divisor is a constant, so that the compiler multiplies instead.
func (u Unit) roundUp(nanos uint64) int64 {
	if u == Milliseconds {
		return int64(ceilDiv(nanos, nanosPerMilli))
	}
	return int64(ceilDiv(nanos, nanosPerSecond))
}

// Limit is the limit arguments of a call, as the client sent them.
type Limit struct {
	MaxBurst int64 // tokens beyond the first, -1 to MaxInt64-1; means nothing for a window
	Count    int64 // tokens per Period: above 0, or from 0 for a window
	Period   int64 // in Unit, above 0
	Unit     Unit
	Window   bool // count in windows of one Period, instead of refilling all the time

	// SolePeriod says that the key has never been used with another period. A fixed window then takes
	// any number for its usage, so that usage survives however far Count is lowered.
	SolePeriod bool

	// These mean nothing unless Window is set.
	Kind     WindowKind
	Calendar *Calendar // if set, it takes the place of Period; only for Fixed windows
}

// A WindowKind is a way to count in windows. This package decides only on Fixed ones: the others
// have more state than one number, and package engine decides on them.
type WindowKind uint8

const (
	Fixed   WindowKind = iota // WINDOW: whole again at the end of each period
	Sliding                   // SLIDING: the previous window counts by its overlap with the last period
	Log                       // LOG: each token counts for exactly one period
)

// String returns the word that stands for the kind in commands.
func (k WindowKind) String() string {
	switch k {
	case Sliding:
		return "SLIDING"
	case Log:
		return "LOG"
	}
	return "WINDOW"
}

// HasTAT reports whether the limit's state is one number, so that this package can decide on it.
func (l *Limit) HasTAT() bool { return !l.Window || l.Kind == Fixed }

// Write is what a call does to the stored TAT.
type Write uint8

const (
	Keep   Write = iota // leave the store as it is
	Store               // store Decision.TAT
	Remove              // remove the key: its bucket is full
)

// Decision is everything the caller needs to answer a call and to store its outcome. The first five fields are the reply,
// in its order.
type Decision struct {
	Limited    bool
	Limit      int64 // the bucket's capacity, max_burst+1, or a window's count
	Remaining  int64 // tokens that can be taken now, 0 to Limit
	RetryAfter int64 // in the limit's unit, rounded up, so 1 or more; -1 where not limited or where waiting cannot help
	ResetAfter int64 // in the limit's unit until the bucket is full, rounded up

	RetryNanos uint64 // RetryAfter before it was rounded; 0 where that is -1
	Taken      int64  // tokens that Take has taken; the other functions leave it alone
	TAT        int64  // Unix ns after the call; now if the bucket is full
	Write      Write
}

// Decide applies one call, made at now, to a key, and puts the outcome into decision. All times are Unix nanoseconds; stored
// is the key's TAT, or any value up to now where there is no key. A negative quantity gives tokens back, 0 only reads.
//
// The arguments are checked in this order: ErrMaxBurst, ErrCount and ErrPeriod for a value out of range, then ErrZeroRate for
// a count or period of 0 or more than one token a nanosecond, last ErrLongPeriod or ErrQuantity, for a call that would
// be allowed but whose TAT does not fit an int64. With an error decision is not written and the key stays as it is. A window
// has no max_burst, may have a count of 0, and fails with ErrWindowCount if its count is too large for its period.
//
// The decision is the caller's memory, and filled field by field: Go copies a struct of this size at every return, and
// also builds a literal aside to copy it then, each of which costs a tenth of the call.
func Decide(stored, now int64, limit *Limit, quantity int64, decision *Decision) error {
	if limit.Window {
		return limit.decideInWindow(stored, now, quantity, decision)
	}
	capacity := limit.MaxBurst + 1 // below 0 where max_burst is out of range, at either end
	if capacity|limit.Count|limit.Period < 0 {
		return limit.errOutOfRange()
	}
	interval := limit.emissionInterval()
	if interval == (span{}) {
		return ErrZeroRate
	}
	var debt uint64
	if stored > now {
		debt = distance(now, stored)
	}
	limited, retryAfter, retryNanos, ttl := false, int64(-1), uint64(0), debt
	if quantity > capacity {
		limited = true
	} else if room := interval.times(distance(quantity, capacity)); room.shorterThan(debt) {
		limited, retryNanos = true, debt-room.nanos
		retryAfter = int64(ceilDiv(retryNanos, nanosPerSecond))
	} else if quantity > 0 {
		var fits bool
		if ttl, fits = interval.times(uint64(quantity)).lengthen(debt, distance(now, math.MaxInt64)); !fits {
			return limit.errTooFar(now)
		}
	} else if quantity < 0 {
		ttl = interval.times(distance(quantity, 0)).shorten(debt)
	}

	write := Keep
	if ttl != debt {
		write = Store
		if ttl == 0 {
			write = Remove
		}
	}
	decision.Limited = limited
	decision.Limit = capacity
	decision.Remaining = remaining(capacity, interval, ttl)
	decision.RetryAfter = retryAfter
	decision.ResetAfter = int64(ceilDiv(ttl, nanosPerSecond))
	decision.RetryNanos = retryNanos
	decision.TAT = int64(uint64(now) + ttl)
	decision.Write = write
	if limit.Unit != Seconds { // asked once, at the end: asked at each wait, it costs the usual call up to a tenth
		decision.roundWaits(limit.Unit, ttl)
	}
	return nil
}

// roundWaits rounds the waits anew, in another unit.
func (d *Decision) roundWaits(unit Unit, ttl uint64) {
	d.ResetAfter = unit.roundUp(ttl)
	if d.RetryNanos > 0 {
		d.RetryAfter = unit.roundUp(d.RetryNanos)
	}
}

// errOutOfRange names the first argument that is out of range, where one is.
func (l *Limit) errOutOfRange() error {
	switch {
	case l.MaxBurst < minMaxBurst || l.MaxBurst > maxMaxBurst:
		return ErrMaxBurst
	case l.Count < 0:
		return ErrCount
	}
	return ErrPeriod
}

// errTooFar names the argument for which the outcome of a call does not fit the key's number.
func (l *Limit) errTooFar(now int64) error {
	if l.Window {
		w := l.windowAt(now)
		return w.errTooFar()
	}
	if interval := l.emissionInterval(); interval.beyond || interval.nanos > distance(now, math.MaxInt64) {
		return ErrLongPeriod
	}
	return ErrQuantity
}

// periodLength is the period of a window as a span; for a calendar, the least that it can be.
func (l *Limit) periodLength() span {
	if l.Calendar != nil {
		return l.Calendar.shortest()
	}
	hi, lo := bits.Mul64(uint64(l.Period), l.Unit.nanos())
	return span{nanos: lo, beyond: hi != 0}
}

// emissionInterval is the time in which a bucket gains one token; zero if the limit is not a rate.
func (l *Limit) emissionInterval() span {
	if l.Count == 0 {
		return span{}
	}
	count := uint64(l.Count)
	hi, lo := bits.Mul64(uint64(l.Period), l.Unit.nanos())
	if hi == 0 {
		return span{nanos: divide(lo, count)}
	}
	if hi >= count {
		return span{beyond: true}
	}
	nanos, _ := bits.Div64(hi, lo, count)
	return span{nanos: nanos}
}

// remaining is how many whole tokens a bucket holds that will be full after ttl nanoseconds. Rounding the missing tokens up is
// rounding those left down, and never leaves the integers.
func remaining(capacity int64, interval span, ttl uint64) int64 {
	missing := min(ttl, 1)
	if !interval.beyond && ttl > 0 {
		missing = divide(ttl-1, interval.nanos) + 1
	}
	if missing >= uint64(capacity) {
		return 0
	}
	return capacity - int64(missing)
}

// span is a length of time. Two int64 instants are at most 2⁶⁴-1 ns apart; a span is exact up to there, and one that is
// longer is only known to be beyond, which is all that matters where it meets such a distance.
type span struct {
	nanos  uint64 // means nothing if beyond
	beyond bool   // 2⁶⁴ ns or more
}

// times is n such spans in a row.
func (s span) times(n uint64) span {
	hi, lo := bits.Mul64(s.nanos, n)
	return span{nanos: lo, beyond: hi != 0 || s.beyond && n != 0}
}

// shorterThan tells whether the span is shorter than the given distance in nanoseconds.
func (s span) shorterThan(nanos uint64) bool {
	return !s.beyond && s.nanos < nanos
}

// shorten takes the span off a distance in nanoseconds, down to 0.
func (s span) shorten(nanos uint64) uint64 {
	if s.shorterThan(nanos) {
		return nanos - s.nanos
	}
	return 0
}

// lengthen adds the span to a distance in nanoseconds, if the sum is at most the given one.
func (s span) lengthen(nanos, most uint64) (sum uint64, fits bool) {
	sum, carry := bits.Add64(nanos, s.nanos, 0)
	return sum, !s.beyond && carry == 0 && sum <= most
}

// distance is to - from, for from <= to: it always fits, also where an int64 would overflow.
func distance(from, to int64) uint64 {
	return uint64(to) - uint64(from)
}

// divide is dividend / divisor, for a divisor above 0. Intel's processors up to Cascade Lake take several
// times as long for that as for a division of floats. Below 2⁵² the result is the same: a quotient that
// is not whole is at least 1/divisor below the next integer, and rounding moves it by less.
func divide(dividend, divisor uint64) uint64 {
	if (dividend|divisor)>>52 != 0 {
		return dividend / divisor
	}
	return uint64(int64(float64(int64(dividend)) / float64(int64(divisor))))
}

func ceilDiv(dividend, divisor uint64) uint64 {
	quotient := dividend / divisor
	if dividend%divisor != 0 {
		quotient++
	}
	return quotient
}
