package clients_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const clusterSize = 3

// portPolicies neither run out nor refill during a test.
const portPolicies = `
tokens      total  1000000000/36500d window
tokens:pro  total  2000000000/36500d window
tokens:max  total  3000000000/36500d window
open        total  1000000000/36500d window  fail open
`

// A portCluster is three nodes with the chart's settings and a standalone port.
type portCluster struct {
	t         *testing.T
	nodes     []*portNode
	arguments []string
	password  string // of the default user
	balancers atomic.Int64
}

type portNode struct {
	harness.StoreNode
	folder                      string
	standalonePort, metricsPort int
	podIP                       atomic.Pointer[string] // nil for a node that stays at 127.0.0.1
	unlisted                    atomic.Bool            // it gets no new connections, like a pod that is not ready
}

// newPortCluster starts no node yet. It also returns the addresses of their ordinary ports.
func newPortCluster(t *testing.T) (c *portCluster, addresses []string) {
	c = &portCluster{t: t}
	for range clusterSize {
		n := &portNode{folder: t.TempDir(), standalonePort: testenv.FreePort(t), metricsPort: testenv.FreePort(t)}
		n.Port = testenv.FreePort(t)
		c.nodes, addresses = append(c.nodes, n), append(addresses, testenv.Address(n.Port))
	}
	return c, addresses
}

func startPortCluster(t *testing.T) *portCluster {
	c, addresses := newPortCluster(t)
	policies := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, policies, portPolicies)
	c.arguments = []string{
		absolute(t, "../../deploy/durable.conf"), "--bind", "127.0.0.1", "--shards", "1", "--policy-file", policies,
		"--cluster-enabled", "yes", "--cluster-nodes", strings.Join(addresses, " "), "--cluster-announce-ip", "127.0.0.1",
		"--cluster-node-timeout", "3000", "--cluster-require-full-coverage", "no", "--shutdown-on-sigterm", "safe",
	}
	c.startAll(t)
	return c
}

func (c *portCluster) startAll(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		c.start(n)
	}
	c.awaitReady(t)
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// start starts a node, which outlasts subtests.
func (c *portCluster) start(n *portNode) {
	t := c.t
	arguments := slices.Concat(c.arguments, []string{"--dir", n.folder, "--port", fmt.Sprint(n.Port), "--metrics-port", fmt.Sprint(n.metricsPort)})
	arguments = append(arguments, "--standalone-port", fmt.Sprint(n.standalonePort))
	if ip := n.podIP.Load(); ip != nil {
		arguments = append(arguments, "--bind", *ip, "--cluster-announce-ip", *ip)
	}
	p := harness.LaunchCommand(t, testenv.Command(harness.Binary(t, false), arguments...), n.Port)
	n.Process, n.Client = p, harness.GoRedis(t, p, func(o *redis.Options) { o.Password = c.password })
	t.Cleanup(func() {
		if t.Failed() {
			p.Kill()
			t.Logf("log of %s:\n%s%s", p.Address, p.Stdout, p.Stderr)
		}
	})
}

// awaitReady waits until all nodes are ready and both replicas follow the master.
func (c *portCluster) awaitReady(t *testing.T) {
	t.Helper()
	harness.WaitFor(t, "all nodes are ready", func() bool {
		replication := ""
		for _, n := range c.nodes {
			if status, _ := harness.AskGate(http.MethodGet, "http://"+testenv.Address(n.metricsPort)+"/readyz", ""); status != http.StatusOK {
				return false
			}
			replication += n.Do(t, "INFO", "replication")
		}
		return strings.Count(replication, "master_link_status:up") == 2 && strings.Contains(replication, "connected_slaves:2")
	})
}

// fromMaster returns the nodes in a circle that begins with the master.
func (c *portCluster) fromMaster(t *testing.T) []*portNode {
	t.Helper()
	i := slices.IndexFunc(c.nodes, func(n *portNode) bool { return strings.Contains(n.Do(t, "INFO", "replication"), "role:master") })
	if i < 0 {
		t.Fatal("there is no master")
	}
	return slices.Concat(c.nodes[i:], c.nodes[:i])
}

func (c *portCluster) master(t *testing.T) *portNode { return c.fromMaster(t)[0] }

// awaitTakeover waits until one of the replicas is the master.
func awaitTakeover(t *testing.T, replicas []*portNode) {
	t.Helper()
	harness.WaitFor(t, "a replica takes over", func() bool {
		return slices.ContainsFunc(replicas, func(n *portNode) bool { return strings.Contains(n.Do(t, "INFO", "replication"), "role:master") })
	})
}

func (c *portCluster) handOver(t *testing.T, to *portNode) {
	t.Helper()
	if to != c.master(t) {
		to.Do(t, "CLUSTER", "FAILOVER")
		to.Await(t, "role:master", "INFO", "replication")
		c.awaitReady(t)
	}
}

// restart leaves the node in the balancers, since a Service hears of a stop too late.
func (c *portCluster) restart(t *testing.T, n *portNode) {
	t.Helper()
	n.Stop(syscall.SIGTERM)
	c.start(n)
	c.awaitReady(t)
}
