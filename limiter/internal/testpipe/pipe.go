package testpipe

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// An End is one side of a connection. It implements store.NonBlocking, and ignores write deadlines.
type End struct {
	changed  *sync.Cond // of both ends; its lock guards the fields below
	other    *End
	capacity int

	input    []byte
	closed   bool
	deadline time.Time
	timer    *time.Timer
}

// New returns the ends of a connection that holds so many unread bytes in each direction.
func New(capacity int) (client, server *End) {
	changed := sync.NewCond(new(sync.Mutex))
	client, server = &End{changed: changed, capacity: capacity}, &End{changed: changed, capacity: capacity}
	client.other, server.other = server, client
	return client, server
}

// Read fails once its deadline has passed, even if there are bytes to read.
func (e *End) Read(b []byte) (int, error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	for e.deadline.IsZero() || time.Now().Before(e.deadline) {
		if n, err := e.readLocked(b); n > 0 || err != nil {
			return n, err
		}
		e.changed.Wait()
	}
	return 0, os.ErrDeadlineExceeded
}

// TryRead returns 0 and no error if nothing has arrived.
func (e *End) TryRead(b []byte) (int, error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	return e.readLocked(b)
}

func (e *End) readLocked(b []byte) (int, error) {
	switch {
	case e.closed:
		return 0, net.ErrClosed
	case len(e.input) == 0 && e.other.closed:
		return 0, io.EOF
	}
	n := copy(b, e.input)
	if e.input = e.input[n:]; n > 0 {
		e.changed.Broadcast()
	}
	return n, nil
}

// Peek reports whether TryRead would find bytes, or else the end of the connection.
func (e *End) Peek() (unread, ended bool) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	return len(e.input) > 0, len(e.input) == 0 && e.other.closed
}

// Write waits for room.
func (e *End) Write(b []byte) (written int, err error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	for {
		n, err := e.writeLocked(b[written:])
		if written += n; written == len(b) || err != nil {
			return written, err
		}
		e.changed.Wait()
	}
}

// TryWrite returns how many bytes the connection had room for.
func (e *End) TryWrite(b []byte) (int, error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	return e.writeLocked(b)
}

func (e *End) writeLocked(b []byte) (int, error) {
	if e.closed || e.other.closed {
		return 0, io.ErrClosedPipe
	}
	n := min(len(b), e.capacity-len(e.other.input))
	if e.other.input = append(e.other.input, b[:n]...); n > 0 {
		e.changed.Broadcast()
	}
	return n, nil
}

// Close lets the other end read what it has been sent, and then the end of the connection.
func (e *End) Close() error {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	e.closed = true
	e.changed.Broadcast()
	return nil
}

// SetReadDeadline implements net.Conn.
func (e *End) SetReadDeadline(at time.Time) error {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	if e.timer != nil {
		e.timer.Stop()
	}
	if e.deadline = at; !at.IsZero() {
		e.timer = time.AfterFunc(time.Until(at), func() {
			e.changed.L.Lock()
			defer e.changed.L.Unlock()
			e.changed.Broadcast()
		})
	}
	return nil
}

// SetDeadline implements net.Conn.
func (e *End) SetDeadline(at time.Time) error { return e.SetReadDeadline(at) }

// SetWriteDeadline implements net.Conn.
func (e *End) SetWriteDeadline(time.Time) error { return nil }

// LocalAddr implements net.Conn.
func (e *End) LocalAddr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "unix"} }

// RemoteAddr implements net.Conn.
func (e *End) RemoteAddr() net.Addr { return e.LocalAddr() }
