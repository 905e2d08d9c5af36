package netio

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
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
	// MaxBytes bounds the memory of all handshakes together; 0: nothing does. At the bound, further
	// connections wait in the listener's backlog, and a handshake fails if it needs more than usual.
	MaxBytes int64
	// Failed, unless nil, is told of each handshake that has failed.
	Failed func(peer net.Addr, err error)
	// PlainReply is sent to a client whose first bytes are not TLS.
	PlainReply string

	mu       sync.Mutex // guards MaxBytes
	underWay atomic.Int64
	bytes    atomic.Int64 // set aside for them
}

// handshakeTimeout is how long a client's handshake may take. Redis has no such limit.
const handshakeTimeout = 10 * time.Second

const (
	// handshakeBytes is the memory of a handshake besides its connection's: a goroutine, keys and messages.
	handshakeBytes = 24 << 10
	// usualHandshakeBytes is set aside for each handshake. It is enough for one with a chain of client certificates.
	usualHandshakeBytes = 48 << 10
)

var errHandshakeMemory = errors.New("the TLS handshakes in progress use all the memory that they may")

// Accept accepts connections until the listeners are closed, and passes on each one after its handshake.
func (h *Handshakes) Accept(listeners []net.Listener, by *Acceptor) {
	h.AcceptConns(listeners, by, func(nc net.Conn) { by.Take(by.Transport(nc)) })
}

// AcceptConns is Acceptor.AcceptConns for TLS. take gets a *tls.Conn that has completed its handshake.
func (h *Handshakes) AcceptConns(listeners []net.Listener, by *Acceptor, take func(nc net.Conn)) {
	perConnection := &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return h.Config(), nil },
	}
	by.AcceptConns(listeners, func(nc net.Conn) {
		for !h.reserve(usualHandshakeBytes) {
			by.Rests(errHandshakeMemory)
			time.Sleep(AcceptPause)
		}
		go h.shakeHands(tls.Server(&carrier{Conn: nc}, perConnection), take)
	})
}

// SetMaxBytes changes MaxBytes, also while connections are accepted.
func (h *Handshakes) SetMaxBytes(bytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.MaxBytes = bytes
}

// UnderWay returns the number of handshakes in progress. Only tests ask, to wait for them.
func (h *Handshakes) UnderWay() int { return int(h.underWay.Load()) }

// reserve sets memory aside, and returns false if that would exceed MaxBytes. One usual handshake
// always fits.
func (h *Handshakes) reserve(bytes int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if all := h.bytes.Add(int64(bytes)); h.MaxBytes > 0 && all > max(h.MaxBytes, usualHandshakeBytes) {
		h.bytes.Add(-int64(bytes))
		return false
	}
	return true
}

// shakeHands performs the handshake of one connection, for which usualHandshakeBytes are reserved, and
// passes the connection on.
func (h *Handshakes) shakeHands(tc *tls.Conn, take func(nc net.Conn)) {
	below, reserved := tc.NetConn().(*carrier), usualHandshakeBytes
	defer func() { h.bytes.Add(-int64(reserved)) }()
	below.onRecord = func() error {
		more := max(0, handshakeBytes+below.memoryBytes()-reserved)
		if more > 0 && !h.reserve(more) {
			return errHandshakeMemory
		}
		reserved += more
		return nil
	}
	defer h.underWay.Add(-1)
	if !h.Admit(int(h.underWay.Add(1))) {
		tc.NetConn().Close()
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	if err := tc.HandshakeContext(ctx); err != nil {
		if h.Failed != nil {
			h.Failed(tc.RemoteAddr(), err)
		}
		// A silent close would look like an outage. The reply fits into the empty socket, so this does not wait.
		if record, isPlain := errors.AsType[tls.RecordHeaderError](err); isPlain && record.Conn != nil {
			_, _ = io.WriteString(record.Conn, h.PlainReply)
		}
		tc.NetConn().Close()
		return
	}
	below.onRecord = nil
	take(tc)
}
