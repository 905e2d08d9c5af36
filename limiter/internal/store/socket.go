package store

import (
	"net"
	"os"
	"sync"
)

// NonBlocking is a connection's input and output without waiting. Sockets have it on Unix systems, and a
// connection from Options.Dial may implement it.
type NonBlocking interface {
	// TryRead returns 0 and no error if nothing has arrived.
	TryRead(b []byte) (int, error)

	// TryWrite returns how many bytes the connection had room for.
	TryWrite(b []byte) (int, error)

	// Peek reports whether TryRead would find bytes, or else the end of the connection. It may be called
	// during a read.
	Peek() (unread, ended bool)
}

// A socket is a connection whose writes neither block nor fail. It lies below TLS, which does not survive
// a write that times out.
type socket struct {
	net.Conn
	direct  NonBlocking // nil if the connection can only block
	polling bool        // Read does not wait; belongs to the reader

	mu      sync.Mutex
	state   writeState
	backlog []byte // for the goroutine that writes
}

type writeState uint8

const (
	caughtUp writeState = iota
	behind              // a goroutine writes what the connection had no room for
	broken              // a write has failed, so later bytes would make no sense to the server
)

func newSocket(conn net.Conn) *socket {
	if direct, ok := conn.(NonBlocking); ok {
		return &socket{Conn: conn, direct: direct}
	}
	return systemSocket(conn)
}

// Read reports a poll that finds nothing as a timeout, after which TLS can read on.
func (s *socket) Read(b []byte) (int, error) {
	if !s.polling {
		return s.Conn.Read(b)
	}
	n, err := s.direct.TryRead(b)
	if n == 0 && err == nil {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}

// Write hides a failure, since replies and the closing notice may still be unread. The reader meets the same
// failure after them.
func (s *socket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rest := b
	if s.state == caughtUp && s.direct != nil {
		n, err := s.direct.TryWrite(b)
		if rest = b[n:]; err != nil {
			s.state = broken
		}
	}
	if len(rest) > 0 && s.state != broken {
		s.backlog = append(s.backlog, rest...)
		if s.state == caughtUp {
			s.state = behind
			go s.writeBacklog()
		}
	}
	return len(b), nil
}

func (s *socket) writeBacklog() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.backlog) > 0 {
		b := s.backlog
		s.backlog = nil
		s.mu.Unlock()
		_, err := s.Conn.Write(b)
		s.mu.Lock()
		if err != nil {
			s.state, s.backlog = broken, nil
			return
		}
	}
	s.state = caughtUp
}

func (s *socket) peek() (unread, ended bool) {
	if s.direct == nil {
		return false, false
	}
	return s.direct.Peek()
}

func (s *socket) hasUnread() bool {
	unread, _ := s.peek()
	return unread
}

func (s *socket) hasEnded() bool {
	_, ended := s.peek()
	return ended
}
