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

// A Table holds answers by the hash of their key, which must be seeded at random. It is safe for
// concurrent use.
type Table struct{ sets []set }

type set struct {
	mu      sync.Mutex
	entries [4]entry
}

type entry struct {
	hash uint64
	Answer
	share float32
	fresh bool // Take has not had it
}

// New returns a Table that takes at most maxBytes.
func New(maxBytes int) *Table {
	return &Table{make([]set, max(1, maxBytes/int(unsafe.Sizeof(set{}))))}
}

func (t *Table) lock(hash uint64) *set {
	s := &t.sets[hash%uint64(len(t.sets))]
	s.mu.Lock()
	return s
}

// Put remembers an answer, unless the key has a later one. share is that of the limit which is used.
func (t *Table) Put(hash uint64, answer Answer, share float32) {
	s := t.lock(hash)
	defer s.mu.Unlock()
	var least *entry
	for i := range s.entries {
		e := &s.entries[i]
		if e.hash == hash {
			if least = e; e.Asked > answer.Asked {
				return
			}
			break
		}
		if e.ResetAt <= answer.Asked {
			e.share = 0
		}
		if least == nil || e.share < least.share {
			least = e
		}
	}
	*least = entry{hash, answer, share, true}
}

// Take calls use with the key's answer, if there is one that it has not had. Other calls for the key
// wait until use has returned.
func (t *Table) Take(hash uint64, use func(Answer)) {
	s := t.lock(hash)
	defer s.mu.Unlock()
	for i := range s.entries {
		if e := &s.entries[i]; e.hash == hash && e.fresh {
			e.fresh, e.share = false, 0
			use(e.Answer)
		}
	}
}
