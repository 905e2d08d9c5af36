package netio

import (
	"errors"
	"net"
	"time"
)

// A Transport moves a connection's bytes. Its methods never block.
type Transport interface {
	// Read returns ErrWouldBlock if nothing has arrived, and io.EOF if nothing more will arrive.
	Read(p []byte) (int, error)
	// Write accepts as much as it can. If n < len(p), the error is ErrWouldBlock or the connection's failure.
	// After ErrWouldBlock, later calls must go on with p[n:], in pieces of any size.
	Write(p []byte) (n int, err error)
	// Await sets what makes the connection ready from now on. Initially that is input.
	Await(what Interest)
	// Refuse sends a reply, if that is possible at once, and closes the connection. It is for connections that have not been
	// added to a poller.
	Refuse(reply string)
	// HasLeft reports whether the peer has closed its end, though it may have sent input before.
	HasLeft() bool
	// Close ends the connection. The caller must first remove it from its poller, if it has one. Output that Write has accepted
	// is still sent, as far as the peer reads it.
	Close()
	// Release gives the connection to the caller, who reads and writes it without a loop from now on and closes it. The caller must first
	// remove it from its poller. All output must have been written, and may not be awaited any more. With an error the connection is closed.
	Release() (net.Conn, error)
	// Describe returns the peer's address, the local address and the descriptor (-1 if there is none).
	Describe() (peer, local string, fd int)
	// IsUnix reports whether the connection uses a Unix socket.
	IsUnix() bool
}

// MemoryBytes returns how much memory a transport holds beyond what a plain socket does: the buffers
// and state of TLS, and the buffers and stacks of goroutines. The result may change with each Read and
// Write. Only the loop that owns the transport may ask.
func MemoryBytes(t Transport) int {
	if holder, holds := t.(interface{ memoryBytes() int }); holds {
		return holder.memoryBytes()
	}
	return 0
}

// IsLocal reports whether a transport's peer uses a Unix socket or has a loopback address.
func IsLocal(t Transport) bool {
	if t.IsUnix() {
		return true
	}
	if s, knows := t.(interface{ isLoopback() bool }); knows {
		return s.isLoopback()
	}
	peer, _, _ := t.Describe()
	host, _, err := net.SplitHostPort(peer)
	return err == nil && net.ParseIP(host).IsLoopback()
}

// An Interest is a set of bits, any of which makes a connection ready.
type Interest int

// What a connection may wait for.
const (
	ForInput   Interest = 1 << iota
	ForRoom             // the peer has read, so that more can be written
	ForNothing Interest = 0
)

// ErrWouldBlock means that a transport can do no more now.
var ErrWouldBlock = errors.New("netio: operation would block")

// A Handle identifies a connection to its loop. It is a pointer that a Poller stores and returns.
type Handle interface {
	// Announce tells the loop that the connection is ready if Wait can't. Any goroutine may call it, any number of times, also
	// from within Read and Await.
	Announce()
}

// A Poller waits for a loop's connections. Only the loop may call its methods, except Wake.
type Poller interface {
	// Wait blocks until a connection is ready, Wake is called or the timeout has passed, and appends the ready ones. The
	// timeout is in whole milliseconds. With idle set, Wait may take some microseconds longer to return; without it, Wait may
	// return before the timeout.
	Wait(ready []Handle, timeout time.Duration, idle bool) []Handle
	// Wake ends the current wait, or else the next one. Any goroutine may call it.
	Wake()
	// Add adds a new connection.
	Add(t Transport, handle Handle) error
	// Remove forgets a connection that is about to be closed.
	Remove(t Transport)
	// Accept starts accepting connections on the listeners, until StopAccepting is called or the listeners are closed. It may
	// be called only once. Afterwards the caller may only close the listeners.
	Accept(listeners []net.Listener, by *Acceptor) error
	// StopAccepting stops accepting, except on listeners that the caller must close itself.
	StopAccepting()
	// Close frees the poller's own resources. The loop and all calls of Wake must have ended.
	Close()
}

// An Acceptor handles accepted connections. Any goroutine may call its functions, including a loop's own, and several may do so
// at the same time.
type Acceptor struct {
	// KeepAliveSeconds returns how long the peer of a new connection may be silent before it is probed; 0: it is never probed.
	KeepAliveSeconds func() int
	// Take receives each new connection. It should be quick, because other connections are waiting to be accepted.
	Take func(t Transport)
	// Rests is called with each error that makes accepting pause for AcceptPause.
	Rests func(err error)

	// adopt is set by a poller that serves connections itself. It returns nil if it can't take one.
	adopt func(nc net.Conn, keepAliveSeconds int) Transport
}

// Names of front ends.
const (
	Epoll      = "epoll"      // one epoll instance per loop, Linux only
	Goroutines = "goroutines" // two goroutines per connection, everywhere
)

// newPollers maps the names of this system's front ends to their constructors. Each front end adds itself.
var newPollers = map[string]func() (Poller, error){}

// FrontEnds returns the names of the front ends that this system has, the best one first.
func FrontEnds() []string {
	if newPollers[Epoll] == nil {
		return []string{Goroutines}
	}
	return []string{Epoll, Goroutines}
}

// NewPoller returns a poller for a loop, with one of this system's front ends.
func NewPoller(frontEnd string) (Poller, error) { return newPollers[frontEnd]() }

// IdleAfter is how long a loop must have had nothing to do before it counts as idle.
const IdleAfter = 20 * time.Millisecond
