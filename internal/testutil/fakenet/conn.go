package fakenet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferBytes is how much one end can write before the other has to read.
const bufferBytes = 256 << 10

// A conn is one end of a connection.
type conn struct {
	host    *Host
	address netip.AddrPort
	peer    *conn
	changed *sync.Cond

	input       []segment
	inputBytes  int
	outputEnded bool
	closed      bool

	readDeadline, writeDeadline time.Time
}

// A segment is the data of one write. Without data, it is the end of the input.
type segment struct {
	data    []byte
	arrives time.Time
}

func (h *Host) newConn(address netip.AddrPort) *conn {
	c := &conn{host: h, address: address, changed: sync.NewCond(&h.network.mu)}
	h.network.conns[c] = true
	return c
}

func (c *conn) Read(p []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return 0, opError("read", c.peer.address, net.ErrClosed)
		case hasPassed(c.readDeadline):
			return 0, opError("read", c.peer.address, os.ErrDeadlineExceeded)
		case len(c.input) == 0 || !c.hearsPeer():
			c.wait(c.readDeadline)
		case !hasPassed(c.input[0].arrives):
			c.wait(c.input[0].arrives)
		case c.input[0].data == nil:
			return 0, io.EOF
		default:
			return c.take(p), nil
		}
	}
}

// take moves the data that has arrived into p.
func (c *conn) take(p []byte) (n int) {
	for n < len(p) && len(c.input) > 0 && c.input[0].data != nil && hasPassed(c.input[0].arrives) {
		first := &c.input[0]
		copied := copy(p[n:], first.data)
		first.data = first.data[copied:]
		n += copied
		if len(first.data) == 0 {
			c.input = c.input[1:]
		}
	}
	if c.inputBytes == bufferBytes {
		c.peer.changed.Broadcast()
	}
	c.inputBytes -= n
	return n
}

func (c *conn) Write(p []byte) (n int, err error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for n < len(p) {
		switch {
		case c.closed:
			return n, opError("write", c.peer.address, net.ErrClosed)
		case hasPassed(c.writeDeadline):
			return n, opError("write", c.peer.address, os.ErrDeadlineExceeded)
		// As in TCP, the first write to a closed peer succeeds.
		case c.outputEnded || c.peer.closed && c.peer.inputBytes > 0 && c.hearsPeer():
			return n, opError("write", c.peer.address, os.NewSyscallError("write", syscall.EPIPE))
		case c.peer.inputBytes == bufferBytes:
			c.wait(c.writeDeadline)
		default:
			size := min(len(p)-n, bufferBytes-c.peer.inputBytes)
			c.send(bytes.Clone(p[n : n+size]))
			n += size
		}
	}
	return n, nil
}

func (c *conn) send(data []byte) {
	c.peer.input = append(c.peer.input, segment{data, time.Now().Add(Latency)})
	c.peer.inputBytes += len(data)
	c.peer.changed.Broadcast()
}

func (c *conn) hearsPeer() bool { return !c.host.network.cut[route{c.peer.host.ip, c.host.ip}] }

// wait returns after a change, or at the given time unless that is zero.
func (c *conn) wait(until time.Time) {
	if !until.IsZero() {
		defer time.AfterFunc(time.Until(until), func() { _ = c.change(func() {}) }).Stop()
	}
	c.changed.Wait()
}

func hasPassed(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// change changes an open connection, and wakes its reader and its writer.
func (c *conn) change(do func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	do()
	c.changed.Broadcast()
	return nil
}

func (c *conn) endOutput() {
	c.outputEnded = true
	c.send(nil)
}

func (c *conn) close() {
	c.endOutput()
	c.closed = true
	delete(c.host.network.conns, c)
	c.changed.Broadcast()
}

func (c *conn) CloseWrite() error { return c.change(c.endOutput) }
func (c *conn) Close() error      { return c.change(c.close) }

func (c *conn) SetDeadline(t time.Time) error {
	return c.change(func() { c.readDeadline, c.writeDeadline = t, t })
}
func (c *conn) SetReadDeadline(t time.Time) error  { return c.change(func() { c.readDeadline = t }) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.change(func() { c.writeDeadline = t }) }

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.address) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer.address) }
