package lastanswer

import (
	"sync"
	"time"
	"unsafe"
)

// An Answer is how a limit stood in the store. Instants are on the caller's monotonic clock.
type Answer struct {
	Asked   time.Duration // before the store decided
	Used    int64         // tokens
	RetryAt time.Duration // of a refusal; otherwise 0
	ResetAt time.Duration // from then on, none of the tokens counts
}

// Span implements Value.
func (a Answer) Span() (asked, stale time.Duration) { return a.Asked, a.ResetAt }

// A Value is a kind of answer.
type Value interface {
	// Span returns when the store was asked, and from when any other answer may take this one's place.
	Span() (asked, stale time.Duration)
}

// A Table holds answers by the hash of their key, which must be seeded at random. It is safe for
// concurrent use.
type Table[V Value] struct{ sets []set[V] }

type set[V Value] struct {
	mu      sync.Mutex
	entries [4]entry[V]
}

type entry[V Value] struct {
	hash   uint64
	answer V
	share  float32
	fresh  bool // Take has not had it
}

// New returns a Table that takes at most maxBytes.
func New[V Value](maxBytes int) *Table[V] {
	return &Table[V]{make([]set[V], max(1, maxBytes/int(unsafe.Sizeof(set[V]{}))))}
}

func (t *Table[V]) lock(hash uint64) *set[V] {
	s := &t.sets[hash%uint64(len(t.sets))]
	s.mu.Lock()
	return s
}

// Put remembers an answer, unless the key has a later one. share is that of the limit which is used,
// or another measure of what the answer is worth.
func (t *Table[V]) Put(hash uint64, answer V, share float32) {
	now, _ := answer.Span()
	s := t.lock(hash)
	defer s.mu.Unlock()
	var least *entry[V]
	for i := range s.entries {
		e := &s.entries[i]
		asked, stale := e.answer.Span()
		if e.hash == hash {
			if least = e; asked > now {
				return
			}
			break
		}
		if stale <= now {
			e.share = 0
		}
		if least == nil || e.share < least.share || e.share == least.share && e.hash == 0 {
			least = e
		}
	}
	*least = entry[V]{hash, answer, share, true}
}

// Get returns the key's answer, and leaves it in the table.
func (t *Table[V]) Get(hash uint64) (answer V, ok bool) {
	s := t.lock(hash)
	defer s.mu.Unlock()
	for i := range s.entries {
		if e := &s.entries[i]; e.hash == hash {
			return e.answer, true
		}
	}
	return answer, false
}

// Take calls use with the key's answer, if there is one that it has not had. Other calls for the key
// wait until use has returned.
func (t *Table[V]) Take(hash uint64, use func(V)) {
	s := t.lock(hash)
	defer s.mu.Unlock()
	for i := range s.entries {
		if e := &s.entries[i]; e.hash == hash && e.fresh {
			e.fresh, e.share = false, 0
			use(e.answer)
		}
	}
}
