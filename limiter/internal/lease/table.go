package lease

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// maxLeases bounds a Table. A key without calls leaves it within two Terms, so a busy one finds a
// place even among many others.
const maxLeases = 1024

// An ID names a lease by hashes, seeded at random, of its key and its rule.
type ID struct{ Key, Rule uint64 }

// A Table holds the leases of one Limiter. It is safe for concurrent use.
type Table struct {
	now     func() time.Duration
	maxWait time.Duration
	running sync.WaitGroup // calls to the store; added to under the lock of a lease that has not ended

	mu     sync.RWMutex
	leases map[ID]*Lease // nil once closed
}

// NewTable returns an empty Table. now is a monotonic clock, to which all instants refer. A call
// waits for tokens until maxWait after it began or they were asked for, whichever was first.
func NewTable(now func() time.Duration, maxWait time.Duration) *Table {
	return &Table{now: now, maxWait: maxWait, leases: map[ID]*Lease{}}
}

// Get returns a lease, or nil.
func (t *Table) Get(id ID) *Lease {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.leases[id]
}

// Add returns the lease with this ID, new if there is none, or nil if the Table is full or closed.
func (t *Table) Add(id ID, bucket Bucket) *Lease {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.leases[id]; l != nil || t.leases == nil || len(t.leases) >= maxLeases {
		return l
	}
	l := &Lease{table: t, id: id, bucket: bucket}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastCall = t.now()
	l.timer = time.AfterFunc(idleTime, l.expire)
	t.leases[id] = l
	return l
}

func (t *Table) remove(l *Lease) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leases[l.id] == l {
		delete(t.leases, l.id)
	}
}

// Discard ends the leases on a key that was reset. Their tokens are not given back, since the store
// no longer counts them.
func (t *Table) Discard(key uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, l := range t.leases {
		if id.Key == key {
			l.end(false)
			delete(t.leases, id)
		}
	}
}

// Close gives all tokens back, and waits for the store.
func (t *Table) Close() {
	t.mu.Lock()
	leases := slices.Collect(maps.Values(t.leases))
	t.leases = nil
	t.mu.Unlock()
	for _, l := range leases {
		l.end(true)
	}
	t.running.Wait()
}
