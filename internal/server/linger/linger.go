package linger

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/server/sockmem"
)

// lookEvery is how often a silent connection is asked whether its output has left.
const lookEvery = 5 * time.Millisecond

// A Group is a set of connections that are being closed.
type Group struct {
	// Sockets, if set, counts the buffers of the connections.
	Sockets *sockmem.Set

	ctx     context.Context
	abort   context.CancelFunc
	closing sync.WaitGroup
}

// NewGroup returns an empty group.
func NewGroup() *Group {
	ctx, abort := context.WithCancel(context.Background())
	return &Group{ctx: ctx, abort: abort}
}

// Close closes a connection in the background: when the peer has closed it, when all output has left
// and the peer has sent nothing for silence, or after timeout. The peer has been silent for idle already.
func (g *Group) Close(conn net.Conn, idle, silence, timeout time.Duration) {
	g.close(conn, "", time.Now().Add(-idle), silence, timeout)
}

// CloseAfter is Close for a connection that is first sent some last bytes, behind all its output. The
// silence counts from now, since even an idle peer may send before those reach it.
func (g *Group) CloseAfter(conn net.Conn, last string, silence, timeout time.Duration) {
	g.close(conn, last, time.Now(), silence, timeout)
}

func (g *Group) close(conn net.Conn, last string, heard time.Time, silence, timeout time.Duration) {
	layers := layersOf(conn)
	socket := layers[len(layers)-1]
	watched := g.Sockets.Watch(socket)
	ctx, cancel := context.WithTimeout(g.ctx, timeout)
	g.closing.Go(func() {
		<-ctx.Done()
		watched.Closing()
		_ = socket.Close() // ends whatever waits for the peer
	})
	// Input is discarded while the last output is written, since the peer may not read before that.
	written := make(chan struct{})
	g.closing.Go(func() {
		defer close(written)
		if served, is := conn.(servedConn); is {
			served.WaitWriter()
		}
		if last != "" {
			_, _ = io.WriteString(conn, last) // only a dead connection fails, and the timeout ends a wait
		}
		if !closeWrite(layers) {
			cancel()
		}
	})
	g.closing.Go(func() {
		defer cancel()
		if served, is := conn.(servedConn); is {
			served.WaitReader()
		}
		discard(socket, written, heard, silence)
		<-written
	})
}

// A servedConn has goroutines of its own that may still be reading and writing: see package netio.
type servedConn interface {
	WaitReader()
	WaitWriter()
}

// Abort closes all connections at once, also those that are added later.
func (g *Group) Abort() { g.abort() }

// Wait returns when all connections are closed.
func (g *Group) Wait() { g.closing.Wait() }

// layersOf returns a connection and those below it, such as the one that carries TLS, down to the socket.
func layersOf(conn net.Conn) []net.Conn {
	if upper, has := conn.(interface{ NetConn() net.Conn }); has {
		return append([]net.Conn{conn}, layersOf(upper.NetConn())...)
	}
	return []net.Conn{conn}
}

// Socket returns the lowest layer of a connection. Closing that never waits, as closing TLS may.
func Socket(conn net.Conn) net.Conn {
	layers := layersOf(conn)
	return layers[len(layers)-1]
}

// closeWrite ends the output of each layer, and reports whether the peer was told so.
func closeWrite(layers []net.Conn) (told bool) {
	for _, layer := range layers {
		half, is := layer.(interface{ CloseWrite() error })
		told = is && half.CloseWrite() == nil
	}
	return told
}

// discard reads until the connection ends, or until its output has left and the peer is silent.
func discard(socket net.Conn, written <-chan struct{}, heard time.Time, silence time.Duration) {
	buffer := make([]byte, 4<<10)
	for socket.SetReadDeadline(time.Now().Add(lookEvery)) == nil {
		_, err := socket.Read(buffer)
		switch {
		case err == nil:
			heard = time.Now()
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return
		}
		select {
		case <-written:
		default:
			continue
		}
		// A read may time out although there is input, if this process has not run meanwhile.
		if time.Since(heard) >= silence && !hasUnsent(socket) && (silence == 0 || !hasUnread(socket)) {
			return
		}
	}
}
