package engine

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/keyspace"
)

// TestEvict: eviction to a limit removes keys from all databases, counts each, tells of it as of a
// delete, and ends with an empty engine.
func TestEvict(t *testing.T) {
	const keys, dead = 20_000, 1_000
	hasher := keyspace.NewHasher()
	e, copied := New(hasher), &follower{Engine: New(hasher)}
	e.Attach(copied)
	e.Advance(start)
	copied.Advance(start)
	for i := range keys {
		name := fmt.Appendf(nil, "key:%d", i)
		e.Store(Key{DB: i % 2, Hash: hasher.Sum(name), Bytes: name}, start+1+int64(i))
	}
	e.Advance(start + dead)
	copied.Advance(start + dead)
	watched := []byte("key:1000")
	watch := e.Watch(Key{DB: 0, Hash: hasher.Sum(watched), Bytes: watched})
	seen := e.Glimpse(watch)

	limit := e.UsedBytes() * 3 / 4
	for before := e.UsedBytes(); before > limit; before = e.UsedBytes() {
		if freed, more := e.Evict(AtRandom); freed != before-e.UsedBytes() || freed <= 0 || !more {
			t.Fatalf("freed %d, in truth %d; more = %t", freed, before-e.UsedBytes(), more)
		}
	}
	left := e.Len(0) + e.Len(1)
	evicted := int(e.Stats().Evicted)
	if evicted == 0 || left+evicted > keys || left+evicted < keys-dead || left < keys/2 {
		t.Errorf("%d of %d keys are left, %d evicted", left, keys, evicted)
	}
	if e.Len(0) >= (keys-dead)/2 || e.Len(1) >= (keys-dead)/2 {
		t.Errorf("the databases have %d and %d keys left, want both to lose some", e.Len(0), e.Len(1))
	}
	if e.digest() != copied.digest() {
		t.Error("a sink's state differs")
	}
	for more := true; more; {
		_, more = e.Evict(AtRandom)
	}
	if e.UsedBytes() != 0 || e.digest() != 0 || copied.digest() != 0 {
		t.Errorf("%d bytes are in use after all was evicted", e.UsedBytes())
	}
	if !e.HasChanged(watch, seen) {
		t.Error("the eviction of a watched key did not count as a change")
	}
	if freed, more := e.Evict(AtRandom); freed != 0 || more {
		t.Errorf("an empty engine frees %d, more = %t", freed, more)
	}
}

// TestFlushGivesBack: sweeps give back what a flushed database held, also one that has changed places.
func TestFlushGivesBack(t *testing.T) {
	hasher := keyspace.NewHasher()
	e := New(hasher)
	e.Advance(start)
	empty := e.Bytes()
	for i := range 50_000 {
		name := fmt.Appendf(nil, "key:%d", i)
		e.Store(Key{Hash: hasher.Sum(name), Bytes: name}, start+1e9)
	}
	full := e.Bytes()
	e.Swap(0, 3)
	e.Flush(3)
	if got := e.Bytes(); got < full/2 || e.UsedBytes() != 0 {
		t.Errorf("%d bytes of %d right after a flush, %d in use", got, full, e.UsedBytes())
	}
	turns := 1
	for ; e.Sweep(true); turns++ {
	}
	if got := e.Bytes(); got > empty+1024 || turns < 3 {
		t.Errorf("%d bytes after %d turns, %d when new", got, turns, empty)
	}
}
