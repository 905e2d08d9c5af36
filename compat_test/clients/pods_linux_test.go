package clients_test

import (
	"net"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file makes a portCluster behave as the chart's pods do. Each new pod gets a new address in 127.0.0.0/8.

// newPodCluster starts nodes that find each other by name. A pod's name is localhost with the pod's port.
func newPodCluster(t *testing.T) *portCluster {
	c, _ := newPortCluster(t)
	var names []string
	for _, n := range c.nodes {
		n.podIP.Store(new(newLoopbackIP()))
		c.serveName(t, n)
		names = append(names, net.JoinHostPort("localhost", strconv.Itoa(n.Port)))
	}
	c.useChart(t, names)
	policies := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, policies, portPolicies)
	c.arguments = append(c.arguments, "--policy-file", policies)
	c.startAll(t)
	return c
}

// serveName stands in for DNS: it forwards the pod's port at 127.0.0.1 to the pod's present address, ready or not.
func (c *portCluster) serveName(t *testing.T, pod *portNode) {
	name := &balancer{cluster: c, route: func(n *portNode) string {
		if n != pod {
			return ""
		}
		return n.addressOf(n.Port)
	}}
	listener := listen(t, testenv.Address(pod.Port))
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go name.serve(client)
		}
	}()
}

func listen(t *testing.T, address string) *net.TCPListener {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener.(*net.TCPListener)
}

// listOnly has the Services send new connections to these nodes alone.
func (c *portCluster) listOnly(nodes ...*portNode) {
	for _, n := range c.nodes {
		n.unlisted.Store(true)
	}
	for _, n := range nodes {
		n.unlisted.Store(false)
	}
}

// replacePods stops the nodes at the same time, and starts them with their files at new addresses.
func (c *portCluster) replacePods(t *testing.T, nodes ...*portNode) {
	t.Helper()
	for _, n := range nodes {
		n.unlisted.Store(true)
		if err := n.Command.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes {
		n.EndsAfter("SIGTERM")
		old := n.addressOf(n.Port)
		n.podIP.Store(new(newLoopbackIP()))
		ignoreConnections(c.t, old)
	}
	for _, n := range nodes {
		c.start(n)
	}
	c.awaitReady(t)
	c.listOnly(c.nodes...)
}

// ignoreConnections leaves attempts to connect unanswered, as the address of a deleted pod does.
// Linux drops them while a listener's queue is full.
func ignoreConnections(t *testing.T, address string) {
	raw, err := listen(t, address).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var listenErr error
	if err := raw.Control(func(fd uintptr) { listenErr = syscall.Listen(int(fd), 0) }); err != nil || listenErr != nil {
		t.Fatalf("shortening the queue of %s: %v, %v", address, err, listenErr)
	}
	// One connection fills the queue. If this attempt hangs, a client has filled it already.
	go func() {
		if conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address); err == nil {
			conn.Close() // it stays in the queue
		}
	}()
}
