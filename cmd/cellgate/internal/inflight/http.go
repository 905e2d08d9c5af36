package inflight

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"sync/atomic"
)

const (
	// Copies is how often the bytes of a request are in memory: as they came, in one piece, and decoded.
	Copies = 3

	// httpConnBytes is the buffers and stacks of a connection, and a request of up to unclaimedBytes.
	// Ordinary requests thus take no lock.
	httpConnBytes  = 24 << 10
	unclaimedBytes = 8 << 10

	// lineBytes is what a header takes besides its text.
	lineBytes = 128
)

// ServeHTTP is server.Serve within the budget, for HTTP/1 without TLS. It sets the server's
// ConnContext and ConnState.
func (b *Budget) ServeHTTP(server *http.Server, listener net.Listener) error {
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, conn)
	}
	server.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateIdle {
			conn.(*httpConn).endRequest()
		}
	}
	return server.Serve(httpListener{listener, b})
}

type connKey struct{}

// OfRequest returns the claim of a request, or nil if it does not come from [Budget.ServeHTTP].
func OfRequest(r *http.Request) *Claim {
	if conn, ok := r.Context().Value(connKey{}).(*httpConn); ok {
		return conn.requestClaim()
	}
	return nil
}

type httpListener struct {
	net.Listener
	budget *Budget
}

func (l httpListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &httpConn{Conn: conn}
	l.budget.open(&c.claim, &l.budget.connections, c, httpConnBytes)
	return c, nil
}

// An httpConn claims memory for a request as it is read.
type httpConn struct {
	net.Conn
	claim        Claim
	request      atomic.Pointer[Claim] // nil until the present request needs one
	requestBytes atomic.Int64
}

func (c *httpConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n == 0 {
		return n, err
	}
	c.claim.touch()
	need := int(c.requestBytes.Add(int64(Copies*n + lineBytes*bytes.Count(p[:n], []byte{'\n'}))))
	// While a handler runs, net/http reads a single byte in another goroutine, which must not wait.
	if need > unclaimedBytes && len(p) > 1 {
		if err := c.requestClaim().Need(context.Background(), need); err != nil {
			return 0, net.ErrClosed
		}
	}
	return n, err
}

func (c *httpConn) requestClaim() *Claim {
	request := c.request.Load()
	if request == nil {
		request = new(Claim)
		request.served.Store(c.claim.served.Load())
		c.claim.budget.open(request, &c.claim.budget.requests, c, 0)
		c.request.Store(request)
	}
	return request
}

func (c *httpConn) endRequest() {
	c.claim.served.Store(true)
	c.requestBytes.Store(0)
	c.request.Swap(nil).release()
}

func (c *httpConn) Close() error {
	err := c.Conn.Close()
	c.request.Load().release()
	c.claim.release()
	return err
}

// CloseWrite lets net/http deliver its answer to a request that it has not read to the end.
func (c *httpConn) CloseWrite() error {
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return nil
}
