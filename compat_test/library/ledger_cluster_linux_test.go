package library_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file has the three nodes of TestLedger, and the slow network before them.

const (
	// distantHost has the same ports as the nodes, behind the delay. The nodes give it to their clients as
	// their hostname, and reach each other without it.
	distantHost = "127.0.0.2"
	roundTrip   = 15 * time.Millisecond
)

// A distantCluster is a master with two replicas.
type distantCluster struct {
	t         *testing.T
	arguments []string
	nodes     []*distantNode
}

type distantNode struct {
	harness.StoreNode
	folder                      string
	standalonePort, metricsPort int
}

func startDistantCluster(t *testing.T, policies string) *distantCluster {
	c := &distantCluster{t: t}
	var addresses []string
	for range 3 {
		n := &distantNode{folder: t.TempDir(), standalonePort: testenv.FreePort(t), metricsPort: testenv.FreePort(t)}
		n.Port = testenv.FreePort(t)
		c.nodes, addresses = append(c.nodes, n), append(addresses, testenv.Address(n.Port))
		delayPort(t, n.Port)
		delayPort(t, n.standalonePort)
	}
	path := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, path, policies)
	c.arguments = []string{
		"--shards", "4", "--policy-file", path, "--cluster-enabled", "yes", "--cluster-nodes", strings.Join(addresses, " "),
		"--cluster-node-timeout", "3000", "--cluster-announce-ip", "127.0.0.1",
		"--cluster-announce-hostname", distantHost, "--cluster-preferred-endpoint-type", "hostname",
	}
	c.start(c.nodes...)
	return c
}

// start returns when all nodes are ready and both replicas follow the master.
func (c *distantCluster) start(nodes ...*distantNode) {
	for _, n := range nodes {
		own := []string{"--dir", n.folder, "--metrics-port", fmt.Sprint(n.metricsPort), "--standalone-port", fmt.Sprint(n.standalonePort)}
		p := harness.StartAs(c.t, false, n.Port, slices.Concat(c.arguments, own)...)
		n.Process, n.Client = p, harness.GoRedis(c.t, p, nil)
		c.t.Cleanup(func() {
			if p.Kill(); c.t.Failed() {
				c.t.Logf("log of %s:\n%s%s", p.Address, p.Stdout, p.Stderr)
			}
		})
	}
	c.awaitReady()
}

func (c *distantCluster) awaitReady() {
	harness.WaitFor(c.t, "all nodes are ready", func() bool {
		replication := ""
		for _, n := range c.nodes {
			if status, _ := harness.AskGate(http.MethodGet, "http://"+testenv.Address(n.metricsPort)+"/readyz", ""); status != http.StatusOK {
				return false
			}
			replication += n.Do(c.t, "INFO", "replication")
		}
		return strings.Count(replication, "master_link_status:up") == 2 && strings.Contains(replication, "connected_slaves:2")
	})
}

// fromMaster returns the nodes in a circle that begins with the master.
func (c *distantCluster) fromMaster() []*distantNode {
	i := slices.IndexFunc(c.nodes, func(n *distantNode) bool { return strings.Contains(n.Do(c.t, "INFO", "replication"), "role:master") })
	if i < 0 {
		c.t.Fatal("there is no master")
	}
	return slices.Concat(c.nodes[i:], c.nodes[:i])
}

// restart stops nodes at the same time, and keeps them down for longer than any library's timeout.
func (c *distantCluster) restart(nodes ...*distantNode) {
	for _, n := range nodes {
		_ = n.Client.Close() // the node would wait for this client to move
		if err := n.Command.Process.Signal(syscall.SIGTERM); err != nil {
			c.t.Fatal(err)
		}
	}
	for _, n := range nodes {
		n.EndsAfter("SIGTERM")
	}
	time.Sleep(time.Second)
	c.start(nodes...)
}

func (c *distantCluster) handOver() {
	next := c.fromMaster()[1]
	next.Do(c.t, "CLUSTER", "FAILOVER")
	next.Await(c.t, "role:master", "INFO", "replication")
	c.awaitReady()
}

// killMaster starts the master again only after a replica has taken over. It returns the time of the kill.
func (c *distantCluster) killMaster() time.Time {
	nodes := c.fromMaster()
	at := time.Now()
	nodes[0].Kill()
	harness.WaitFor(c.t, "a replica takes over", func() bool {
		return strings.Contains(nodes[1].Do(c.t, "INFO", "replication")+nodes[2].Do(c.t, "INFO", "replication"), "role:master")
	})
	c.start(nodes[0])
	return at
}

// expectDistantLimiters requires that no library has found a way around the delay.
func (c *distantCluster) expectDistantLimiters() {
	clients := c.fromMaster()[0].Do(c.t, "CLIENT", "LIST")
	limiters := regexp.MustCompile(` addr=([\d.]+):.* name=cellserver-limiter `).FindAllStringSubmatch(clients, -1)
	isNear := func(match []string) bool { return match[1] != distantHost }
	if len(limiters) == 0 || slices.ContainsFunc(limiters, isNear) {
		c.t.Errorf("want limiters, all from %s, among the master's clients:\n%s", distantHost, clients)
	}
}

// delayPort serves a port of loopback on distantHost too. While nothing listens behind it, it resets
// each new connection, as a load balancer does.
func delayPort(t *testing.T, port int) {
	listener, err := net.Listen("tcp", fmt.Sprint(distantHost, ":", port))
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
			go connectSlowly(client.(*net.TCPConn), port)
		}
	}()
}

func connectSlowly(client *net.TCPConn, port int) {
	defer client.Close()
	server, err := net.DialTCP("tcp", &net.TCPAddr{IP: net.ParseIP(distantHost)}, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		reset(client)
		return
	}
	defer server.Close()
	var carrying sync.WaitGroup
	carrying.Go(func() { carrySlowly(server, client) })
	carrying.Go(func() { carrySlowly(client, server) })
	carrying.Wait()
}

// carrySlowly delays one direction by half a round trip. An orderly end and a reset arrive as what they were.
func carrySlowly(to, from *net.TCPConn) {
	type packet struct {
		data []byte
		err  error
		due  time.Time
	}
	underWay := make(chan packet, 1024)
	go func() {
		defer close(underWay)
		buffer := make([]byte, 16<<10)
		for err := error(nil); err == nil; {
			var n int
			n, err = from.Read(buffer)
			underWay <- packet{slices.Clone(buffer[:n]), err, time.Now().Add(roundTrip / 2)}
		}
	}()
	for p := range underWay {
		time.Sleep(time.Until(p.due))
		switch {
		case p.err == nil:
			if _, err := to.Write(p.data); err != nil {
				time.AfterFunc(roundTrip, func() { reset(from) }) // behind what is under way to it
			}
		case errors.Is(p.err, io.EOF):
			_ = to.CloseWrite() // fails only if that side has gone
		default:
			reset(to)
		}
	}
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0) // fails only if it is closed already
	conn.Close()
}
