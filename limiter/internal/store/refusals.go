package store

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// refusalLifetime is how long a command counts as refused if it is not sent again.
const refusalLifetime = time.Minute

// refusals are the commands that a master does not know or does not permit. The limits that need
// them are left to their failure modes, so the master counts as failing. Its other commands work, so
// the breaker cannot tell.
type refusals struct {
	changed func(cause error) // as the first is added, and with nil when the last has gone
	any     atomic.Bool

	mu   sync.Mutex
	last map[string]time.Time
}

func (r *refusals) add(command string, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.any.Swap(true) {
		r.last = map[string]time.Time{}
		r.changed(cause)
	}
	r.last[command] = time.Now()
}

// remove forgets a command that has succeeded, and those whose lifetime is over.
func (r *refusals) remove(command string) {
	if !r.any.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.last, func(refused string, at time.Time) bool {
		return refused == command || time.Since(at) >= refusalLifetime
	})
	if len(r.last) == 0 && r.any.Swap(false) {
		r.changed(nil)
	}
}
