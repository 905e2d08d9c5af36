package meter

import (
	"sync"
	"sync/atomic"
	"time"
)

// A rate is a mean over the last 1.6 seconds, as in Redis.
const (
	intervals     = 16
	intervalNanos = int64(100 * time.Millisecond)
)

// A Counter has a total and a recent rate. It needs no periodic sampling, so an idle server can
// sleep.
type Counter struct {
	mu     sync.Mutex
	total  int64
	recent [intervals + 1]struct{ interval, count int64 } // the complete intervals and the current one
}

// Add counts n at the given time.
func (c *Counter) Add(now, n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total += n
	interval := now / intervalNanos
	bucket := &c.recent[interval%int64(len(c.recent))]
	if interval != bucket.interval { // the clock may have been set back
		bucket.interval, bucket.count = interval, 0
	}
	bucket.count += n
}

// Read returns the total, and the rate a second over the last complete intervals.
func (c *Counter) Read(now int64) (total int64, perSecond float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var sum int64
	for _, bucket := range c.recent {
		if age := now/intervalNanos - bucket.interval; 1 <= age && age <= intervals {
			sum += bucket.count
		}
	}
	return c.total, float64(sum) / time.Duration(intervals*intervalNanos).Seconds()
}

// Reset forgets everything that was counted.
func (c *Counter) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total = 0
	clear(c.recent[:])
}

// A Stopwatch adds up the time for which a condition holds.
type Stopwatch struct {
	running atomic.Bool // written with mu held
	mu      sync.Mutex
	since   int64
	earlier time.Duration
}

// Set says whether the condition holds now. Unless that is a change, it costs one atomic load.
func (s *Stopwatch) Set(now int64, holds bool) {
	if s.running.Load() == holds {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.earlier += s.current(now)
	s.since = now
	s.running.Store(holds)
}

// Read returns for how long the condition has held in all, and since it last began to.
func (s *Stopwatch) Read(now int64) (total, current time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.earlier + s.current(now), s.current(now)
}

// Reset forgets the time up to now.
func (s *Stopwatch) Reset(now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.since, s.earlier = now, 0
}

func (s *Stopwatch) current(now int64) time.Duration {
	if !s.running.Load() {
		return 0
	}
	return time.Duration(max(0, now-s.since)) // callers read the clock before they get the lock
}
