package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// clusterArgs start a node whose role does not change at a restart or on a slow machine.
const clusterArgs = "--cluster-enabled yes --cluster-node-timeout 600000 --cluster-replica-no-failover yes " +
	"--appendonly yes --appendfsync always"

// failoverArgs start a node that takes over from a lost master.
const failoverArgs = "--cluster-enabled yes --cluster-node-timeout 2000 --appendonly yes --strict-load yes"

type storedNode struct {
	dir  string
	port int
	want []string
}

func storedCluster(t *testing.T, release, name string) (nodes []storedNode) {
	for i := range 3 {
		dir, want := fixture(t, release, fmt.Sprint(name, i))
		nodes = append(nodes, storedNode{dir, testenv.FreePort(t), want})
	}
	return nodes
}

// TestClusterDirectories opens a cluster of two masters and a replica.
func TestClusterDirectories(t *testing.T) {
	t.Parallel()
	eachRelease(t, "node0", func(t *testing.T, release string) {
		nodes := storedCluster(t, release, "node")
		moveToOwnPorts(t, nodes)
		// One at a time, so that each node answers from its own files and not from its master.
		for i, node := range nodes {
			t.Run(fmt.Sprint("node", i), func(t *testing.T) {
				args := strings.Fields(clusterArgs + " --cluster-lease loose --strict-load yes")
				compare(t, start(t, node.dir, node.port, args...).clusterState(), node.want)
			})
		}
	})
}

// TestClusterAfterCleanStop starts only the two replicas. One of them can take over because the
// release has sealed its files as complete.
func TestClusterAfterCleanStop(t *testing.T) {
	t.Parallel()
	eachRelease(t, "stopped0", func(t *testing.T, release string) {
		nodes := storedCluster(t, release, "stopped")
		moveToOwnPorts(t, nodes[1:])
		var replicas []*client
		for _, node := range nodes[1:] {
			replicas = append(replicas, start(t, node.dir, node.port, strings.Fields(failoverArgs)...))
		}
		var master int
		waitFor(t, "a replica to take over", func() bool {
			master = slices.IndexFunc(replicas, func(c *client) bool { return c.try("GET", "counter").Err() == nil })
			return master >= 0
		})
		compare(t, replicas[master].keys(0), nodes[0].want)
	})
}

// moveToOwnPorts replaces the stored addresses, which a server would dial although the test does not
// own them. It connects the members in memory and lets them agree on new ones. That takes an election
// and a replay of the stored raft logs, so the map that they save comes from those logs. A node
// that is not given stays closed, and gets a port on which nothing listens.
func moveToOwnPorts(t *testing.T, nodes []storedNode) {
	var byID sync.Map
	dial := func(_ context.Context, to *cluster.Node) (net.Conn, error) {
		member, ok := byID.Load(to.ID)
		if !ok {
			return nil, errors.New("not open yet")
		}
		near, far := net.Pipe()
		go member.(*consensus.Member).Serve(far)
		return near, nil
	}
	var members []*consensus.Member
	ports := map[string]int{}
	for _, node := range nodes {
		var asked atomic.Bool
		member, err := consensus.Open(consensus.Options{
			Disk: vfs.OS{},
			Path: filepath.Join(node.dir, "nodes.conf"),
			Self: cluster.Node{Host: "127.0.0.1", Port: node.port},
			Dial: dial,
			// The first answer makes elections quick; the others keep slow nodes from failing.
			NodeTimeout: func() time.Duration {
				if asked.Swap(true) {
					return time.Hour
				}
				return 600 * time.Millisecond
			},
			Learn:  func() {},
			Log:    func(string) {},
			Report: func() cluster.Report { return cluster.Report{} },
		})
		check(t, err)
		defer func() { check(t, member.Close()) }()
		_, id := member.Map()
		byID.Store(id, member)
		members, ports[id] = append(members, member), node.port
	}
	stored, _ := members[0].Map()
	for _, node := range stored.Nodes() {
		if ports[node.ID] == 0 {
			ports[node.ID] = testenv.FreePort(t)
			move := &cluster.Change{Action: cluster.Address, Joins: &cluster.Node{ID: node.ID, Host: "127.0.0.1", Port: ports[node.ID]}}
			waitFor(t, "a leader", func() bool { return members[0].Change(move) == nil })
		}
	}
	for _, member := range members {
		for id, port := range ports {
			waitFor(t, "the new address of "+id, func() bool {
				current, _ := member.Map()
				return current.Node(id).Port == port
			})
		}
	}
}

// clusterState describes a node's ID and keys, and each node's master, epoch and slots.
func (c *client) clusterState() []string {
	c.do("READONLY")
	lines := append(c.keys(0), "myself "+c.do("CLUSTER", "MYID").Text)
	for line := range strings.Lines(c.do("CLUSTER", "NODES").Text) {
		f := strings.Fields(line)
		lines = append(lines, fmt.Sprintf("node %s master %s epoch %s slots %s", f[0], f[3], f[6], f[8:]))
	}
	return lines
}
