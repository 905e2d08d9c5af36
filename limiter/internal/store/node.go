package store

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
)

const (
	// redialPause doubles after each failed attempt to connect, up to maxRedialPause.
	redialPause    = 50 * time.Millisecond
	maxRedialPause = 500 * time.Millisecond

	// pingInterval is how soon a lost connection is replaced when no call does it.
	pingInterval = time.Second
)

// A node is one master.
type node struct {
	client     *Client
	addr       string     // or the name by which Sentinels know the master
	sentinels  *sentinels // nil without them
	breaker    *breaker
	errTimeout error
	tried      chan struct{} // closed after the first attempt to connect
	wake       chan struct{} // has a sender collect the queue
	idle       chan struct{} // tells that sender that no batch is in flight
	stop       chan struct{}
	demoted    atomic.Bool // the server has answered as a replica does
	promotedAt time.Time   // when the process heard that it has joined the cluster's masters, or zero
	lastNeeded time.Time   // when it last had slots or was redirected to; guarded by the Client's lock

	sockets     socketSet
	refusals    refusals
	lastTimeout atomic.Pointer[time.Time] // of a call that is not UnlessSilent

	mu         sync.Mutex
	conn       rueidis.Client // nil until the first connection is made
	down       error          // why no call is accepted: not connected yet, or closed
	closed     bool
	queue      []*Call
	pending    int  // calls that are queued or in flight
	inFlight   int  // batches
	collecting bool // a sender was woken and has not taken the queue yet

	queuedSince time.Time // from when a sender could have taken the queue
	silentSince time.Time // of the first batch since the last reply, or zero
}

func (c *Client) startNode(addr string) *node {
	n := &node{
		client:     c,
		addr:       addr,
		errTimeout: errorAt(addr, errNoReply),
		tried:      make(chan struct{}),
		wake:       make(chan struct{}, 1),
		idle:       make(chan struct{}, 1),
		stop:       make(chan struct{}),
	}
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
	n.connect()
	close(n.tried)
	var working sync.WaitGroup
	working.Go(n.keepConnected)
	if n.sentinels != nil {
		working.Go(func() { n.sentinels.watch(n) })
	}
	for range senders {
		working.Go(n.send)
	}
	done := make(chan struct{})
	go func() { working.Wait(); close(done) }()

	// Calls that were queued before the end are still sent, but cannot hold it up for long.
	<-n.stop
	select {
	case <-done:
	case <-time.After(n.client.options.ConnectTimeout):
	}
	if conn := n.connection(); conn != nil {
		conn.Close()
	}
	n.sockets.close()
	<-done
}

// keepConnected makes the first connection, and then replaces it if it is lost while no call would
// notice, or leads to a replica: after a failover, the same address may lead to the new master.
func (n *node) keepConnected() {
	for pause := redialPause; n.connection() == nil; pause = min(2*pause, maxRedialPause) {
		if !n.sleep(pause) {
			return
		}
		n.connect()
	}
	for n.sleep(pingInterval) {
		if n.demoted.Swap(false) {
			n.connect()
		}
		n.refusals.remove("")
		conn, sent := n.connection(), time.Now()
		if conn.Do(context.Background(), conn.B().Ping().Build()).NonRedisError() == nil {
			n.sockets.noteRoundTrip(time.Since(sent))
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

// connect makes a connection, which replaces the present one if there is one.
func (n *node) connect() {
	conn, err := n.client.connectTo(n.find, &n.sockets)
	if err != nil {
		err = errorAt(n.addr, translate(err))
	}
	unused := conn
	n.mu.Lock()
	first := n.conn == nil
	if !n.closed && (first || err == nil) {
		unused, n.conn, n.down = n.conn, conn, err
	}
	n.mu.Unlock()
	if unused != nil {
		unused.Close()
	}
	if first && (err != nil || !n.breaker.open.Load()) {
		n.client.health.set(n, err)
	}
}

// find returns the address to dial. With Sentinels, a lost connection may be the sign of a failover.
func (n *node) find() (addr string, err error) {
	if n.sentinels != nil {
		return n.sentinels.findMaster(n.sentinels.verify)
	}
	return n.addr, nil
}

func (n *node) connection() rueidis.Client {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.conn
}

// close refuses further calls. Those that are queued are still answered.
func (n *node) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed, n.down = true, errorAt(n.addr, errClosed)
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
