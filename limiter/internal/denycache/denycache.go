package denycache

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	slotCount = 4096

	// MaxAge is the longest that a refusal is repeated. It bounds how late a refund or reset by
	// another process is seen.
	MaxAge = time.Second
)

// A Refusal is what the store said about one limit. Instants are on the caller's monotonic clock.
type Refusal struct {
	Rule      uint64 // tells apart the rules that may be applied to one key
	Need      int64  // tokens that the call needed: its cost and its headroom
	Available int64  // tokens that there were

	Asked   time.Duration // before the store decided
	Until   time.Duration // the call is certain to be refused before this
	RetryAt time.Duration
	ResetAt time.Duration
}

// A Cache holds refusals by the hash of their key. The hash must be seeded at random, so that
// nobody can find a key that collides. A Cache is safe for concurrent use, and its zero value is
// empty.
type Cache struct {
	hashes [slotCount]atomic.Uint64 // apart from the slots, so that a miss reads little memory
	slots  [slotCount]slot
}

type slot struct {
	mu        sync.Mutex
	refusal   Refusal
	clearedAt time.Duration
}

// Has reports whether Get may find a refusal. It takes no lock.
func (c *Cache) Has(hash uint64) bool { return c.hashes[hash%slotCount].Load() == hash }

// Get returns the refusal that applies to a call which needs so many tokens. A call under another
// rule removes the entry.
func (c *Cache) Get(hash, rule uint64, need int64, now time.Duration) (Refusal, bool) {
	i := hash % slotCount
	s := &c.slots[i]
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.hashes[i].Load() != hash {
		return Refusal{}, false
	}
	if s.refusal.Rule != rule || now >= s.refusal.Until {
		c.hashes[i].Store(0)
		return Refusal{}, false
	}
	return s.refusal, need >= s.refusal.Need
}

// Put adds a refusal, unless it may predate the key's latest Clear.
func (c *Cache) Put(hash uint64, r Refusal) {
	r.Until = min(r.Until, r.Asked+MaxAge)
	i := hash % slotCount
	s := &c.slots[i]
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Asked >= s.clearedAt && r.Until > r.Asked {
		s.refusal = r
		c.hashes[i].Store(hash)
	}
}

// Clear removes the key's refusal, and keeps out those that were asked for up to now.
func (c *Cache) Clear(hash uint64, now time.Duration) {
	i := hash % slotCount
	s := &c.slots[i]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clearedAt = max(s.clearedAt, now+1)
	c.hashes[i].CompareAndSwap(hash, 0)
}
