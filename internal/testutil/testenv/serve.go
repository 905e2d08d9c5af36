package testenv

import (
	"net"
	"testing"
)

// ServeOnLoopback serves each connection to a new port in a goroutine, until the test ends.
func ServeOnLoopback(t testing.TB, serve func(net.Conn)) *net.TCPAddr {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go serve(client)
		}
	}()
	return listener.Addr().(*net.TCPAddr)
}
