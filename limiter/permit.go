package limiter

import (
	"context"
	"crypto/rand"
	"maps"
	"math"
	"slices"
	"sync"
	"time"
)

// A Permit is a call's places in its Concurrency limits. The Limiter renews it in the store until it
// is released. Its methods are safe for concurrent use, and on a nil Permit.
type Permit struct {
	limiter *Limiter
	id      string // in the store; random, so that no two holders share a place

	// holding ends with Release or Close.
	holding context.Context
	end     context.CancelFunc

	lost     chan struct{}
	loseOnce sync.Once

	releaseOnce sync.Once
	places      []place         // guarded by the permitTable's lock
	returned    []chan struct{} // for each place in the store, closed after the first try to release it
}

// A place is what a Permit holds of one limit.
type place struct{ name, key string }

// A permitTable has the permits that a Limiter holds. They are not in the local table, where they
// could be evicted; their memory is bounded by that of the calls which hold them.
type permitTable struct {
	running sync.WaitGroup // calls of askPermits, and the goroutines that they start

	mu     sync.Mutex
	closed bool
	all    map[*Permit]struct{}
	held   map[string]int64 // places, by key
}

// unlimited is the capacity for counting a place that is granted already.
const unlimited = math.MaxInt64

// newPermit returns a Permit without places, or nil if the Limiter is closed. The caller must call
// permits.running.Done when it has added them.
func (l *Limiter) newPermit() *Permit {
	p := &Permit{limiter: l, lost: make(chan struct{})}
	p.holding, p.end = context.WithCancel(context.Background())
	if l.remote != nil {
		p.id = rand.Text()
	}
	t := &l.permits
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	if t.all == nil {
		t.all, t.held = map[*Permit]struct{}{}, map[string]int64{}
	}
	t.all[p] = struct{}{}
	t.running.Add(1)
	return p
}

// count adds a place to the Permit if the Limiter holds fewer than capacity of that key. It returns
// how many the Limiter holds then.
func (p *Permit) count(name, key string, capacity int64) (held int64, ok bool) {
	t := &p.limiter.permits
	t.mu.Lock()
	if held, ok = t.held[key], t.held[key] < capacity; ok {
		held++
		t.held[key], p.places = held, append(p.places, place{name, key})
	}
	t.mu.Unlock()
	if o := p.limiter.permitObserver; ok && o != nil {
		o.ObservePermits(name, 1)
	}
	return held, ok
}

// Release gives the places back, and must be called even if the Permit was lost. Further calls do
// nothing. It takes no context, so it works after the call's own has ended.
//
// It waits at most [Config.Timeout] for the store, so that the caller's next call finds the places.
// If the store fails, the Limiter keeps trying in the background until they have expired.
func (p *Permit) Release() {
	if p == nil {
		return
	}
	p.releaseOnce.Do(func() {
		p.end()
		for _, place := range p.limiter.permits.remove(p) {
			defer p.limiter.placeLines.Freed(place.key, p) // once the store has it back
			if o := p.limiter.permitObserver; o != nil {
				o.ObservePermits(place.name, -1)
			}
		}
		if len(p.returned) == 0 {
			return
		}
		timeout := time.NewTimer(p.limiter.config.Timeout)
		defer timeout.Stop()
		for _, returned := range p.returned {
			select {
			case <-returned:
			case <-timeout.C:
				return
			}
		}
	})
}

// Lost returns a channel that is closed if the Permit stops counting before it is released, so that
// another call may take its place: it could not be renewed within its TTL, the store has forgotten
// it, or the Limiter was closed. Work that must never exceed the limit should stop then.
func (p *Permit) Lost() <-chan struct{} {
	if p == nil {
		return nil
	}
	return p.lost
}

func (p *Permit) lose() { p.loseOnce.Do(func() { close(p.lost) }) }

// remove forgets a Permit, and returns its places.
func (t *permitTable) remove(p *Permit) []place {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.all, p)
	for _, place := range p.places {
		if t.held[place.key]--; t.held[place.key] == 0 {
			delete(t.held, place.key)
		}
	}
	return p.places
}

// close ends all permits, and waits until the store has been asked to release them.
func (t *permitTable) close() {
	t.mu.Lock()
	t.closed = true
	all := slices.Collect(maps.Keys(t.all))
	t.mu.Unlock()
	for _, p := range all {
		if p.holding.Err() == nil {
			p.lose()
			p.end()
		}
	}
	t.running.Wait()
}
