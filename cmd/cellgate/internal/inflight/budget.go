package inflight

import (
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// smallBytes is the largest claim of a small request. It has room for a request of 64 KiB, which
	// is more than proxies let a client send in headers.
	smallBytes = 256 << 10

	// tinyBytes replaces smallBytes while pinned requests fill half the room for small ones. They
	// cannot be ended, so the other half must be kept for ordinary requests.
	tinyBytes = 32 << 10

	// stallTicks is for how many ticks a large request may keep others waiting for its peer.
	stallTicks = 4

	// unreadTicks is for how many ticks a peer may leave a connection's buffers full.
	unreadTicks = 8
)

// ErrEnded is the error of a request that was ended to make room for others.
var ErrEnded = errors.New("too many requests are unfinished, so this one was ended")

// Limits are the sizes of a Budget's parts.
type Limits struct {
	ConnectionBytes, SmallBytes, LargeBytes int
}

// A Budget is the memory of all connections and requests. It is safe for concurrent use.
type Budget struct {
	mu                    sync.Mutex
	connections, requests pool
	pinnedBytes           int // of requests.used
	pinnedRequests        int
	notBusy               sync.Cond // see awaitWorkers

	largeLimit, largeUsed int
	exempt                *Claim   // the one whose large bytes are not in largeUsed
	waiting               []*Claim // in the order of their arrival
}

// A pool makes room by ending claims.
type pool struct {
	limit, used int
	claims      []*Claim
	opened      atomic.Int64 // claims so far
	ended       int          // claims ended for room since the last tick
}

// A Claim is the memory of one connection or request. Its methods are for one goroutine at a time.
// A nil Claim bounds nothing.
type Claim struct {
	budget  *Budget
	pool    *pool
	owner   io.Closer    // closing it ends the connection or request
	since   atomic.Int64 // pool.opened when it began, or when the connection last spoke
	served  atomic.Bool  // its connection has had a request answered
	arrived atomic.Bool  // Pin has been called, and may still wait for Budget.mu
	writing atomic.Int32 // 0, or 1 and the ticks that a write has taken
	granted int          // the most that Need has been asked for

	// These are guarded by Budget.mu.
	index            int // in pool.claims
	bytes, large     int // in pool.used, and in the part for large requests
	wanted           int // large bytes that it waits for
	wake             chan struct{}
	ticks            int
	pinned, released bool
}

// New returns an unused Budget.
func New(limits Limits) *Budget {
	b := &Budget{
		connections: pool{limit: limits.ConnectionBytes}, requests: pool{limit: limits.SmallBytes},
		largeLimit: limits.LargeBytes,
	}
	b.notBusy.L = &b.mu
	return b
}

// open begins a claim. It does not wait, but may close any owner, also this one.
func (b *Budget) open(c *Claim, p *pool, owner io.Closer, bytes int) {
	c.budget, c.pool, c.owner = b, p, owner
	b.mu.Lock()
	c.since.Store(p.opened.Add(1))
	c.index, p.claims = len(p.claims), append(p.claims, c)
	b.resizeAndUnlock(c, bytes)
}

// resize sets what a claim has in its pool, like open.
func (c *Claim) resize(bytes int) {
	c.budget.mu.Lock()
	c.budget.resizeAndUnlock(c, bytes)
}

func (b *Budget) resizeAndUnlock(c *Claim, bytes int) {
	p := c.pool
	if !c.released {
		p.used, c.bytes = p.used+bytes-c.bytes, bytes
	}
	var ended []*Claim
	for p.used > p.limit {
		worst := p.worst()
		if worst == nil {
			break
		}
		b.releaseLocked(worst)
		ended, p.ended = append(ended, worst), p.ended+1
	}
	b.mu.Unlock()
	for _, c := range ended {
		c.owner.Close()
	}
}

// worst returns the claim with the largest product of size and age, or nil if all are pinned. While
// connections that were never served hold half the pool, it is one of them, so that a flood of those
// does not close the ones that proxies keep, or end their requests.
func (p *pool) worst() *Claim {
	var worst, worstUnserved *Claim
	var most, mostUnserved int64
	now, unservedBytes := p.opened.Load(), 0
	for _, c := range p.claims {
		if c.arrived.Load() {
			continue
		}
		score := int64(c.bytes) * (max(now-c.since.Load(), 0) + 1)
		if score > most {
			worst, most = c, score
		}
		if !c.served.Load() {
			if unservedBytes += c.bytes; score > mostUnserved {
				worstUnserved, mostUnserved = c, score
			}
		}
	}
	if unservedBytes > p.limit/2 {
		return worstUnserved
	}
	return worst
}

// Need makes sure that an unpinned request may use so many bytes in all. A large request waits for
// them, until ctx ends or it gets ErrEnded.
func (c *Claim) Need(ctx context.Context, bytes int) error {
	if c == nil || bytes <= c.granted {
		return nil
	}
	b, more := c.budget, bytes-c.granted
	c.granted = bytes
	b.mu.Lock()
	switch size := c.bytes + c.large + more; {
	case c.released:
		b.mu.Unlock()
		return ErrEnded
	case size <= tinyBytes || size <= smallBytes && b.pinnedBytes < b.requests.limit/2:
		b.resizeAndUnlock(c, c.bytes+more)
		return nil
	}
	if c.wanted = more; b.grantLocked(c) {
		b.mu.Unlock()
		return nil
	}
	wake := make(chan struct{})
	c.wake, b.waiting = wake, append(b.waiting, c)
	b.mu.Unlock()

	select {
	case <-wake:
	case <-ctx.Done():
		c.release()
		return ctx.Err()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.released {
		return ErrEnded
	}
	return nil
}

// grantLocked gives a claim the large bytes that it wants, if it can.
func (b *Budget) grantLocked(c *Claim) bool {
	switch {
	case b.exempt == c:
	case b.largeUsed+c.wanted <= b.largeLimit:
		b.largeUsed += c.wanted
	case b.exempt == nil:
		b.exempt, b.largeUsed = c, b.largeUsed-c.large
	default:
		return false
	}
	c.large, c.wanted = c.large+c.wanted, 0
	return true
}

// Pin says that the request is complete and being worked on, so that ending it would free nothing.
// It reports false if the request has been ended already.
func (c *Claim) Pin() bool { return c == nil || c.setPinned(true) }

// Unpin says that the request depends on its peer again.
func (c *Claim) Unpin() {
	if c != nil {
		c.setPinned(false)
	}
}

func (c *Claim) setPinned(pinned bool) bool {
	// In a flood, enough new claims can be ahead at the lock to make this one the oldest.
	c.arrived.Store(pinned)
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.budget.setPinnedLocked(c, pinned && !c.released)
	return !c.released
}

func (b *Budget) setPinnedLocked(c *Claim, pinned bool) {
	switch {
	case pinned && !c.pinned:
		b.pinnedBytes, b.pinnedRequests = b.pinnedBytes+c.bytes, b.pinnedRequests+1
	case !pinned && c.pinned:
		b.pinnedBytes, b.pinnedRequests = b.pinnedBytes-c.bytes, b.pinnedRequests-1
		if b.pinnedRequests == b.busyRequests()-1 {
			b.notBusy.Broadcast()
		}
	}
	c.pinned = pinned
}

// busyRequests is how many ordinary calls fill a third of the room for small requests.
func (b *Budget) busyRequests() int { return max(b.requests.limit/callBytes/3, 1) }

// awaitWorkers lets the calls that have been read begin, and waits while very many are being worked
// on. Calls that come faster than they are answered thus queue at their sender, and are not ended.
func (b *Budget) awaitWorkers() {
	runtime.Gosched()
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.pinnedRequests >= b.busyRequests() {
		b.notBusy.Wait()
	}
}

// release gives everything back. Any goroutine may call it, any number of times.
func (c *Claim) release() {
	if c != nil {
		c.budget.mu.Lock()
		defer c.budget.mu.Unlock()
		c.budget.releaseLocked(c)
	}
}

func (b *Budget) releaseLocked(c *Claim) {
	if c.released {
		return
	}
	b.setPinnedLocked(c, false)
	p, last := c.pool, len(c.pool.claims)-1
	p.claims[c.index], p.claims[last].index = p.claims[last], c.index
	p.claims[last], p.claims = nil, p.claims[:last]
	c.released, p.used = true, p.used-c.bytes
	if c.large == 0 && c.wanted == 0 {
		return
	}
	if b.exempt == c {
		b.exempt = nil
	} else {
		b.largeUsed -= c.large
	}
	b.waiting = slices.DeleteFunc(b.waiting, func(waiter *Claim) bool {
		done := waiter.released || b.grantLocked(waiter)
		if done {
			close(waiter.wake)
		}
		return done
	})
}

// Tick ends the large requests that have kept others waiting for four ticks, and the gRPC
// connections whose peer does not read. Call it at even intervals. It returns how many connections
// and requests were ended since the last call.
func (b *Budget) Tick() (connections, requests int) {
	var stalled []*Claim
	b.mu.Lock()
	if len(b.waiting) > 0 {
		for _, c := range b.requests.claims {
			if c.large > 0 && c.wanted == 0 && !c.pinned {
				if c.ticks++; c.ticks > stallTicks {
					stalled = append(stalled, c)
				}
			}
		}
	}
	for _, c := range b.connections.claims {
		if ticks := c.writing.Load(); ticks > 0 && c.writing.CompareAndSwap(ticks, ticks+1) && ticks > unreadTicks {
			stalled = append(stalled, c)
		}
	}
	for _, c := range stalled {
		b.releaseLocked(c)
		c.pool.ended++
	}
	connections, requests = b.connections.ended, b.requests.ended
	b.connections.ended, b.requests.ended = 0, 0
	b.mu.Unlock()
	for _, c := range stalled {
		c.owner.Close()
	}
	return connections, requests
}

// touch makes a connection's claim the youngest.
func (c *Claim) touch() { c.since.Store(c.pool.opened.Load()) }
