package relay

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/linger"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/sockmem"
	"github.com/cellserver/cellserver/resp"
)

const (
	// connectionBytes is the memory of a relayed connection: two goroutines, buffers and sockets.
	connectionBytes = 24 << 10
	// tlsBytes is added for each side that uses TLS: its state, a full record and a deeper stack.
	tlsBytes = 28 << 10

	// CloseSilence and CloseTimeout are the times of package linger for the port's connections.
	CloseSilence, CloseTimeout = 250 * time.Millisecond, 30 * time.Second
	// stopTimeout is how long the last replies may take when this node stops.
	stopTimeout = 2 * time.Second
	// warnInterval is how often refusals for one reason are logged.
	warnInterval = 10 * time.Second

	maxClientsReply = "ERR max number of clients reached"
)

// Options are what a relay needs of its server. Any goroutine may call the functions, which must not
// wait for an event loop or for the disk.
type Options struct {
	Config  func() *config.Config
	Network network.Network
	Sockets *sockmem.Set // counts the buffers of both sides; may be nil
	Warn    func(format string, args ...any)
	Map     func() Map
	// HasRenewedWithin reports whether the master with that ID is known to have got a lease so recently.
	// If it is nil, the relay connects to the master only for clients, and has no Obstacle.
	HasRenewedWithin func(id string, span time.Duration) bool
	// Serve takes over a connection on the master.
	Serve func(conn net.Conn)
	// Admit returns the reply for a client that this node's own settings keep out, or nil.
	Admit func(client *Client) error
	// MaxConnections returns how many connections may wait or be relayed.
	MaxConnections func() int
	// MaxBytes bounds their memory; 0: nothing does.
	MaxBytes int64
}

// A Reason says why a connection was refused.
type Reason int

// The reasons.
const (
	NoMaster      Reason = iota // none has answered in time
	ManyMasters                 // the slots belong to several
	Full                        // maxclients here or on the master, or MaxBytes
	Denied                      // protected mode, or the master's rules for TLS
	Misconfigured               // the master does not accept this node as a relay
	reasons
)

func (r Reason) String() string {
	return [reasons]string{"no_master", "several_masters", "full", "denied", "misconfigured"}[r]
}

// Stats are the figures of a relay.
type Stats struct {
	Open        int   // connections that wait, are relayed or are being closed
	Waiting     int   // for a master
	Relaying    int   // with a link to the master
	MemoryBytes int64 // set aside for the open ones
	Relayed     int64 // connections so far
	TimedOut    int64 // of those, the ones that ended without the master's last replies
	Refused     [reasons]int64
}

// A Relay has the connections of standalone-port that the server does not serve itself.
type Relay struct {
	options Options
	route   atomic.Pointer[route]
	failure atomic.Pointer[failure] // nil: the last check has reached the master
	woken   chan struct{}

	serving, alive context.Context // until Stop, and until Abort
	stop, abort    context.CancelFunc
	running        sync.WaitGroup

	mu     sync.Mutex // guards the rest, and orders new connections and Stop
	stats  Stats
	warned [reasons]time.Time
}

// New returns a relay. It finds no master before Start.
func New(options Options) *Relay {
	r := &Relay{options: options, woken: make(chan struct{}, 1)}
	r.alive, r.abort = context.WithCancel(context.Background())
	r.serving, r.stop = context.WithCancel(r.alive)
	r.setRoute(target{kind: noMaster})
	return r
}

// SetMaxBytes changes Options.MaxBytes for new connections.
func (r *Relay) SetMaxBytes(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.options.MaxBytes = bytes
}

// Start begins to follow the master.
func (r *Relay) Start() {
	r.running.Go(r.watchRoute)
	if r.options.HasRenewedWithin != nil {
		r.running.Go(r.watchHealth)
	}
}

// Stop begins to end all connections, and gives their last replies a short time.
func (r *Relay) Stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop()
	time.AfterFunc(stopTimeout, r.abort)
}

// Abort closes all connections at once.
func (r *Relay) Abort() { r.abort() }

// Wait returns, after Stop, when all connections are closed.
func (r *Relay) Wait() { r.running.Wait() }

// Stats returns the current figures.
func (r *Relay) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stats
}

// Len returns the number of open connections.
func (r *Relay) Len() int { return r.Stats().Open }

func (r *Relay) count(change func(s *Stats)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.stats)
}

// Take takes a new connection, after its TLS handshake if it has one. It does not wait.
func (r *Relay) Take(conn net.Conn) {
	if r.options.Map().IsMaster {
		r.options.Serve(conn)
		return
	}
	client := describe(conn)
	bytes := r.memoryOf(client)
	if err := r.reserve(client, bytes); err != nil {
		r.refuse(conn, err)
		_ = conn.Close() // lingering would take the room that it has not got
		return
	}
	r.options.Sockets.Watch(conn) // its input piles up while it waits for a master
	go func() {
		defer r.running.Done()
		isForThisNode := r.handle(conn, client)
		r.count(func(s *Stats) { s.Open, s.MemoryBytes = s.Open-1, s.MemoryBytes-bytes })
		if isForThisNode {
			r.options.Serve(conn)
		}
	}()
}

func (r *Relay) memoryOf(client *Client) int64 {
	switch {
	case client.TLS:
		return connectionBytes + 2*tlsBytes
	case r.options.Config().TLSCluster:
		return connectionBytes + tlsBytes
	}
	return connectionBytes
}

// reserve counts a new connection as waiting, unless it may not come in.
func (r *Relay) reserve(client *Client, bytes int64) error {
	if err := r.options.Admit(client); err != nil {
		return &refusal{Denied, err.Error()}
	}
	most := r.options.MaxConnections()
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.serving.Err() != nil:
		return net.ErrClosed
	case r.stats.Open >= most:
		return &refusal{Full, maxClientsReply}
	case r.options.MaxBytes > 0 && r.stats.MemoryBytes+bytes > r.options.MaxBytes:
		return &refusal{Full, maxClientsReply + ": relayed connections use their whole share of this node's memory"}
	}
	r.stats.Open++
	r.stats.Waiting++
	r.stats.MemoryBytes += bytes
	r.running.Add(1)
	if r.stats.Open == 1 && r.route.Load().kind == noMaster {
		r.Wake() // a relay without clients does not probe
	}
	return nil
}

// handle relays or refuses a connection, and closes it, unless this node has become the master.
func (r *Relay) handle(conn net.Conn, client *Client) (isForThisNode bool) {
	link, via, err := r.connect(conn, client)
	r.count(func(s *Stats) { s.Waiting-- })
	if link == nil && err == nil {
		return true
	}
	defer context.AfterFunc(r.alive, func() {
		_ = linger.Socket(conn).Close()
		if link != nil {
			_ = linger.Socket(link).Close()
		}
	})()
	if err != nil {
		r.refuse(conn, err)
		repeatRefusal(r.route.Load().ctx, conn, err)
	} else {
		r.count(func(s *Stats) { s.Relaying, s.Relayed = s.Relaying+1, s.Relayed+1 })
		p := &pipe{client: r.options.Sockets.Wrap(conn), link: r.options.Sockets.Wrap(link)}
		if p.run(via.ctx) {
			r.count(func(s *Stats) { s.TimedOut++ })
		}
		r.count(func(s *Stats) { s.Relaying-- })
	}
	closing := linger.NewGroup()
	closing.Sockets = r.options.Sockets
	closing.Close(conn, 0, CloseSilence, CloseTimeout)
	closing.Wait()
	return false
}

// refuse sends, counts and logs a refusal. Any other error means that this node stops. That gets no
// reply, since clients reconnect after a closed connection, but not after an error.
func (r *Relay) refuse(conn net.Conn, err error) {
	refused, isRefusal := errors.AsType[*refusal](err)
	if !isRefusal {
		return
	}
	r.mu.Lock()
	r.stats.Refused[refused.reason]++
	isDue := time.Since(r.warned[refused.reason]) >= warnInterval
	if isDue {
		r.warned[refused.reason] = time.Now()
	}
	r.mu.Unlock()
	if isDue {
		r.options.Warn("standalone-port has refused %s: %s", conn.RemoteAddr(), refused.reply)
	}
	var w resp.Writer
	w.Error(refused.reply)
	_, _ = conn.Write(w.Buf) // a new socket has room for it, and a dead one does not matter
}
