package store

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// redialPause doubles after each failed attempt to connect, up to maxRedialPause.
	redialPause    = 50 * time.Millisecond
	maxRedialPause = 500 * time.Millisecond

	// pollInterval is how soon the end of an idle connection is noticed when no call does it, and pingInterval
	// how soon that connection is replaced.
	pollInterval = 100 * time.Millisecond
	pingInterval = time.Second

	// drainTimeout is how long a connection that is no longer used may take for its last calls, at least.
	drainTimeout = time.Second

	// defaultMaxPending is the bound for a master that does not keep up, if Options.MaxPending is 0.
	defaultMaxPending = 10_000

	// stalledAfter is how long a master may answer nothing before it no longer counts as keeping up,
	// however long the calls' timeouts are.
	stalledAfter = time.Second
)

// A node is one master.
type node struct {
	client     *Client
	addr       string     // or the name by which Sentinels know the master
	sentinels  *sentinels // nil without them
	breaker    *breaker
	errTimeout error
	tried      chan struct{} // closed after the first attempt to connect
	stop       chan struct{}
	demoted    atomic.Bool // the server has answered as a replica does
	promotedAt time.Time   // when the process heard that it has joined the cluster's masters, or zero
	lastNeeded time.Time   // when it last had slots or was redirected to; guarded by the Client's lock

	peer        *peer
	refusals    refusals
	lastTimeout atomic.Pointer[time.Time] // of a call that is not UnlessSilent

	// These change only under mu, which is never held while a conn's lock is taken.
	mu           sync.Mutex
	conn         atomic.Pointer[conn] // the latest, which may be closed
	hasConnected atomic.Bool
	down         atomic.Pointer[error] // why no call is accepted: not connected yet, or closed
	closed       bool
}

func (c *Client) startNode(addr string) *node {
	n := &node{
		client:     c,
		addr:       addr,
		errTimeout: errorAt(addr, errNoReply),
		tried:      make(chan struct{}),
		stop:       make(chan struct{}),
		peer:       newPeer(),
	}
	n.conn.Store(c.newConn(n.peer)) // calls may wait for the first attempt
	if c.options.MasterSet != "" {
		n.sentinels = &sentinels{client: c, addrs: slices.Clone(c.options.Addrs)}
	} else if c.Clustered() {
		n.promotedAt = time.Now()
	}
	n.breaker = newBreaker(func(cause error) { c.health.set(n, cause) }, n.silentFor)
	n.refusals.changed = func(cause error) { c.health.setRefusal(n, cause) }
	c.health.add(n)
	c.running.Go(n.run)
	return n
}

// run serves the node until it is closed.
func (n *node) run() {
	n.connect(n.conn.Load())
	close(n.tried)
	var working sync.WaitGroup
	working.Go(n.keepConnected)
	if n.sentinels != nil {
		working.Go(func() { n.sentinels.watch(n) })
	}
	<-n.stop
	n.retire(n.conn.Load())
	working.Wait()
}

// retire closes a connection. Its calls are still sent, but cannot hold that up for long.
func (n *node) retire(c *conn) { c.drain(max(n.client.options.ConnectTimeout, drainTimeout)) }

// keepConnected makes the first connection, and then replaces it if it is lost while no call would
// notice, is silent, or leads to a replica: after a failover, the same address may lead to the new master.
func (n *node) keepConnected() {
	for pause := redialPause; !n.hasConnected.Load(); pause = min(2*pause, maxRedialPause) {
		if !n.sleep(pause) {
			return
		}
		n.replaceConn()
	}
	for {
		for range pingInterval / pollInterval {
			if !n.sleep(pollInterval) {
				return
			}
			n.conn.Load().poll()
		}
		if n.demoted.Swap(false) {
			n.replaceConn()
		}
		n.refusals.remove("")
		if c, err := n.connection(); err == nil {
			c.ping(pingInterval + n.client.options.DeadTimeout)
		}
	}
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

// replaceConn makes a connection, which takes the place of the present one if it works.
func (n *node) replaceConn() { n.connect(n.client.newConn(n.peer)) }

// connect opens c, and makes it the node's connection. If the first attempt fails, the node refuses calls until
// one has worked.
func (n *node) connect(c *conn) {
	err := n.open(c)
	if err != nil {
		err = errorAt(n.addr, translate(err))
	}
	unused := c
	n.mu.Lock()
	isFirst := !n.hasConnected.Load()
	switch {
	case n.closed:
	case err == nil:
		unused = n.conn.Swap(c)
		n.down.Store(nil)
		n.hasConnected.Store(true)
	case isFirst:
		n.down.Store(&err)
	}
	if unused != n.conn.Load() {
		n.client.running.Go(func() { n.retire(unused) })
	}
	n.mu.Unlock()
	if isFirst && (err != nil || !n.breaker.open.Load()) {
		n.client.health.set(n, err)
	}
}

// open connects c to the master. With Sentinels, a lost connection may be the sign of a failover.
func (n *node) open(c *conn) (err error) {
	addr := n.addr
	if n.sentinels != nil {
		if addr, err = n.sentinels.findMaster(n.sentinels.verify); err != nil {
			c.fail(err)
			return err
		}
	}
	return c.openToServer(addr)
}

// connection returns the connection for a call. If the last one has ended, the next is opened in the background.
func (n *node) connection() (*conn, error) {
	if c := n.conn.Load(); !c.is(connClosed) && n.down.Load() == nil {
		return c, nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.down.Load(); err != nil {
		return nil, *err
	}
	if n.conn.Load().is(connClosed) && n.hasConnected.Load() {
		c := n.client.newConn(n.peer)
		n.conn.Store(c)
		n.client.running.Go(func() { _ = n.open(c) }) // its calls get the error
	}
	return n.conn.Load(), nil
}

// enqueue gives a call to the connection. It does not block.
func (n *node) enqueue(call *Call) error {
	c, err := n.connection()
	if err == nil && !c.submit(call, n.isFull) {
		err = errorAt(n.addr, errQueueFull)
	}
	return err
}

// isFull reports whether a further call must be refused. By default, a burst of any size may wait
// for a master that keeps up, since failure modes would allow calls that the master refuses. The
// bound is for calls that stay in the queue after their callers have left.
func (n *node) isFull(pending int) bool {
	if bound := n.client.options.MaxPending; bound > 0 {
		return pending >= bound
	}
	return pending >= defaultMaxPending && (n.breaker.open.Load() || n.silentFor(stalledAfter))
}

// isSilent reports whether the master has answered no call for LongTimeout.
func (n *node) isSilent() bool { return n.silentFor(n.client.options.LongTimeout) }

// silentFor looks at the socket too, since a reply stays there while its caller waits for another master.
func (n *node) silentFor(d time.Duration) bool {
	return n.peer.silentFor(d) && !n.conn.Load().hasUnread()
}

// close refuses further calls. Those that are queued are still answered.
func (n *node) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	n.down.Store(new(errorAt(n.addr, errClosed)))
	close(n.stop)
}

// isHealthy reports whether the master is believed to work.
func (n *node) isHealthy() bool {
	return n.hasConnected.Load() && n.down.Load() == nil && !n.breaker.open.Load()
}
