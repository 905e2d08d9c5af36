package netio

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"
)

// Handshakes performs the handshakes of TLS connections. Go's handshake can't be driven by readiness, so each has a
// goroutine. The connection is then served by the front end whose poller has the same Acceptor.
type Handshakes struct {
	// Config returns the configuration for a new connection. It is called at each client hello.
	Config func() *tls.Config
	// Admit reports whether another client may begin its handshake; underWay includes that client. Otherwise its connection is
	// closed without a reply.
	Admit func(underWay int) bool

	underWay atomic.Int64
}

// handshakeTimeout is how long a client's handshake may take. Redis has no such limit.
const handshakeTimeout = 10 * time.Second

// Accept accepts connections until the listeners are closed, and passes on each one after its handshake.
func (h *Handshakes) Accept(listeners []net.Listener, by *Acceptor) {
	perConnection := &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return h.Config(), nil },
	}
	for _, listener := range listeners {
		go by.acceptOn(listener, func(nc net.Conn) { go h.shakeHands(tls.Server(&carrier{nc}, perConnection), by) })
	}
}

// UnderWay returns the number of handshakes in progress.
func (h *Handshakes) UnderWay() int { return int(h.underWay.Load()) }

// shakeHands performs the handshake of one connection and passes the connection on.
func (h *Handshakes) shakeHands(tc *tls.Conn, by *Acceptor) {
	defer h.underWay.Add(-1)
	if !h.Admit(int(h.underWay.Add(1))) {
		tc.NetConn().Close()
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	if err := tc.HandshakeContext(ctx); err != nil {
		tc.NetConn().Close()
		return
	}
	if by.secure != nil {
		if t := by.secure(tc, by.KeepAliveSeconds()); t != nil {
			by.Take(t)
			return
		}
	}
	by.takeStream(tc)
}

// A carrier is the connection below a tls.Conn. Its Conn can be replaced while nobody reads or writes.
type carrier struct{ net.Conn }
