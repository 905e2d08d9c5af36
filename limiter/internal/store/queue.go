package store

import (
	"runtime"
	"time"

	"github.com/redis/rueidis"
)

const (
	// senders is the number of batches that can be in flight on a connection. A batch collects calls
	// until the one before it is answered, but for no more than collectTime. So batches are
	// deep on a fast network, and on a slow one no call has to wait for two round trips.
	senders  = 16
	maxBatch = 512 // commands

	// defaultMaxPending is the bound for a master that does not keep up, if Options.MaxPending is 0.
	defaultMaxPending = 10_000

	// stalledAfter is how long a master may answer nothing before it no longer counts as keeping up,
	// however long the calls' timeouts are.
	stalledAfter = time.Second
)

func (n *node) enqueue(call *Call) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down != nil {
		return n.down
	}
	if n.fullLocked() {
		return errorAt(n.addr, errQueueFull)
	}
	n.pending++
	n.queue = append(n.queue, call)
	if !n.collecting {
		n.collecting, n.queuedSince = true, time.Now()
		n.wake <- struct{}{}
	}
	return nil
}

// fullLocked reports whether a further call must be refused. By default, a burst of any size may wait
// for a master that keeps up, since failure modes would allow calls that the master refuses. The
// bound is for calls that stay in the queue after their callers have left.
func (n *node) fullLocked() bool {
	if bound := n.client.options.MaxPending; bound > 0 {
		return n.pending >= bound
	}
	return n.pending >= defaultMaxPending && (n.breaker.open.Load() || n.silentForLocked(stalledAfter))
}

// send writes batches until the node is closed and its queue is empty.
func (n *node) send() {
	var b batch
	timer := time.NewTimer(0)
	for {
		select {
		case <-n.wake:
		case <-n.stop:
			select {
			case <-n.wake:
			default:
				return
			}
		}
		if n.busy() {
			timer.Reset(n.collectTime())
			select {
			case <-n.idle:
			case <-timer.C:
			}
			timer.Stop()
		}
		// The scheduler runs a woken goroutine next, ahead of the callers that are about to add to
		// the queue. Yielding lets them go first, and costs a lone caller next to nothing.
		runtime.Gosched()
		conn, taken := n.collect(&b)
		n.answered(taken, b.send(conn, &n.sockets))
		b.finish()
	}
}

// collectTime spreads the senders over the least timeout, or over a round trip if that is longer.
func (n *node) collectTime() time.Duration {
	o := &n.client.options
	return max(o.LeastTimeout, min(time.Duration(n.sockets.roundTrip.Load()), o.LongTimeout)) / senders
}

// busy reports whether the queue should wait for a batch in flight. If so, idle will get a value.
func (n *node) busy() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.idle:
	default:
	}
	return n.inFlight > 0 && len(n.queue) < maxBatch
}

func (n *node) answered(taken int, replied bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if replied {
		n.silentSince = time.Time{}
	}
	if n.inFlight == senders { // until now, the queue has waited for the master
		n.queuedSince = time.Now()
	}
	n.pending -= taken
	if n.inFlight--; n.inFlight == 0 {
		select {
		case n.idle <- struct{}{}:
		default:
		}
	}
}

// collect moves calls from the queue to the batch, and returns how many left the queue. The batch
// may get fewer: calls whose callers have given up are dropped.
func (n *node) collect(b *batch) (conn rueidis.Client, taken int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	delay := now.Sub(n.queuedSince) - n.collectTime()
	if delay <= timerSlack {
		delay = 0
	}
	for ; taken < len(n.queue) && len(b.calls) < maxBatch; taken++ {
		if call := n.queue[taken]; call.taken.CompareAndSwap(false, true) {
			call.sendDelay, b.calls = delay, append(b.calls, call)
		}
	}
	if len(b.calls) > 0 && n.silentSince.IsZero() {
		n.silentSince = now
	}
	n.inFlight++
	left := copy(n.queue, n.queue[taken:])
	clear(n.queue[left:])
	n.queue = n.queue[:left]
	if n.collecting = left > 0; n.collecting {
		n.wake <- struct{}{}
	}
	return n.conn, taken
}

// isSilent reports whether the master has answered no call for LongTimeout.
func (n *node) isSilent() bool { return n.silentFor(n.client.options.LongTimeout) }

func (n *node) silentFor(d time.Duration) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.silentForLocked(d)
}

func (n *node) silentForLocked(d time.Duration) bool {
	return !n.silentSince.IsZero() && time.Since(n.silentSince) >= d
}
