package server

import (
	"sync"
	"time"
)

const (
	// restAfter is how long a loop must have had nothing to do before it rests. By then the rates in INFO have dropped to 0,
	// and the log has received all changes.
	restAfter = 2 * time.Second
	// restTick is how often shards with keys are tended while all loops rest.
	restTick = time.Second
)

// bustle tells the goroutines in standBy whether any loop has work.
type bustle struct {
	mu      sync.Mutex
	last    time.Time     // when a loop last reported work
	resumed chan struct{} // closed when a loop reports work again; nil: no goroutine waits for that
}

// Every loop that does not rest calls goesOn once per tick.
func (b *bustle) goesOn() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last = time.Now()
	if b.resumed != nil {
		close(b.resumed)
		b.resumed = nil
	}
}

// rest returns a channel that is closed when a loop has work again. It returns nil if a loop has work, or had some recently.
func (b *bustle) rest() (resumed <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.last) < restAfter {
		return nil
	}
	if b.resumed == nil {
		b.resumed = make(chan struct{})
	}
	return b.resumed
}
