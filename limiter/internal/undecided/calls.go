package undecided

import (
	"sync"
	"time"
)

const (
	// outageMargin is how close to a master's outage a failed call counts as part of that.
	outageMargin = time.Second

	// recoveryTime is how long no call must have failed for the report to end.
	recoveryTime = 5 * time.Second
)

// Calls reports failed calls that no outage of a master accounts for. It is safe for concurrent use.
type Calls struct {
	// Changed is called with the cause when such calls begin, and with nil when they have ended.
	Changed func(cause error)

	mu             sync.Mutex
	failingMasters int
	outageUntil    time.Duration
	pending        error // of the first call that is not reported yet
	first, last    time.Duration
	reported       bool
}

// MasterChanged records that a master has begun or ceased to fail.
func (c *Calls) MasterChanged(failing bool, now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if failing {
		c.failingMasters++
	} else {
		c.failingMasters--
	}
	c.pending, c.outageUntil = nil, now+outageMargin
}

// Failed records a call that a failure mode has decided.
func (c *Calls) Failed(cause error, now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failingMasters > 0 || now < c.outageUntil {
		return
	}
	c.last = now
	if c.pending == nil && !c.reported {
		c.pending, c.first = cause, now
	}
}

// Sweep makes the reports that are due.
func (c *Calls) Sweep(now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending != nil && now >= c.first+outageMargin {
		c.Changed(c.pending)
		c.pending, c.reported = nil, true
	}
	if c.reported && now >= c.last+recoveryTime {
		c.Changed(nil)
		c.reported = false
	}
}
