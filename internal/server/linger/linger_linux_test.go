package linger

import (
	"io"
	"net"
	"testing"
	"time"
)

// TestUnsentOutputIsKept: a silent peer that has not made room for all output is waited for. If it then
// sends again, it still gets everything.
func TestUnsentOutputIsKept(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	peer, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	written := 0
	for !hasUnsent(conn) || written < 1<<20 {
		conn.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
		n, _ := conn.Write(make([]byte, 1<<20))
		if written += n; n == 0 && hasUnsent(conn) {
			break
		}
	}
	g := NewGroup()
	g.Close(conn, time.Hour, time.Millisecond, time.Minute)
	time.Sleep(10 * lookEvery)
	if _, err := peer.Write([]byte("late")); err != nil {
		t.Fatal(err)
	}
	if read, err := io.Copy(io.Discard, peer); err != nil || int(read) != written {
		t.Errorf("%d of %d bytes: %v", read, written, err)
	}
	g.Wait() // the peer has not closed
}
