package server

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// sendUntilReset never reads.
func sendUntilReset(t *testing.T, conn net.Conn, request string) {
	t.Helper()
	_ = conn.SetDeadline(time.Now().Add(patience))
	requests := []byte(strings.Repeat(request, 1000))
	var err error
	for err == nil {
		_, err = conn.Write(requests)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the client is still connected")
	}
}

// In a full container, a client that does not read is evicted for the kernel's buffers, on every port.
func TestSocketBuffersCount(t *testing.T) {
	a := newAuthority(t)
	a.sign("server", a.cert)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s, container := newServerInContainer(t, 4e9, func(c *Config) {
			configure(c)
			c.TLSPort, c.TLS, c.MetricsPort = testenv.FreePort(t), a.options("server", "no"), testenv.FreePort(t)
		})
		// Only the sockets' budget is small, so that no other bound can evict a client.
		s.bounds.Load().Limit.Bytes = 4 << 20
		container.limit.Store(4 << 20)
		container.held = func() int64 { return 4 << 20 }
		serveLoaded(t, s)
		reader, protected := dial(t, s), dial(t, s)
		reader.expect("PING", "PONG")
		to := func(port int) net.Conn { return dialTo(t, "tcp", testenv.Address(port)).Conn }
		expectEviction := func(conn net.Conn, request string) {
			t.Helper()
			before := s.stats.Collect().EvictedClients
			sendUntilReset(t, conn, request)
			eventually(t, "the client is counted and gone", func() bool { return s.stats.Collect().EvictedClients > before && s.clients() == 2 })
		}
		echo := encode("ECHO", strings.Repeat("x", 1000))
		expectEviction(to(s.config().Port), echo)
		expectEviction(tls.Client(to(s.config().TLSPort), &tls.Config{InsecureSkipVerify: true}), echo)
		expectEviction(to(s.config().MetricsPort), "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n")

		protected.expect("CLIENT NO-EVICT ON", "OK")
		protected.send(strings.Repeat(echo, 2000))
		eventually(t, "its buffers count", func() bool { return s.sockets.Bytes() > 256<<10 })
		for range 2000 {
			protected.reply()
		}
		reader.expect("PING", "PONG")
	})
}
