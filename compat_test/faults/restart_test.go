//go:build linux

package faulttest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestReadyNodeHasCurrentMap(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for name, probe := range map[string]func(*node) error{"readyz": (*node).ready, "cluster_state": (*node).stateOK} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, settings{shards: 3, appendfsync: "everysec"}, "cluster-require-full-coverage no")
			q := c.useHalf()
			absent := without(c.nodes, c.leader())[0]
			stop(syscall.SIGTERM, absent)
			from, to := c.running()[0].shard, c.running()[1].shard
			slot := slotOf(c.tags(1)[from])
			c.beginImport(slot, to)()
			c.hold(3500 * time.Millisecond) // Raft retries less and less often meanwhile
			absent.start()
			eventually(t, "the probe", func() error { return probe(absent) })
			if got := absent.owner(slot); got != to {
				t.Fatalf("%v is ready with slot %d at shard %d, want %d", absent, slot, got, to)
			}
			c.settle()
			q.exhaust()
		})
	}
}

// nodes.conf can lag behind the Raft log. A replica that acted on the entries in between would be a
// master for a moment, and then no longer count as being in sync.
func TestRestartSkipsPastRoles(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := startCluster(t, settings{shards: 3, replicas: 1, appendfsync: "everysec"}, slowFailover)
	q := c.useHalf()
	master, replica := c.master(1), c.replica(1)
	stop(syscall.SIGTERM, replica)
	path := filepath.Join(replica.dir, "nodes.conf")
	stale, err := os.ReadFile(path)
	must(t, err)
	replica.start()
	c.settle()
	replica.do("CLUSTER FAILOVER")
	c.settle()
	owner := c.master(0).id
	for range 150 { // so that replaying its time as a master takes a while
		replica.do("CLUSTER SETSLOT 0 IMPORTING %s", owner)
		replica.do("CLUSTER SETSLOT 0 STABLE")
	}
	master.do("CLUSTER FAILOVER")
	c.settle()
	kill(replica)
	must(t, os.WriteFile(path, stale, 0o600))
	c.isolate(reset, replica)
	logged := len(replica.log())
	replica.start()
	eventually(t, "the stale role", func() error { return replica.reports("INFO replication", "role:slave") })
	c.heal()
	c.settle()
	if strings.Contains(replica.log()[logged:], "MASTER MODE enabled") {
		t.Errorf("%v was promoted by an old entry", replica)
	}
	q.exhaust()
}

// With appendfsync always and no replica, every answered call is confirmed. None is forgotten when all
// nodes are killed, with one slot just imported and another half moved.
func TestKilledClusterForgetsNothing(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := startCluster(t, settings{shards: 2, appendfsync: "always"}, longTimeout)
	l, tags := c.startLoad(stringKinds...), c.tags(slotsPerShard)
	c.beginImport(slotOf(tags[2]), 1)()
	finish := c.beginMigrate(slotOf(tags[3]), 0)
	kill(c.nodes...)
	for _, n := range c.nodes {
		n.start()
	}
	c.settle()
	l.verify()
	finish()
	c.settle()
	l.verify()
}

func TestUnusableRaftStore(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	t.Run("locked", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, settings{shards: 3}, longTimeout)
		q := c.useHalf()
		second := c.newNode()
		second.dir = c.nodes[1].dir
		second.refusesToStart(`(?i)\bstop\b|\bown\b`)
		c.settle()
		q.exhaust()
	})
	for name, damage := range map[string]func(data []byte) []byte{
		"truncated":  func(data []byte) []byte { return data[:4*os.Getpagesize()] },
		"zeroed":     func(data []byte) []byte { clear(data[2*os.Getpagesize():]); return data },
		"bad header": func(data []byte) []byte { clear(data[:2*os.Getpagesize()]); return data },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, settings{shards: 3, appendfsync: "everysec"}, longTimeout)
			q := c.useHalf()
			n := c.nodes[1]
			stop(syscall.SIGTERM, n)
			data, err := os.ReadFile(n.raftStore())
			must(t, err)
			must(t, os.WriteFile(n.raftStore(), damage(data), 0o600))
			n.refusesToStart(`move .*nodes\.conf\.raft away`)
			n.removeRaftDir()
			n.start()
			c.settle()
			q.exhaust()
		})
	}
}

// refusesToStart checks that the node exits with an error that names its Raft store and then a
// remedy, which is a regular expression.
func (n *node) refusesToStart(remedy string) {
	n.launch()
	code := n.wait()
	want := regexp.MustCompile(`nodes\.conf\.raft/log\.db.*(` + remedy + `)`)
	if code != 1 || !want.MatchString(n.log()) {
		n.c.t.Fatalf("%v exits with %d; want 1, and a message that matches %s", n, code, want)
	}
}
