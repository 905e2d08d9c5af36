//go:build linux

package faulttest

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const nodeTimeout = time.Second

// longTimeout is for tests that wait for no node to fail, so that none seems to on a busy machine.
const longTimeout = "cluster-node-timeout 15000"

type settings struct {
	shards       int
	replicas     int    // of each master
	appendfsync  string // empty: no persistence
	syncReplicas bool
	hostnames    bool
}

// A cluster is the nodes of one test, and what an operator does with them.
type cluster struct {
	settings
	t        *testing.T
	dir      string
	network  *network
	httpPort int
	nodes    []*node // the members; the first of each shard begins as its master
	created  []*node // also those that are not members
	steps    []string
}

// startCluster creates a cluster whose nodes have these directives besides the settings.
func startCluster(t *testing.T, s settings, config ...string) *cluster {
	testenv.AvoidMidnight(t)
	c := newCluster(t, s)
	for _, n := range c.nodes {
		n.config = append(n.config, config...)
	}
	c.create()
	return c
}

// newCluster returns a cluster whose nodes can still be configured before create.
func newCluster(t *testing.T, s settings) *cluster {
	c := &cluster{settings: s, t: t, dir: t.TempDir()}
	c.network, c.httpPort = newNetwork(t), testenv.FreePort(t)
	t.Cleanup(c.close)
	for i := range s.shards * (1 + s.replicas) {
		n := c.newNode()
		n.shard = i % s.shards
		c.nodes = append(c.nodes, n)
	}
	return c
}

func (c *cluster) newNode() *node {
	n := &node{c: c, name: fmt.Sprint("node", len(c.created)), binary: currentBinary(c.t)}
	n.dir, n.bindIP, n.ip = filepath.Join(c.dir, n.name), c.network.newIP(), c.network.newIP()
	if c.hostnames {
		n.hostname = c.network.newIP()
		c.network.assign(n.hostname, n)
	}
	if c.appendfsync != "" {
		n.config = append(n.config, "appendonly yes", "appendfsync "+c.appendfsync)
	}
	if c.syncReplicas {
		n.config = append(n.config, fmt.Sprint("sync-replicas ", c.replicas))
	}
	c.created = append(c.created, n)
	return n
}

func (c *cluster) firstSlot(shard int) int { return shard * slot.Count / c.shards }

func (c *cluster) create() {
	c.join()
	c.awaitVoters()
	c.settle()
}

// join starts the nodes and gives each its role.
func (c *cluster) join() {
	for i, n := range c.nodes {
		n.start()
		if i < c.shards {
			n.do("CLUSTER ADDSLOTSRANGE %d %d", c.firstSlot(i), c.firstSlot(i+1)-1)
		}
		if i > 0 {
			n.meet(c.nodes[0])
		}
	}
	for _, n := range c.nodes[c.shards:] {
		n.do("CLUSTER REPLICATE %s", c.nodes[n.shard].id)
	}
}

func (c *cluster) close() {
	for _, n := range c.created {
		if n.process != nil {
			_ = n.process.Process.Kill() // it may have exited
			n.wait()
		}
	}
	if c.t.Failed() || testing.Verbose() {
		c.t.Logf("%+v\n%s", c.settings, strings.Join(c.steps, "\n"))
	}
	for _, n := range c.created {
		if c.t.Failed() && n.starts.Load() > 0 {
			c.t.Logf("log of %v:\n%s", n, n.log())
		}
	}
}

func clock(t time.Time) string { return t.Format("15:04:05.000") }

// step records what the test does, for the report of a failure.
func (c *cluster) step(format string, args ...any) {
	c.steps = append(c.steps, clock(time.Now())+" "+fmt.Sprintf(format, args...))
}

// hold lets the present faults last. No test needs anything to happen within that time.
func (c *cluster) hold(d time.Duration) {
	c.step("hold for %v", d)
	time.Sleep(d)
}

func without(nodes []*node, these ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return slices.Contains(these, n) })
}

func (c *cluster) running() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.process == nil })
}

func (c *cluster) inShard(shard int) []*node {
	return slices.DeleteFunc(c.running(), func(n *node) bool { return n.shard != shard })
}

// masterAmong waits until one of the nodes is a master that serves.
func (c *cluster) masterAmong(nodes []*node) (master *node) {
	c.t.Helper()
	eventually(c.t, fmt.Sprint("a master among ", nodes), func() (err error) {
		for _, master = range nodes {
			if err = cmp.Or(master.stateOK(), master.reports("INFO replication", "role:master")); err == nil {
				break
			}
		}
		return err
	})
	return master
}

func (c *cluster) master(shard int) *node { return c.masterAmong(c.inShard(shard)) }

func (c *cluster) replica(shard int) *node { return without(c.inShard(shard), c.master(shard))[0] }

// settle waits until the cluster is whole.
func (c *cluster) settle() {
	c.t.Helper()
	eventually(c.t, "the cluster to recover", c.health)
	c.step("the cluster is whole")
}

// health returns an error unless all nodes are ready and agree on a map that has each of them
// alive at its address, and all replicas follow.
func (c *cluster) health() error {
	slots, err := c.nodes[0].try("CLUSTER SLOTS")
	if err != nil {
		return err
	}
	for _, n := range c.nodes {
		if !strings.Contains(slots.Lines(), fmt.Sprintf("%s\n%d\n%s", n.ip, c.network.port, n.id)) {
			return fmt.Errorf("the map of %v lacks %v at %s: %v", c.nodes[0], n, n.ip, slots)
		}
		replication := "master_link_status:up"
		if n.reports("CLUSTER NODES", "myself,master") == nil {
			replication = fmt.Sprint("connected_slaves:", c.replicas)
		}
		if err := cmp.Or(n.stateOK(), n.reports("CLUSTER SLOTS", slots.Raw),
			n.reports("INFO replication persistence", replication, "aof_rewrite_in_progress:0")); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		if err := n.ready(); err != nil {
			return err
		}
	}
	return nil
}

// isolate cuts nodes off from all others, but not from each other or from clients.
func (c *cluster) isolate(mode cutMode, nodes ...*node) {
	c.step("cut off %v (%s)", nodes, mode)
	c.network.cut(mode, nodes, without(c.nodes, nodes...))
}

func (c *cluster) heal() {
	c.step("heal all links")
	c.network.heal()
}

// startRotated starts each of the stopped nodes on the next one's address.
func startRotated(nodes ...*node) {
	var ips []string
	for _, n := range nodes {
		ips = append(ips, n.ip)
	}
	for i, n := range nodes {
		n.startAt(ips[(i+1)%len(ips)])
	}
}

// startElsewhere starts stopped nodes on unused addresses.
func (c *cluster) startElsewhere(old vacancy, nodes ...*node) {
	for _, n := range nodes {
		c.step("%s is %s", n.ip, old)
		c.network.vacate(n.ip, old)
	}
	for _, n := range nodes {
		n.startAt(c.network.newIP())
	}
}

// rejoin adds a running node that has lost its disk to its shard again.
func (c *cluster) rejoin(n *node, oldID string) {
	others := without(c.inShard(n.shard), n)
	master := c.masterAmong(others)
	c.step("%v forgets %.8s", master, oldID)
	master.do("CLUSTER FORGET %s", oldID)
	n.meet(master)
	eventually(c.t, n.name+" to become a replica", func() error {
		_, err := n.try("CLUSTER REPLICATE %s", c.masterAmong(others).id)
		return err
	})
	c.awaitVoters()
}

// tags returns hash tags for so many slots of each shard, as the cluster was created.
// Tag i belongs to shard i % c.shards.
func (c *cluster) tags(perShard int) (tags []string) {
	for i := 0; len(tags) < perShard*c.shards; i++ {
		tag, shard := fmt.Sprintf("{%d}", i), len(tags)%c.shards
		if s := slotOf(tag); s >= c.firstSlot(shard) && s < c.firstSlot(shard+1) {
			tags = append(tags, tag)
		}
	}
	return tags
}

func slotOf(key string) int { return slot.Of([]byte(key)) }
