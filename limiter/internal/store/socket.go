package store

import (
	"crypto/tls"
	"io"
	"maps"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// ping is what rueidis writes before it closes a connection, even one whose handshake was refused.
const ping = "*1\r\n$4\r\nPING\r\n"

// idleAfter is the pause after which a write first looks whether its connection is still open.
const idleAfter = 20 * time.Millisecond

// A socketSet is the connections that rueidis has open to one master. It tells what rueidis does
// not: whether a command that failed was written, and whether a reply waits for this process.
type socketSet struct {
	writes    atomic.Int64 // that were begun after a handshake, and are more than a ping
	roundTrip atomic.Int64 // the shortest of a handshake or ping, in nanoseconds; 0 before the first

	plannedEnds atomic.Int64 // grows when a socket ends after the closing notice
	suddenEnds  atomic.Int64 // and when one ends without it

	hungUp atomic.Pointer[time.Time] // when the master last closed a connection; nil once it refuses one
	lost   atomic.Bool               // set when it does either; a reader may clear it

	mu     sync.Mutex
	open   map[*socket]struct{}
	closed bool
}

type socket struct {
	net.Conn
	addr     string // that was dialed
	set      *socketSet
	greeted  atomic.Bool // the server has answered the handshake, which precedes all commands
	opened   time.Time
	ended    atomic.Bool  // by either side
	lastUsed atomic.Int64 // since opened
	tail     tail         // belongs to the reader
	noticed  atomic.Bool  // the closing notice has been read
}

// add returns conn as a member of the set, until it is closed.
func (set *socketSet) add(conn net.Conn, addr string) net.Conn {
	s := &socket{Conn: conn, addr: addr, set: set, opened: time.Now()}
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.closed {
		conn.Close()
	}
	if set.open == nil {
		set.open = map[*socket]struct{}{}
	}
	set.open[s] = struct{}{}
	return s
}

// close closes all sockets, also those that are added later. rueidis keeps a connection that it was still
// making when it was closed.
func (set *socketSet) close() {
	set.mu.Lock()
	set.closed = true
	open := maps.Clone(set.open)
	set.mu.Unlock()
	for s := range open {
		s.Close()
	}
}

// leadElsewhere reports whether a socket is open to another server than the one at addr.
func (set *socketSet) leadElsewhere(addr string) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	for s := range set.open {
		if s.addr != addr {
			return true
		}
	}
	return false
}

// noteRoundTrip keeps the shortest, since a pause of either process lengthens some.
func (set *socketSet) noteRoundTrip(d time.Duration) {
	if shortest := set.roundTrip.Load(); shortest == 0 || int64(d) < shortest {
		set.roundTrip.Store(max(int64(d), 1))
	}
}

// hasUnread reports whether the master has sent something that this process has yet to read.
func (set *socketSet) hasUnread() bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	for s := range set.open {
		if s.peek() == unread {
			return true
		}
	}
	return false
}

// An input is what the kernel has for a socket.
type input uint8

const (
	nothing input = iota
	unread
	endOfInput
)

func (s *socket) peek() input {
	if secure, ok := s.Conn.(*tls.Conn); ok {
		return peek(secure.NetConn())
	}
	return peek(s.Conn)
}

func (s *socket) Read(b []byte) (int, error) {
	if s.noticed.Load() { // the master may wait for this side to close first
		return 0, s.note(io.EOF)
	}
	n, err := s.Conn.Read(b)
	if n > 0 && !s.greeted.Swap(true) {
		s.set.noteRoundTrip(time.Since(s.opened))
	}
	if s.tail.add(b[:n]); s.tail.isNotice() {
		s.noticed.Store(true)
	}
	return n, s.note(err)
}

func (s *socket) Write(b []byte) (int, error) {
	if s.greeted.Load() && string(b) != ping {
		// A process that was frozen may write before it has read that the connection is closed.
		age := int64(time.Since(s.opened))
		if s.ended.Load() || age-s.lastUsed.Swap(age) > int64(idleAfter) && s.peek() == endOfInput {
			return 0, s.note(io.EOF)
		}
		s.set.writes.Add(1)
	}
	n, err := s.Conn.Write(b)
	if isReading := s.greeted.Load() && !s.ended.Load(); err != nil && isReading && !os.IsTimeout(err) {
		// rueidis would close the socket, and lose the replies and the notice that are still unread. The
		// reader meets the same failure after them.
		return len(b), nil
	}
	return n, s.note(err)
}

// countEnd comes before rueidis can fail the socket's commands, and again when it closes the socket, since
// it gives the socket further commands until then.
func (s *socket) countEnd() {
	if s.noticed.Load() {
		s.set.plannedEnds.Add(1)
	} else if s.greeted.Load() {
		s.set.suddenEnds.Add(1)
	}
}

// note returns the error of a read or a write, and records if it shows that the master has closed a
// working connection.
func (s *socket) note(err error) error {
	if err == nil {
		return nil
	}
	if s.countEnd(); !os.IsTimeout(err) && s.greeted.Load() {
		s.set.mu.Lock() // the reader and the writer may both fail, and neither may return too early
		defer s.set.mu.Unlock()
		if now := time.Now(); !s.ended.Swap(true) {
			s.set.hungUp.Store(&now)
			s.set.lost.Store(true)
		}
	}
	return err
}

func (s *socket) Close() error {
	s.ended.Store(true)
	s.countEnd()
	s.set.mu.Lock()
	delete(s.set.open, s)
	s.set.mu.Unlock()
	return s.Conn.Close()
}
