package limitstate

import (
	"errors"
	"math"

	"github.com/cellserver/cellserver/gcra"
)

// ErrLongPeriod is for a period whose tokens would count past the end of int64 nanoseconds.
var ErrLongPeriod = errors.New("ERR period is out of range, it reaches past the year 2262")

// An Operation is a way to charge a limit. Each behaves as its namesake in package gcra does on a
// fixed window.
type Operation uint8

// The operations.
const (
	Throttle Operation = iota // all tokens or none
	Take                      // as many as there are
	Debit                     // all, past the limit if need be
)

// A counter is the state of a sliding counter or of a log, as of one instant. It is a struct and
// not an interface, so that a decision allocates nothing.
type counter struct {
	isLog   bool
	log     logAt
	sliding slidingAt
}

// open checks the limit, and reads the key's value, which is nil if there is no key.
func (c *counter) open(value []byte, now int64, limit *gcra.Limit) (err error) {
	unit := unitNanos(limit)
	switch {
	case limit.Calendar != nil:
		return gcra.ErrCalendar
	case limit.Count < 0:
		return gcra.ErrCount
	case limit.Period < 0:
		return gcra.ErrPeriod
	case limit.Period == 0:
		return gcra.ErrZeroRate
	case limit.Period > (math.MaxInt64-now)/2/unit: // a sliding counter lasts for two periods
		return ErrLongPeriod
	}
	if c.isLog = limit.Kind == gcra.Log; !c.isLog {
		return c.sliding.open(value, now, limit.Period*unit)
	}
	if limit.Count > MaxLogCount {
		return ErrLogCount
	}
	return c.log.open(value, now, limit.Period*unit)
}

func unitNanos(limit *gcra.Limit) int64 {
	if limit.Unit == gcra.Milliseconds {
		return nanosPerMilli
	}
	return nanosPerSecond
}

// used returns how many tokens count.
func (c *counter) used() int64 {
	if c.isLog {
		return c.log.used()
	}
	return c.sliding.used()
}

// until returns the nanoseconds until at most that many tokens count. More than that must now.
func (c *counter) until(tokens int64) int64 {
	if c.isLog {
		return c.log.until(tokens)
	}
	return c.sliding.until(tokens)
}

// charge takes tokens, or gives them back, and encodes what is left, if anything.
func (c *counter) charge(quantity int64, change *Change) {
	if c.isLog {
		c.log.charge(quantity, change)
	} else {
		c.sliding.charge(quantity, change)
	}
}

// Decide applies one call to a key under a limit of the kind gcra.Sliding or gcra.Log. value is the
// key's, or nil if there is none, and must not be change.Value. now is not negative.
//
// decision is filled as package gcra fills it, except that TAT is the instant at which the limit is
// whole again. With an error the key stays as it is, and decision and change mean nothing.
func Decide(op Operation, value []byte, now int64, limit *gcra.Limit, quantity int64, decision *gcra.Decision, change *Change) error {
	if op == Take && quantity < 0 {
		return gcra.ErrNegativeQuantity
	}
	var c counter
	if err := c.open(value, now, limit); err != nil {
		return err
	}
	count, used := limit.Count, c.used()
	limited := quantity >= 0 && quantity > count-used
	charged, wanted := quantity, int64(1) // after Take and Debit, the wait is for one more token
	switch {
	case limited && op == Throttle:
		charged, wanted = 0, quantity
	case limited && op == Take:
		charged = max(0, count-used)
	}
	change.Write = gcra.Keep
	if charged > 0 || charged < 0 && used > 0 {
		c.charge(charged, change)
		if used = c.used(); used == 0 {
			change.Write = gcra.Remove
		}
	}
	c.report(now, limit, limited || op == Debit && used > count, wanted, decision, change)
	if op == Take {
		decision.Taken = charged
	}
	return nil
}

// report fills decision, and the end of change, from the counter as a call has left it. If the call is
// limited, the wait is for wanted tokens.
func (c *counter) report(now int64, limit *gcra.Limit, limited bool, wanted int64, decision *gcra.Decision, change *Change) {
	count, used, unit := limit.Count, c.used(), unitNanos(limit)
	decision.Limited, decision.Limit, decision.Remaining = limited, count, max(0, count-used)
	decision.RetryAfter, decision.RetryNanos = -1, 0
	if limited && wanted <= count {
		wait := c.until(count - wanted)
		decision.RetryAfter, decision.RetryNanos = roundUp(wait, unit), uint64(wait)
	}
	decision.ResetAfter, decision.TAT = 0, now
	if used > 0 {
		wait := c.until(0)
		decision.ResetAfter, decision.TAT = roundUp(wait, unit), add(now, wait)
	}
	decision.Write, change.EndNanos = change.Write, decision.TAT
}

// Standing returns how a key stands under a limit. The arguments and errors are those of Decide.
func Standing(value []byte, now int64, limit *gcra.Limit) (s gcra.Standing, err error) {
	var c counter
	if err := c.open(value, now, limit); err != nil {
		return s, err
	}
	count, used := limit.Count, c.used()
	s.Limit, s.Remaining, s.Owed = count, max(0, count-used), max(0, used-count)
	if used > 0 {
		s.FullNanos = uint64(c.until(0))
	}
	if used > 0 && count > 0 {
		s.NextNanos = uint64(c.until(min(used, count) - 1))
	}
	return s, nil
}
