package clock

import "time"

// This file sets the clock of a cluster's node. A clock that is ahead expires keys for good, so a node
// starts at the time of its files, and moves on only when others have told it the time.

// A source says where the store's time has last come from.
type source int

const (
	fromMachine source = iota
	fromFiles          // so it lacks the time for which the node was down
	fromCluster
	fromMaster
)

const (
	// agreeWithin is how close the machine's clock must be to the cluster's time to be used instead. It
	// has not been delayed by the network.
	agreeWithin = 100 * time.Millisecond
	// Tolerance is the largest difference between two clocks that is left as it is, without a warning.
	Tolerance = time.Second
)

// StartAtFiles sets the clock to the last time in the node's files. Nothing may have used it yet.
func (c *Clock) StartAtFiles(nanos int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.source = fromFiles
	c.ahead.Add(nanos - c.Now())
}

// HearCluster moves the clock on to the cluster's time, unless it follows a master.
func (c *Clock) HearCluster(nanos int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.source == fromMaster {
		return
	}
	if own := c.Vote(); time.Duration(own-nanos).Abs() < agreeWithin {
		nanos = own
	}
	c.source = fromCluster
	c.notBefore(nanos)
}

// HearMaster keeps the clock from falling behind that of the server's master.
func (c *Clock) HearMaster(nanos int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.source = fromMaster
	c.notBefore(nanos)
}

// BeginDeciding is for a master. If nobody has told it the time, it has to trust its machine.
func (c *Clock) BeginDeciding() {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch c.source {
	case fromFiles:
		c.source = fromMachine
		c.notBefore(c.Vote())
	case fromMaster:
		c.source = fromCluster
	}
}

// Move moves the clock in either direction. To move it back, the caller must replace all keys, and
// correct every timer that goes by it.
func (c *Clock) Move(by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead.Add(int64(by))
}

// Vote returns this machine's word on the cluster's time. Setting the machine's clock ahead counts only
// from the next start.
func (c *Clock) Vote() int64 {
	return min(c.Machine(), c.start.UnixNano()+c.machineError.Load()+int64(c.Uptime()))
}

// Machine returns what the machine's clock shows now.
func (c *Clock) Machine() int64 { return time.Now().UnixNano() + c.machineError.Load() }

// Offset returns how far the store's clock is ahead of the machine's, or 0 while it waits to hear the time.
func (c *Clock) Offset() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.source == fromFiles {
		return 0
	}
	now := time.Now()
	return time.Duration(c.At(now.Sub(c.start)) - now.UnixNano() - c.machineError.Load())
}
