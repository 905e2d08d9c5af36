package store

import (
	"context"
	"crypto/tls"
	"errors"
	"hash/maphash"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/storeconn"
)

// Options configures a Client. All fields but TLSConfig, MaxPending and Dial are required.
type Options struct {
	storeconn.Target
	TLSConfig      *tls.Config
	Timeout        time.Duration // that calls usually have
	LeastTimeout   time.Duration // that any call has
	LongTimeout    time.Duration // see UnlessSilent
	StartTimeout   time.Duration // for which Open blocks
	ConnectTimeout time.Duration
	DeadTimeout    time.Duration // a connection that answers nothing for so long is replaced
	MaxPending     int           // for each master; 0 bounds only one that does not keep up

	// OnHealth is called with the cause when a master begins to fail, and with nil when it has
	// recovered, is no longer a master, or the Client is closed.
	OnHealth func(addr string, cause error)

	// OnLoginRejected is called once, when LoginError first has an error.
	OnLoginRejected func(cause error)

	// Dial replaces the network in tests.
	Dial func(addr string) (net.Conn, error)
}

// A Client sends calls to a single server, the master that Sentinels name, or a cluster. It is safe
// for concurrent use.
type Client struct {
	options  Options
	routes   atomic.Pointer[routes]
	calls    sync.Pool // of *Call; not global, as channels cannot pass between synctest bubbles
	names    nameCache
	health   *health
	login    login
	refresh  chan struct{}                 // asks for a new slot map
	urgent   chan struct{}                 // asks for it at once
	nextRead atomic.Pointer[chan struct{}] // closed when the read of the slot map that begins next has ended
	tried    chan struct{}                 // closed after the first attempt to read the topology
	stop     chan struct{}
	running  sync.WaitGroup

	mu    sync.Mutex
	nodes map[string]*node // by address; nil once the Client is closed
}

// routes says where calls go.
type routes struct {
	err    error // nowhere: no server has been reached yet
	single *node
	slots  *[slot.Count]atomic.Pointer[node]
}

func (r *routes) nodeFor(key string) *node {
	if r.single != nil {
		return r.single
	}
	return r.slots[slot.Of([]byte(key))].Load()
}

// Open returns a Client once it has connected to every master, has failed to, or has tried for
// StartTimeout. It keeps trying in the background.
func Open(options Options) *Client {
	c := &Client{
		options: options,
		health:  newHealth(options.OnHealth),
		login:   login{rejected: options.OnLoginRejected},
		refresh: make(chan struct{}, 1),
		urgent:  make(chan struct{}, 1),
		tried:   make(chan struct{}),
		stop:    make(chan struct{}),
		nodes:   map[string]*node{},
	}
	c.names.seed = maphash.MakeSeed()
	c.nextRead.Store(new(make(chan struct{})))
	timeout := time.NewTimer(options.StartTimeout)
	defer timeout.Stop()
	errSlow := errors.New("not connected yet")

	if options.MasterSet != "" {
		c.apply(topology{single: options.MasterSet})
	} else {
		c.routes.Store(&routes{err: errorAt(options.Addrs[0], errSlow)})
		c.running.Go(func() { c.watchTopology(c.tried) })
		select {
		case <-c.tried:
		case <-timeout.C:
			c.mu.Lock()
			c.failDiscoveryLocked(errSlow)
			c.mu.Unlock()
			return c
		}
	}
	for _, n := range c.masters() {
		select {
		case <-n.tried:
		case <-timeout.C:
			return c
		}
	}
	return c
}

// awaitFirstAttempt lets a call wait for a store that is so far away that Open has not waited for it. It
// reports whether the first attempt to find the store is over.
func (c *Client) awaitFirstAttempt(ctx context.Context, deadline time.Time) bool {
	select {
	case <-c.tried:
		return true
	case <-ctx.Done():
	case <-time.After(time.Until(deadline)):
	}
	return false
}

// Clustered reports whether the keys of one command must be in one slot.
func (c *Client) Clustered() bool { return c.routes.Load().slots != nil }

// Close sends what is queued, closes the connections and waits for the Client's goroutines.
func (c *Client) Close() {
	c.health.close()
	c.mu.Lock()
	for _, n := range c.nodes {
		n.close()
	}
	c.nodes = nil
	c.mu.Unlock()
	close(c.stop)
	c.running.Wait()
}

func (c *Client) masters() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	masters := make([]*node, 0, len(c.nodes))
	for _, n := range c.nodes {
		masters = append(masters, n)
	}
	return masters
}

func (c *Client) nodeLocked(addr string) *node {
	n := c.nodes[addr]
	if n == nil {
		n = c.startNode(addr)
		c.nodes[addr] = n
	}
	n.lastNeeded = time.Now()
	return n
}

// redirect returns the node to which another has sent a call, or nil if the call cannot follow.
// If the slot has moved, later calls go there at once.
func (c *Client) redirect(from *node, addr string, slotNumber int, moved bool) *node {
	c.requestRefresh()
	addr, ok := announcedAddr(addr, from.addr)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !ok || c.nodes == nil || c.options.MasterSet != "" || c.options.Network != "tcp" {
		return nil
	}
	n := c.nodeLocked(addr)
	if slots := c.routes.Load().slots; moved && slots != nil {
		slots[slotNumber].Store(n)
	}
	return n
}

func (c *Client) requestRefresh() {
	select {
	case c.refresh <- struct{}{}:
	default:
	}
}

// refreshNow has the slot map read without a pause. The channel is closed when that has ended.
func (c *Client) refreshNow() <-chan struct{} {
	read := c.nextRead.Load()
	select {
	case c.urgent <- struct{}{}:
	default:
	}
	return *read
}

// failDiscoveryLocked makes err the error of all calls, unless a server has been reached before.
func (c *Client) failDiscoveryLocked(err error) {
	if addr := c.options.Addrs[0]; c.routes.Load().err != nil {
		err = errorAt(addr, err)
		c.routes.Store(&routes{err: err})
		c.health.setAddr(addr, err)
	}
}

// apply routes calls by a topology, and closes the nodes that have not been needed for a while.
func (c *Client) apply(t topology) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes == nil {
		return
	}
	if old := c.routes.Load(); old != nil && old.err != nil {
		c.health.setAddr(c.options.Addrs[0], nil)
	}
	start := time.Now()
	if t.single != "" {
		c.routes.Store(&routes{single: c.nodeLocked(t.single)})
	} else {
		slots := new([slot.Count]atomic.Pointer[node])
		for _, r := range t.ranges {
			n := c.nodeLocked(r.master)
			for s := r.first; s <= r.last; s++ {
				slots[s].Store(n)
			}
		}
		c.routes.Store(&routes{slots: slots})
	}
	for addr, n := range c.nodes {
		if start.Sub(n.lastNeeded) >= unusedNodeLifetime {
			delete(c.nodes, addr)
			n.close()
			c.health.remove(n)
		}
	}
}
