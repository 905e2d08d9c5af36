package sockmem

import (
	"errors"
	"net"
)

// A Conn is a connection that reports its reads, its writes and its end to its Socket.
type Conn struct {
	net.Conn
	Socket *Socket
}

// Wrap watches a connection, which must be wrapped only once.
func (set *Set) Wrap(conn net.Conn) *Conn {
	s := set.Watch(conn)
	if s != nil {
		set.mu.Lock()
		defer set.mu.Unlock()
		set.allowCap(s)
	}
	return &Conn{conn, s}
}

// NetConn returns the connection below, as that of a tls.Conn does.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read reads from the connection below.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.Socket.Received(n)
	return n, err
}

// Write writes to the connection below.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.Socket.Moved(n)
	return n, err
}

// CloseWrite ends the output of the connection below.
func (c *Conn) CloseWrite() error {
	if half, can := c.Conn.(interface{ CloseWrite() error }); can {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Close closes the connection below.
func (c *Conn) Close() error {
	c.Socket.Closing()
	return c.Conn.Close()
}

// WrapAccepted returns listeners that Wrap each connection.
func (set *Set) WrapAccepted(listeners []net.Listener) []net.Listener {
	return hook(listeners, func(conn net.Conn) net.Conn { return set.Wrap(conn) })
}

// WatchAccepted returns listeners that Watch each connection, and leave its type as it is.
func (set *Set) WatchAccepted(listeners []net.Listener) []net.Listener {
	return hook(listeners, func(conn net.Conn) net.Conn {
		set.Watch(conn)
		return conn
	})
}

func hook(listeners []net.Listener, accepted func(net.Conn) net.Conn) (hooked []net.Listener) {
	for _, l := range listeners {
		hooked = append(hooked, &listener{l, accepted})
	}
	return hooked
}

type listener struct {
	net.Listener
	accepted func(net.Conn) net.Conn
}

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.accepted(conn), nil
}
