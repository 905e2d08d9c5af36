package store

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A conn is one connection to a server, from the attempt to make it until its end. It takes calls at any time,
// and finishes each that is not dropped: with its reply, or with the reason for the end.
//
// queue.go writes the calls, and read.go reads their replies.
type conn struct {
	client *Client
	peer   *peer

	lifetime context.Context // ends when the conn is closed, and with it an attempt to connect
	cancel   context.CancelFunc

	state atomic.Uint32          // a connState; changes only under mu
	addr  atomic.Pointer[string] // nil until a server has accepted the connection

	// These are set before the state is connOpen.
	socket    *socket
	stream    net.Conn // the socket, or TLS on top of it
	interrupt func()   // ends a read that waits

	// These belong to the reader, or to the holder of mu while there is none.
	input        replyBuffer
	readDeadline time.Time // of the stream; zero if it has passed

	// writing is taken while mu is held, so that commands leave in the order of inFlight. Its holder never
	// waits for the network or for mu.
	writing sync.Mutex
	output  []byte

	mu       sync.Mutex
	err      error   // why it is closed
	queue    []*Call // not written yet
	inFlight fifo    // written and not answered
	batches  int     // in inFlight
	pending  int     // calls in queue and inFlight that are not internal
	reading  bool    // there is a reader
	received uint64  // the number of replies so far

	collectTimer *time.Timer
	collected    bool      // the queue has waited for collectTime
	queuedSince  time.Time // from when only this process has kept the queue waiting; zero if it has not waited
}

type connState = uint32

const (
	connConnecting connState = iota
	connOpen
	connClosed
)

func (c *Client) newConn(p *peer) *conn {
	conn := &conn{client: c, peer: p}
	conn.lifetime, conn.cancel = context.WithCancel(context.Background())
	return conn
}

func (c *conn) is(state connState) bool { return c.state.Load() == state }

// begin starts to use a stream whose handshake is over.
func (c *conn) begin(s *socket, stream net.Conn) error {
	c.mu.Lock()
	if c.is(connClosed) {
		defer c.mu.Unlock()
		return c.err
	}
	c.socket, c.stream = s, stream
	c.interrupt = func() { _ = stream.SetReadDeadline(time.Unix(1, 0)) } // a closed stream needs none
	c.state.Store(connOpen)
	if len(c.queue) > 0 {
		c.collected, c.queuedSince = true, time.Now()
	}
	if c.pending > 0 && !slices.ContainsFunc(c.queue, (*Call).expectsReply) { // so nothing would end the silence
		c.peer.noteReply()
	}
	c.passOnReadingLocked()
	c.writeAndUnlock()
	return nil
}

// ask runs a command about the store itself. A timeout leaves the connection open.
func (c *conn) ask(timeout time.Duration, words ...string) (value, error) {
	call := &Call{Args: words, internal: true, done: make(chan struct{}, 1)}
	c.submit(call, nil)
	if !c.wait(context.Background(), call, time.Now().Add(timeout)) && c.abandon(call) != finished {
		return value{}, errNoReply
	}
	if call.err != nil {
		return value{}, call.err
	}
	return call.reply.asValue()
}

// askForList is ask for a command whose reply must be an array or a map.
func (c *conn) askForList(timeout time.Duration, words ...string) (value, error) {
	v, err := c.ask(timeout, words...)
	if err == nil && v.kind != listKind {
		err = errReply
	}
	return v, err
}

// ping measures the round trip, and closes the connection if it answers nothing at all within timeout.
func (c *conn) ping(timeout time.Duration) {
	c.mu.Lock()
	before := c.received
	c.mu.Unlock()
	sent := time.Now()
	_, err := c.ask(timeout, "PING")
	if _, isReply := err.(ReplyError); err == nil || isReply {
		c.peer.noteRoundTrip(time.Since(sent))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == errNoReply && c.received == before && c.is(connOpen) && !c.hasUnread() {
		c.endLocked(errDead, false)
	}
}

// drain closes the connection once its calls are answered, or after timeout.
func (c *conn) drain(timeout time.Duration) {
	c.mu.Lock()
	pending := c.pending
	c.mu.Unlock()
	if pending > 0 {
		_, _ = c.ask(timeout, "PING") // its reply comes after theirs
	}
	c.close()
}

func (c *conn) close() { c.fail(errClosed) }

func (c *conn) fail(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked(cause, false)
}

// endLocked closes the connection and fails its calls. planned says that the server has sent the closing notice.
func (c *conn) endLocked(cause error, planned bool) {
	if c.state.Swap(connClosed) == connClosed {
		return
	}
	c.err = translate(cause)
	c.cancel()
	if c.stream != nil {
		c.stream.Close()
	}
	for c.inFlight.len() > 0 {
		c.inFlight.pop().finish(c.err, planned)
	}
	for _, call := range c.queue {
		if call.stage == queued {
			call.finish(c.err, true)
		}
	}
	c.emptyQueueLocked(len(c.queue))
	c.batches, c.pending = 0, 0
}

// hasUnread reports whether the server has sent something that this process has yet to read.
func (c *conn) hasUnread() bool { return c.is(connOpen) && c.socket.hasUnread() }

// leadsElsewhere reports whether the connection is to another server than the one at addr.
func (c *conn) leadsElsewhere(addr string) bool {
	own := c.addr.Load()
	return own != nil && *own != addr && !c.is(connClosed)
}

// A fifo is a queue of calls that reuses its memory.
type fifo struct {
	calls []*Call
	head  int
}

func (f *fifo) len() int { return len(f.calls) - f.head }

func (f *fifo) push(call *Call) { f.calls = append(f.calls, call) }

func (f *fifo) first() *Call { return f.calls[f.head] }

func (f *fifo) pop() *Call {
	call := f.first()
	if f.head++; f.head >= f.len() {
		left := copy(f.calls, f.calls[f.head:])
		clear(f.calls[left:])
		f.calls, f.head = f.calls[:left], 0
	}
	return call
}
