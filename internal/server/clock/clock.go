package clock

import (
	"sync"
	"sync/atomic"
	"time"
)

// The store's units, and the longest waits.
const (
	NanosPerMilli  = 1_000_000
	NanosPerSecond = 1_000_000_000
	// Tick is the longest that a loop waits, unless it rests: sweeping continues when there are no calls. Redis's clock ticks
	// as often.
	Tick = 100 * time.Millisecond
	// RestMost is how long to wait when nothing is due.
	RestMost = time.Hour
)

// Clock is the store's clock: the wall time when the server started plus the monotonic time since. Setting the machine's clock
// forward or back while the server runs changes no decision.
type Clock struct {
	start time.Time
	ahead atomic.Int64 // nanoseconds that the store was ahead of the wall clock at the start

	machineError atomic.Int64 // what a test adds to the wall clock

	mu     sync.Mutex // held to set the clock
	source source
}

// Start starts the clock, as if the wall time were later by offset. It must be called before any other use.
func (c *Clock) Start(offset time.Duration) {
	c.start = time.Now()
	c.ahead.Store(int64(offset))
	c.machineError.Store(int64(offset))
}

// NotBefore sets the clock ahead if it is behind a time that the store saw before a restart.
func (c *Clock) NotBefore(nanos int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notBefore(nanos)
}

func (c *Clock) notBefore(nanos int64) { c.ahead.Add(max(0, nanos-c.Now())) }

// Now returns the store's time in Unix nanoseconds.
func (c *Clock) Now() int64 { return c.At(c.Uptime()) }

// At returns what the clock shows when it has run for that long.
func (c *Clock) At(uptime time.Duration) int64 {
	return c.start.UnixNano() + c.ahead.Load() + int64(uptime)
}

// Uptime returns how long the clock has run.
func (c *Clock) Uptime() time.Duration { return time.Since(c.start) }
