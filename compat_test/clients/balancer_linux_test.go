package clients_test

import (
	"bytes"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A balancer is one address for all nodes, as a Kubernetes Service is. It gives each connection to the
// next node that accepts it, and passes on bytes, half-closes and resets. Each client has its own, so
// that the figures are that client's.
type balancer struct {
	address string
	cluster *portCluster
	route   route
	turn    atomic.Int64
	cut     atomic.Pointer[cut]
	// closesNext ends the next connection before any reply, as a node does that is stopping.
	closesNext atomic.Bool

	answered [clusterSize]atomic.Bool // whether the client has got a reply through that node
	closed   atomic.Int64             // connections that a node has ended before the client
	reset    atomic.Int64             // of those, the ones that ended with a reset after a reply
}

// A cut ends a client's input at a chosen byte, as a relay does at any byte when the master changes.
type cut struct {
	before []byte
	skip   atomic.Int64 // how often that text still passes
}

// A route returns the address to which a node's connections go, or "" if the node is to get none.
type route func(*portNode) string

// toStandalonePort is the route of the chart's Service cellserver-standalone.
func toStandalonePort(n *portNode) string { return n.addressIfListed(n.standalonePort) }

// toOrdinaryPort is the route of the chart's Service cellserver.
func toOrdinaryPort(n *portNode) string { return n.addressIfListed(n.Port) }

func (n *portNode) addressIfListed(port int) string {
	if n.unlisted.Load() {
		return ""
	}
	return n.addressOf(port)
}

// addressOf returns the present address of one of the node's ports.
func (n *portNode) addressOf(port int) string {
	if ip := n.podIP.Load(); ip != nil {
		return net.JoinHostPort(*ip, strconv.Itoa(port))
	}
	return testenv.Address(port)
}

func (c *portCluster) startBalancer(t *testing.T) *balancer {
	return c.startBalancerWith(t, toStandalonePort)
}

func (c *portCluster) startBalancerWith(t *testing.T, route route) *balancer {
	b := &balancer{cluster: c, route: route}
	b.turn.Store(c.balancers.Add(1)) // so that clients are on different nodes
	b.address = testenv.ServeOnLoopback(t, b.serve).String()
	return b
}

// cutBefore cuts one connection, before the nth time that the client sends a text.
func (b *balancer) cutBefore(text string, n int64) {
	c := &cut{before: []byte(text)}
	c.skip.Store(n - 1)
	b.cut.Store(c)
}

func (b *balancer) serve(client net.Conn) {
	defer client.Close()
	if b.closesNext.Swap(false) {
		b.closed.Add(1)
		passEnd(client.(*net.TCPConn), io.EOF)
		_, _ = io.Copy(io.Discard, client)
		return
	}
	first := b.turn.Add(1)
	for offset := range int64(clusterSize) {
		i := (first + offset) % clusterSize
		address := b.route(b.cluster.nodes[i])
		if address == "" {
			continue
		}
		if node, err := net.Dial("tcp", address); err == nil {
			defer node.Close()
			b.join(client.(*net.TCPConn), node.(*net.TCPConn), &b.answered[i])
			return
		}
	}
	reset(client.(*net.TCPConn))
}

func (b *balancer) join(client, node *net.TCPConn, answered *atomic.Bool) {
	var clientHasLeft atomic.Bool
	var replying sync.WaitGroup
	replying.Go(func() {
		hasReplied := false
		err := forward(client, node, func(replies []byte) ([]byte, bool) {
			hasReplied = true
			answered.Store(true)
			return replies, false
		})
		if !clientHasLeft.Load() {
			b.closed.Add(1)
			if hasReplied && err != nil && err != io.EOF {
				b.reset.Add(1)
			}
		}
		passEnd(client, err)
	})
	err := forward(node, client, b.applyCut)
	if err != nil {
		clientHasLeft.Store(true)
		passEnd(node, err)
	}
	replying.Wait()
	if err == nil {
		reset(client) // it has written to a closed socket
	}
}

// forward returns the error that has ended the input, or nil if a write has failed. After the piece
// that filter calls the last, it ends the output and discards the input.
func forward(to, from *net.TCPConn, filter func([]byte) (passed []byte, isLast bool)) error {
	for buffer := make([]byte, 64<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return err
		}
		passed, isLast := filter(buffer[:n])
		if _, err := to.Write(passed); err != nil {
			return nil
		}
		if isLast {
			_ = to.CloseWrite()
			_, _ = io.Copy(io.Discard, from)
			return io.EOF
		}
	}
}

func (b *balancer) applyCut(input []byte) (passed []byte, isLast bool) {
	if c := b.cut.Load(); c != nil {
		for i := range input {
			if bytes.HasPrefix(input[i:], c.before) && c.skip.Add(-1) == -1 {
				b.cut.Store(nil)
				return input[:i], true
			}
		}
	}
	return input, false
}

func passEnd(to *net.TCPConn, err error) {
	if err == io.EOF {
		_ = to.CloseWrite()
	} else {
		reset(to)
	}
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}
