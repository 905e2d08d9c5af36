package consensus

import (
	"net"
	"slices"
	"sync"
	"time"
)

// A Connection is one of the bus.
type Connection struct {
	Node      string // the ID of the other
	IsInbound bool   // the other has opened it
	Opened    time.Time
}

// connections knows all that are open.
type connections struct {
	mu    sync.Mutex
	open  []*knownConn // the latest last
	ended bool         // new ones are closed at once
}

// A knownConn is listed until it is closed, once its node is known.
type knownConn struct {
	net.Conn
	Connection
	in      *connections
	process string
}

func (s *connections) add(conn net.Conn, isInbound bool) *knownConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := &knownConn{Conn: conn, Connection: Connection{IsInbound: isInbound, Opened: time.Now()}, in: s}
	if s.ended {
		_ = conn.Close()
	} else {
		s.open = append(s.open, known)
	}
	return known
}

// identify notes which node is at the other end, and which of its processes, if it has said. It returns
// the connections to other processes of that node.
func (c *knownConn) identify(node, process string) (stale []*knownConn) {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	c.Node, c.process = node, process
	for _, other := range c.in.open {
		if other.Node == node && process != "" && other.process != "" && other.process != process {
			stale = append(stale, other)
		}
	}
	return stale
}

// list returns those whose node is known.
func (s *connections) list() (open []Connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, known := range s.open {
		if known.Node != "" {
			open = append(open, known.Connection)
		}
	}
	return open
}

// end closes all.
func (s *connections) end() {
	s.mu.Lock()
	open := s.open
	s.open, s.ended = nil, true
	s.mu.Unlock()
	for _, known := range open {
		_ = known.Conn.Close() // nobody waits for what it has to say
	}
}

// Close closes the connection.
func (c *knownConn) Close() error {
	c.in.mu.Lock()
	c.in.open = slices.DeleteFunc(c.in.open, func(other *knownConn) bool { return other == c })
	c.in.mu.Unlock()
	return c.Conn.Close()
}
