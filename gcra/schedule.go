package gcra

import "errors"

// The errors that Schedule adds to those of Decide.
var (
	ErrMaxWait        = errors.New("ERR max_wait_ms is out of range, must not be negative")
	ErrScheduleWindow = errors.New("ERR a call is scheduled on a bucket: give max_burst, not WINDOW, SLIDING or LOG")
)

// Schedule books the first instant at which a bucket has quantity tokens, if that is at most
// maxWaitMillis away. The tokens are taken at once, so later calls queue behind this one.
//
// decision.Limited says that nothing was booked. Either way decision.RetryNanos is the wait for
// that instant: 0 if the tokens are there, and for a refused call 0 if they never will be. A
// quantity of 0 books nothing. With an error the key stays as it is, and decision means nothing.
func Schedule(stored, now int64, limit *Limit, quantity, maxWaitMillis int64, decision *Decision) error {
	switch {
	case limit.Window:
		return ErrScheduleWindow
	case quantity < 0:
		return ErrNegativeQuantity
	case maxWaitMillis < 0:
		return ErrMaxWait
	}
	if err := Decide(stored, now, limit, quantity, decision); err != nil {
		return err
	}
	wait := decision.RetryNanos
	if wait == 0 || ceilDiv(wait, nanosPerMilli) > uint64(maxWaitMillis) {
		return nil
	}
	if err := limit.charge(now, quantity, decision); err != nil {
		return err
	}
	decision.Limited, decision.RetryNanos, decision.RetryAfter = false, wait, limit.Unit.roundUp(wait)
	return nil
}

// WaitMillis returns RetryNanos in whole milliseconds, rounded up, or -1 for a refused call that
// waiting cannot help.
func (d *Decision) WaitMillis() int64 {
	if d.Limited && d.RetryNanos == 0 {
		return -1
	}
	return Milliseconds.roundUp(d.RetryNanos)
}
