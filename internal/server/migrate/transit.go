package migrate

import (
	"sync"
	"time"
)

// This file knows which keys are on their way from this node of a cluster to another. Nobody may decide on them until it is clear where they
// are: a command that comes meanwhile waits, or, if that takes long, is told to try again.

// transitPatience is how long a command waits for a key. That a key arrives takes a millisecond, unless the other node is busy or does not
// answer. Many clients, such as Jedis and Lettuce, hand the error to the application, but wait for an answer for two seconds and more.
const transitPatience = 500 * time.Millisecond

// transit has the keys that are on their way, with the time when each was sent, by the store's clock.
// The keys of an identity count as one.
type transit struct {
	mu   sync.Mutex
	keys map[string]int64
}

func (t *transit) begin(key []byte, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys == nil {
		t.keys = make(map[string]int64)
	}
	t.keys[string(unitOf(key))] = now
}

func (t *transit) end(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.keys, string(unitOf([]byte(key))))
}

// has reports whether one of the keys is on its way, and whether it takes long.
func (t *transit) has(keys [][]byte, now int64) (moves, long bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range keys {
		if since, found := t.keys[string(unitOf(key))]; found {
			moves, long = true, long || now-since > int64(transitPatience)
		}
	}
	return moves, long
}
