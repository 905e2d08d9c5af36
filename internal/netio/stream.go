package netio

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"time"
)

// StreamBytes is how much output a transport that is served by goroutines accepts at a time.
const StreamBytes = 256 << 10

// streamInputBytes is how much input such a transport reads ahead. Redis reads this much at a time.
const streamInputBytes = 16 << 10

// streamStackBytes is the memory of such a transport's two goroutines.
const streamStackBytes = 8 << 10

// lingerTime is how long writing a closed connection's last output may take.
const lingerTime = 5 * time.Second

// keepAliveProbes is how many probes a silent peer may leave unanswered. probeInterval returns the seconds between them. Both
// are Redis's.
const keepAliveProbes = 3

func probeInterval(keepAliveSeconds int) int { return max(1, keepAliveSeconds/3) }

// A stream is the transport of a connection that two goroutines serve.
type stream struct {
	conn     net.Conn
	carrier  *carrier      // below conn; nil: it has none
	handle   Handle        // nil: not yet added to a poller
	consumed chan struct{} // the loop has taken all input
	written  chan struct{} // the loop has left output, or has closed the stream
	gone     chan struct{} // closed with the stream
	ended    chan struct{} // closed when nobody reads any more
	flushed  chan struct{} // closed when nobody writes any more

	mu       sync.Mutex
	incoming []byte // read, but not yet taken by the loop
	readErr  error
	outgoing []byte // being written
	writeErr error
	awaited  bool // the loop wants to know when outgoing is empty
	closed   bool
	tlsBytes int // the carrier's memory after the last read
}

// NewTransport returns the transport of a connection that the caller has got by itself, and not from an Acceptor.
func NewTransport(nc net.Conn) Transport { return newStream(nc, 0) }

func newStream(nc net.Conn, keepAliveSeconds int) *stream {
	below := nc
	if secure, isTLS := nc.(*tls.Conn); isTLS {
		below = secure.NetConn()
	}
	c, isCarrier := below.(*carrier)
	if isCarrier {
		below = c.Conn
	}
	setKeepAlive(below, keepAliveSeconds)
	t := &stream{conn: nc, carrier: c, consumed: make(chan struct{}, 1), written: make(chan struct{}, 1), gone: make(chan struct{}), ended: make(chan struct{}),
		flushed: make(chan struct{})}
	if isCarrier {
		t.tlsBytes = c.memoryBytes()
	}
	return t
}

func setKeepAlive(nc net.Conn, keepAliveSeconds int) {
	if tcp, isTCP := nc.(*net.TCPConn); isTCP {
		// The connection works without these options too.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable:   keepAliveSeconds > 0,
			Idle:     time.Duration(keepAliveSeconds) * time.Second,
			Interval: time.Duration(probeInterval(keepAliveSeconds)) * time.Second,
			Count:    keepAliveProbes,
		})
	}
}

func (t *stream) memoryBytes() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return streamStackBytes + streamInputBytes + cap(t.outgoing) + t.tlsBytes
}

func (t *stream) start(handle Handle) {
	t.handle = handle
	go t.readOn()
	go t.writeOn()
}

// readOn reads more input only after the loop has taken the last, so the peer has to wait if the loop doesn't read.
func (t *stream) readOn() {
	defer close(t.ended)
	buffer := make([]byte, streamInputBytes)
	for {
		n, err := t.conn.Read(buffer)
		t.mu.Lock()
		t.incoming, t.readErr = buffer[:n], err
		if t.carrier != nil {
			t.carrier.sawData()
			t.tlsBytes = t.carrier.memoryBytes()
		}
		t.mu.Unlock()
		t.handle.Announce()
		if err != nil {
			return
		}
		select {
		case <-t.consumed:
		case <-t.gone: // even if the peer still sends
			return
		}
	}
}

func (t *stream) Read(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := copy(p, t.incoming)
	t.incoming = t.incoming[n:]
	switch {
	case len(t.incoming) > 0 || n > 0 && t.readErr != nil:
		t.handle.Announce()
	case n > 0:
		t.consumed <- struct{}{}
	case t.readErr != nil:
		return 0, t.readErr
	default:
		return 0, ErrWouldBlock
	}
	return n, nil
}

// writeOn writes the loop's output, and closes the connection after the loop has closed the stream.
func (t *stream) writeOn() {
	defer close(t.flushed)
	for range t.written {
		t.mu.Lock()
		outgoing, closed := t.outgoing, t.closed
		t.mu.Unlock()
		var err error
		if len(outgoing) > 0 {
			_, err = t.conn.Write(outgoing)
		}
		t.mu.Lock()
		t.outgoing = t.outgoing[:0]
		t.writeErr = err
		announce := t.awaited && !t.closed
		t.mu.Unlock()
		if closed {
			t.conn.Close()
			return
		}
		if announce {
			t.handle.Announce()
		}
	}
}

func (t *stream) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.writeErr != nil {
		return 0, t.writeErr
	}
	if len(t.outgoing) > 0 {
		return 0, ErrWouldBlock
	}
	n := min(len(p), StreamBytes)
	t.outgoing = append(t.outgoing, p[:n]...)
	t.tellWriter()
	if n < len(p) {
		return n, ErrWouldBlock
	}
	return n, nil
}

func (t *stream) HasLeft() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.readErr != nil
}

func (t *stream) Refuse(reply string) {
	_ = t.conn.SetDeadline(time.Now().Add(lingerTime)) // fails only on a connection that is dead already
	_, _ = io.WriteString(t.conn, reply)               // a new socket has room for it; a dead one doesn't matter
	t.conn.Close()
}

func (t *stream) tellWriter() {
	select {
	case t.written <- struct{}{}:
	default: // it has been told already
	}
}

func (t *stream) Await(what Interest) {
	await := what&ForRoom != 0
	t.mu.Lock()
	t.awaited = await
	idle := len(t.outgoing) == 0
	t.mu.Unlock()
	if await && idle {
		t.handle.Announce()
	}
}

func (t *stream) Close() {
	if t.handle == nil { // no goroutine reads or writes
		t.conn.Close()
		return
	}
	close(t.gone)
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	_ = t.conn.SetDeadline(time.Now().Add(lingerTime)) // fails only on a connection that is dead already
	t.tellWriter()
}

func (t *stream) Describe() (peer, local string, fd int) {
	return t.conn.RemoteAddr().String(), t.conn.LocalAddr().String(), -1
}

// NetConn returns the connection below, as that of a tls.Conn does.
func (t *stream) NetConn() net.Conn { return t.conn }

func (t *stream) IsUnix() bool { return t.conn.RemoteAddr().Network() == "unix" }
