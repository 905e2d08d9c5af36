package library_test

import (
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A faultyNetwork is a proxy with the states that clients/testdata/reservations.json describes.
type faultyNetwork struct {
	address, target string

	mu      sync.Mutex
	changed *sync.Cond
	state   string
	clients map[net.Conn]bool
}

func startFaultyNetwork(t testing.TB, target string) *faultyNetwork {
	n := &faultyNetwork{target: target, state: "up", clients: map[net.Conn]bool{}}
	n.changed = sync.NewCond(&n.mu)
	n.address = testenv.ServeOnLoopback(t, n.relay).String()
	t.Cleanup(func() { n.set("down") })
	return n
}

func (n *faultyNetwork) set(state string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if state == "down" || n.state == "replies lost" || n.state == "commands lost" {
		for client := range n.clients {
			client.Close()
		}
		clear(n.clients)
	}
	n.state = state
	n.changed.Broadcast()
}

// passes waits out a stall if asked to, and reports whether the client's data gets through.
func (n *faultyNetwork) passes(client net.Conn, lostIn string, stalls bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for stalls && n.state == "stalled" {
		n.changed.Wait()
	}
	return n.clients[client] && n.state != lostIn
}

// closesAt reports whether the connection is to be closed in place of passing this data on.
func (n *faultyNetwork) closesAt(data []byte, isCommand bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch isCall := isCommand && bytes.Contains(data, []byte("CL.")); {
	case isCall && n.state == "closes at the next reply":
		n.state = "closes at this reply"
	case isCall && n.state == "closes at the next command", !isCommand && n.state == "closes at this reply":
		n.state = "up"
		return true
	}
	return false
}

func (n *faultyNetwork) relay(client net.Conn) {
	defer client.Close()
	n.mu.Lock()
	accepted := n.state != "down"
	n.clients[client] = accepted
	n.mu.Unlock()
	if !accepted {
		return
	}
	server, err := net.Dial("tcp", n.target)
	if err != nil {
		return
	}
	defer server.Close()
	forward := func(from, to net.Conn, lostIn string) {
		for buffer := make([]byte, 64<<10); ; {
			size, err := from.Read(buffer)
			if err != nil {
				return
			}
			if n.closesAt(buffer[:size], from == client) {
				client.Close()
				return
			}
			if n.passes(client, lostIn, from == client) {
				_, _ = to.Write(buffer[:size]) // a side that has gone shows in its own reads
			}
		}
	}
	go func() {
		forward(client, server, "commands lost")
		_ = server.(*net.TCPConn).CloseWrite() // the server still runs what it has got
	}()
	forward(server, client, "replies lost")
}

// startSlowNetwork returns the address of a proxy that delays each reply by roundTrip.
func startSlowNetwork(t testing.TB, target string, roundTrip time.Duration) string {
	return testenv.ServeOnLoopback(t, func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		writes := make(chan func(), 1024)
		go func() {
			defer close(writes)
			for {
				buffer := make([]byte, 4096)
				size, err := server.Read(buffer)
				if err != nil {
					return
				}
				due := time.After(roundTrip)
				writes <- func() { <-due; _, _ = client.Write(buffer[:size]) }
			}
		}()
		go func() { _, _ = io.Copy(server, client); server.Close() }()
		for write := range writes {
			write()
		}
	}).String()
}
