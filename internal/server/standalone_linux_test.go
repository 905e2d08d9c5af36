package server

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
)

// TestRelayKeepsNoPort: a link that the relay closes first ends with a reset, and so not in TIME_WAIT.
func TestRelayKeepsNoPort(t *testing.T) {
	parallel(t)
	nodes := startCluster(t, 1, 0, nil)
	link := dial(t, nodes[0])
	link.expect("CLUSTER BUS RELAY "+idsOf(nodes)[0]+" 127.0.0.1:1 127.0.0.1:2 tcp", "OK")
	link.expect("PING", "PONG")
	_ = link.Conn.(*net.TCPConn).CloseWrite()
	if _, err := io.ReadAll(link); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the link ends with %v", err)
	}
}

// TestInterruptNeedsNoLoop: the watchdog can end a connection whose descriptor a blocked loop has.
func TestInterruptNeedsNoLoop(t *testing.T) {
	parallel(t)
	s := startCluster(t, 1, 0, withPort(t))[0]
	plain, ordinary, blocked := dialPort(t, s), dial(t, s), make(chan struct{})
	plain.expect("PING", "PONG")
	s.tell(func(*loop) { <-blocked })
	s.standalone.interrupt()
	plain.closed()
	close(blocked)
	ordinary.expect("PING", "PONG")
}
