package netio

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"

	"golang.org/x/sys/unix"
)

// This file lets a loop serve a TLS connection itself. It rests on two things: a tls.Conn goes on
// reading after a temporary error, also in the middle of a record, and its writes never have to wait,
// because what the socket does not take is kept.

// maxUnsentBytes bounds the encrypted output that is kept. Output is encrypted a record at a time, so
// only a peer that keeps asking for key updates and never reads gets there.
const maxUnsentBytes = 4 * recordBytes

var errUnsent = errors.New("netio: the peer does not read its TLS messages")

// A tlsSocket is the transport of a TLS connection that a loop serves itself.
type tlsSocket struct {
	*socket
	conn    *tls.Conn
	carrier *carrier    // below conn
	records *recordConn // below carrier
	handle  Handle
	readErr error
	// encrypted is how many bytes of output have been encrypted, but not reported as written. Write
	// reports them once the socket has them, so nothing that it has accepted waits here.
	encrypted int
}

// newTLSSocket takes over a connection after its handshake. It returns nil, and leaves the connection
// as it was, if there is no descriptor to spare.
func newTLSSocket(tc *tls.Conn, keepAliveSeconds int) Transport {
	below := tc.NetConn().(*carrier)
	s := newSocket(below.Conn, keepAliveSeconds)
	if s == nil {
		return nil
	}
	records := &recordConn{Conn: below.Conn, socket: s}
	below.Conn = records
	below.returnBuffer()
	return &tlsSocket{socket: records.socket, conn: tc, carrier: below, records: records}
}

// Read decrypts until p is full or no whole record is left. In the first case, and before an error, it
// announces the connection, since epoll does not see what the tls.Conn holds.
func (t *tlsSocket) Read(p []byte) (n int, err error) {
	t.records.drained = false
	t.carrier.borrowBuffer()
	defer t.carrier.returnBuffer()
	for n < len(p) && t.readErr == nil {
		more, err := t.conn.Read(p[n:])
		if more > 0 {
			t.carrier.sawData()
		}
		if n += more; err == unix.EAGAIN {
			if n == 0 {
				return 0, ErrWouldBlock
			}
			return n, nil
		}
		t.readErr = err
	}
	if n == 0 && t.readErr != nil {
		return 0, t.readErr
	}
	t.handle.Announce()
	return n, nil
}

func (t *tlsSocket) Write(p []byte) (n int, err error) {
	for {
		if err := t.records.flush(); err != nil {
			return n, err
		}
		sent := min(t.encrypted, len(p)-n)
		t.encrypted -= sent
		if n += sent; n == len(p) {
			return n, nil
		}
		if t.encrypted, err = t.conn.Write(p[n:min(len(p), n+recordBytes)]); err != nil {
			t.encrypted = 0
			return n, err
		}
	}
}

func (t *tlsSocket) memoryBytes() int { return t.carrier.memoryBytes() + cap(t.records.unsent) }

func (t *tlsSocket) Refuse(reply string) {
	_, _ = io.WriteString(t.conn, reply) // a new socket has room for it; a dead one doesn't matter
	t.Close()
}

func (t *tlsSocket) HasLeft() bool { return t.readErr != nil || t.socket.HasLeft() }

// Close sends close_notify if the socket has room for it.
func (t *tlsSocket) Close() { t.conn.Close() }

func (t *tlsSocket) Release() (net.Conn, error) {
	if err := t.records.flush(); err != nil {
		t.Close()
		return nil, err
	}
	nc, err := t.socket.Release()
	if err != nil {
		return nil, err
	}
	t.carrier.Conn = nc
	return t.conn, nil
}

// A recordConn moves a tls.Conn's records over a socket, and never blocks.
type recordConn struct {
	net.Conn // closed: it has the addresses, and ignores deadlines
	socket   *socket
	drained  bool   // a read has emptied the socket, so the next would be a wasted system call
	unsent   []byte // what the socket has not taken yet
}

// Read returns EAGAIN, which is a temporary net.Error, if nothing has arrived.
func (c *recordConn) Read(p []byte) (int, error) {
	if c.drained {
		return 0, unix.EAGAIN
	}
	n, err := c.socket.Read(p)
	c.drained = n < len(p)
	if err == ErrWouldBlock {
		return 0, unix.EAGAIN
	}
	return n, err
}

// Write accepts all of p, unless the connection has failed.
func (c *recordConn) Write(p []byte) (n int, err error) {
	if err = c.flush(); err == nil {
		n, err = c.socket.Write(p)
	}
	switch {
	case err != ErrWouldBlock:
		return n, err
	case len(c.unsent)+len(p)-n > maxUnsentBytes:
		return n, errUnsent
	}
	c.unsent = append(c.unsent, p[n:]...)
	return len(p), nil
}

// flush returns nil once the socket has taken all output.
func (c *recordConn) flush() error {
	n, err := c.socket.Write(c.unsent)
	if err == nil {
		c.unsent = nil
	} else {
		c.unsent = slices.Delete(c.unsent, 0, n) // which keeps the capacity that memoryBytes reports
	}
	return err
}

func (c *recordConn) Close() error {
	c.socket.Close()
	return nil
}
