package consensus

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A stream gives raft its connections, which come and go over the ports of the clients. An address is the ID of a node, so that a node
// that moves to another address stays who it is.
type stream struct {
	ctx      context.Context // ends with the group
	self     string
	dial     func(ctx context.Context, id string) (net.Conn, error)
	incoming chan net.Conn
	closed   chan struct{}
	close    sync.Once

	suspended atomic.Bool // the node has lost its log, and takes no part in Raft yet
}

func newStream(ctx context.Context, self string, dial func(ctx context.Context, id string) (net.Conn, error)) *stream {
	return &stream{ctx: ctx, self: self, dial: dial, incoming: make(chan net.Conn), closed: make(chan struct{})}
}

// take hands a connection from another node to raft.
func (s *stream) take(conn net.Conn) {
	select {
	case s.incoming <- conn:
	case <-s.closed:
		_ = conn.Close()
	}
}

// Accept returns the next connection from another node.
func (s *stream) Accept() (net.Conn, error) {
	select {
	case conn := <-s.incoming:
		return s.own(conn), nil
	case <-s.closed:
		return nil, errors.New("the group has ended")
	}
}

// Dial connects to another node.
func (s *stream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if s.suspended.Load() {
		return nil, dialError{errors.New("this node has lost its log")}
	}
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	conn, err := s.dial(ctx, string(address))
	if err != nil {
		return nil, dialError{err}
	}
	return s.own(conn), nil
}

// A dialError is the failure to get a new connection, and not that of one from raft's pool.
type dialError struct{ error }

// own has a connection closed when the group ends. raft would wait for its calls to time out, and
// leave idle connections open.
func (s *stream) own(conn net.Conn) net.Conn {
	return &ownedConn{conn, context.AfterFunc(s.ctx, func() { _ = conn.Close() })}
}

type ownedConn struct {
	net.Conn
	disown func() bool
}

// Close closes the connection.
func (c *ownedConn) Close() error {
	c.disown()
	return c.Conn.Close()
}

// Close ends Accept.
func (s *stream) Close() error {
	s.close.Do(func() { close(s.closed) })
	return nil
}

// Addr returns this node's own address.
func (s *stream) Addr() net.Addr { return nodeAddress(s.self) }

// A nodeAddress is the ID of a node as an address.
type nodeAddress string

// Network returns the name of the network that such addresses are of.
func (nodeAddress) Network() string { return "cluster" }

// String returns the ID.
func (a nodeAddress) String() string { return string(a) }
