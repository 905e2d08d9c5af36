package store

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// ping is what rueidis writes before it closes a connection, even one whose handshake was refused.
const ping = "*1\r\n$4\r\nPING\r\n"

// A socketSet is the connections that rueidis has open to one master. It tells what rueidis does
// not: whether a command that failed was written, and whether a reply waits for this process.
type socketSet struct {
	writes    atomic.Int64 // that were begun after a handshake, and are more than a ping
	roundTrip atomic.Int64 // the shortest of a handshake or ping, in nanoseconds; 0 before the first

	mu   sync.Mutex
	open map[*socket]struct{}
}

type socket struct {
	net.Conn
	addr    string // that was dialed
	set     *socketSet
	greeted atomic.Bool // the server has answered the handshake, which precedes all commands
	opened  time.Time
}

// add returns conn as a member of the set, until it is closed.
func (set *socketSet) add(conn net.Conn, addr string) net.Conn {
	s := &socket{Conn: conn, addr: addr, set: set, opened: time.Now()}
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.open == nil {
		set.open = map[*socket]struct{}{}
	}
	set.open[s] = struct{}{}
	return s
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
		conn := s.Conn
		if secure, ok := conn.(*tls.Conn); ok {
			conn = secure.NetConn()
		}
		if hasUnread(conn) {
			return true
		}
	}
	return false
}

func (s *socket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if n > 0 && !s.greeted.Swap(true) {
		s.set.noteRoundTrip(time.Since(s.opened))
	}
	return n, err
}

func (s *socket) Write(b []byte) (int, error) {
	if s.greeted.Load() && string(b) != ping {
		s.set.writes.Add(1)
	}
	return s.Conn.Write(b)
}

func (s *socket) Close() error {
	s.set.mu.Lock()
	delete(s.set.open, s)
	s.set.mu.Unlock()
	return s.Conn.Close()
}
