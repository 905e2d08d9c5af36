//go:build unix

package store

import (
	"net"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// After a freeze, the writer may run before the reader.
func TestNothingIsWrittenToAClosedIdleSocket(t *testing.T) {
	conn, err := net.Dial("tcp", testenv.ServeOnLoopback(t, func(c net.Conn) { c.Close() }).String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Read(make([]byte, 1)) // until the close has arrived
	var set socketSet
	s := set.add(conn, "").(*socket)
	s.greeted.Store(true)
	s.opened = s.opened.Add(-time.Minute)
	if n, err := s.Write([]byte("command")); n != 0 || err == nil || set.writes.Load() != 0 || set.hungUp.Load() == nil {
		t.Errorf("wrote %d bytes, %v; the hang-up was at %v", n, err, set.hungUp.Load())
	}
}
