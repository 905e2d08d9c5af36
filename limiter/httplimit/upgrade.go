package httplimit

import (
	"bufio"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// An upgradeWriter answers a request for a WebSocket, whose handler may pass the connection to other goroutines
// and return. It calls end once the handler has returned, and the connection, if it was hijacked, is closed.
type upgradeWriter struct {
	http.ResponseWriter
	end   func()
	users atomic.Int32
}

func newUpgradeWriter(w http.ResponseWriter, end func()) *upgradeWriter {
	u := &upgradeWriter{ResponseWriter: w, end: end}
	u.users.Add(1) // the handler
	return u
}

func (u *upgradeWriter) leave() {
	if u.users.Add(-1) == 0 {
		u.end()
	}
}

func (u *upgradeWriter) Unwrap() http.ResponseWriter { return u.ResponseWriter }

func (u *upgradeWriter) Flush() { _ = http.NewResponseController(u.ResponseWriter).Flush() } // as http.Flusher has no error

func (u *upgradeWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(u.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	u.users.Add(1)
	return &upgradedConn{conn, sync.OnceFunc(u.leave)}, buffered, nil
}

type upgradedConn struct {
	net.Conn
	closed func()
}

func (c *upgradedConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}
