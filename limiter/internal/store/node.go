package store

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

const (
	// senders is the number of batches that can be in flight on a connection. A batch collects calls
	// until the one before it is answered, but for no more than Timeout/senders. So batches are
	// deep on a fast network, and on a slow one no call has to wait for two round trips.
	senders  = 16
	maxBatch = 512 // commands

	// redialPause doubles after each failed attempt to connect, up to maxRedialPause.
	redialPause    = 50 * time.Millisecond
	maxRedialPause = 500 * time.Millisecond

	// pingInterval is how soon a lost connection is replaced when no call does it.
	pingInterval = time.Second
)

// A node is one master.
type node struct {
	client     *Client
	addr       string
	breaker    *breaker
	errTimeout error
	tried      chan struct{} // closed after the first attempt to connect
	wake       chan struct{} // has a sender collect the queue
	idle       chan struct{} // tells that sender that no batch is in flight
	stop       chan struct{}
	lastNeeded time.Time // when it last had slots or was redirected to; guarded by the Client's lock

	mu         sync.Mutex
	conn       rueidis.Client // nil until the first connection is made
	down       error          // why no call is accepted: not connected yet, or closed
	queue      []*Call
	pending    int  // calls that are queued or in flight
	inFlight   int  // batches
	collecting bool // a sender was woken and has not taken the queue yet
}

func (c *Client) startNode(addr string) *node {
	n := &node{
		client:     c,
		addr:       addr,
		errTimeout: errorAt(addr, ErrTimeout),
		tried:      make(chan struct{}),
		wake:       make(chan struct{}, 1),
		idle:       make(chan struct{}, 1),
		stop:       make(chan struct{}),
	}
	n.breaker = newBreaker(func(cause error) { c.health.set(n, cause) })
	c.health.add(n)
	c.running.Go(n.run)
	return n
}

// run keeps the node connected until it is closed.
func (n *node) run() {
	var sending sync.WaitGroup
	conn, err := n.client.connect(n.addr)
	n.connected(conn, err)
	close(n.tried)
	for range senders {
		sending.Go(n.send)
	}
	for pause := redialPause; conn == nil && n.sleep(pause); pause = min(2*pause, maxRedialPause) {
		conn, err = n.client.connect(n.addr)
		n.connected(conn, err)
	}
	sending.Go(func() {
		for n.sleep(pingInterval) {
			conn.Do(context.Background(), conn.B().Ping().Build())
		}
	})

	// Calls that were queued before the end are still sent, but cannot hold it up for long.
	sent := make(chan struct{})
	go func() { sending.Wait(); close(sent) }()
	<-n.stop
	select {
	case <-sent:
	case <-time.After(n.client.options.ConnectTimeout):
	}
	if conn != nil {
		conn.Close()
	}
	<-sent
}

// sleep pauses, and reports whether the node is still in use.
func (n *node) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-n.stop:
		return false
	}
}

// connected records the outcome of an attempt to make the first connection.
func (n *node) connected(conn rueidis.Client, err error) {
	if err != nil {
		err = errorAt(n.addr, translate(err))
	}
	n.mu.Lock()
	n.conn = conn
	select {
	case <-n.stop:
	default:
		n.down = err
	}
	n.mu.Unlock()
	if err != nil || !n.breaker.open.Load() {
		n.client.health.set(n, err)
	}
}

// close refuses further calls. Those that are queued are still answered.
func (n *node) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = errorAt(n.addr, errClosed)
	close(n.stop)
}

// healthy returns the connection if it is believed to work, or else nil.
func (n *node) healthy() rueidis.Client {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down != nil || n.breaker.open.Load() {
		return nil
	}
	return n.conn
}

func (n *node) enqueue(call *Call) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down != nil {
		return n.down
	}
	if n.pending >= n.client.options.MaxPending {
		return errorAt(n.addr, errQueueFull)
	}
	n.pending++
	n.queue = append(n.queue, call)
	if !n.collecting {
		n.collecting = true
		n.wake <- struct{}{}
	}
	return nil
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
			timer.Reset(n.client.options.Timeout / senders)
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
		b.send(conn)
		n.answered(taken)
		b.finish()
	}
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

func (n *node) answered(taken int) {
	n.mu.Lock()
	defer n.mu.Unlock()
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
	for ; taken < len(n.queue) && len(b.calls) < maxBatch; taken++ {
		if call := n.queue[taken]; call.taken.CompareAndSwap(false, true) {
			b.calls = append(b.calls, call)
		}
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
