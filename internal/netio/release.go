package netio

import (
	"errors"
	"net"
	"os"
	"time"
)

// This file gives connections back to goroutines that read and write by themselves.

// A released connection was a stream's. Its first reads return what the stream has read ahead.
type released struct {
	net.Conn
	ahead *stream // nil: there is nothing left of it

	readerEnded, writerEnded <-chan struct{}
}

// Release ends the goroutines that serve the stream, which the loop has no output for any more.
func (t *stream) Release() (net.Conn, error) {
	close(t.gone)
	close(t.written)
	if err := t.conn.SetReadDeadline(time.Now()); err != nil {
		return nil, errors.Join(err, t.conn.Close())
	}
	return &released{t.conn, t, t.ended, t.flushed}, nil
}

// NetConn returns the connection that the stream has used, as that of a tls.Conn does.
func (r *released) NetConn() net.Conn { return r.Conn }

// WaitReader returns when the stream no longer reads from that connection.
func (r *released) WaitReader() { <-r.readerEnded }

// WaitWriter returns when the stream has written its last output to that connection, or has failed to.
func (r *released) WaitWriter() { <-r.writerEnded }

// Read may be called by one goroutine at a time.
func (r *released) Read(p []byte) (int, error) {
	if t := r.ahead; t != nil {
		<-t.ended
		if n := copy(p, t.incoming); n > 0 {
			t.incoming = t.incoming[n:]
			return n, nil
		}
		if t.readErr != nil && !errors.Is(t.readErr, os.ErrDeadlineExceeded) {
			return 0, t.readErr
		}
		if err := r.SetReadDeadline(time.Time{}); err != nil {
			return 0, err
		}
		r.ahead = nil
	}
	return r.Conn.Read(p)
}
