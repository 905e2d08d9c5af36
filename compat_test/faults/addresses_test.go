//go:build linux

package faulttest

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A deposed master must not get a majority from a non-voter that answers at a voter's old address.
func TestNonVoterOnVotersAddress(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := startCluster(t, settings{shards: 1, replicas: 3, appendfsync: "always"})
	q := c.useHalf()
	voters := c.awaitVoters()
	deposed, nonVoter := voters[0], without(c.nodes, voters...)[0]
	kill(deposed, nonVoter)
	c.master(0)
	reused := voters[1].ip
	for _, n := range voters[1:] {
		stop(syscall.SIGTERM, n)
		c.startElsewhere(refusing, n)
		eventually(t, "the moved node", n.ready)
	}
	q.exhaust()

	nonVoter.startAt(reused)
	c.startElsewhere(refusing, deposed)
	for range 8 {
		c.hold(nodeTimeout / 2)
		q.exhaust()
	}
	voters[1].meet(deposed, nonVoter) // neither pair knows an address of the other
	c.settle()
	q.exhaust()
}

func TestRotatedAddresses(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, hostnames := range []bool{false, true} {
		t.Run(fmt.Sprint("hostnames=", hostnames), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, settings{shards: 3, appendfsync: "everysec", hostnames: hostnames}, longTimeout)
			q := c.useHalf()
			for range 2 {
				stop(syscall.SIGTERM, c.nodes...)
				startRotated(c.nodes...)
				c.settle()
				q.exhaust()
				c.checkPublish()
			}
		})
	}
}

func TestOtherClusterOnOldAddress(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := startCluster(t, settings{shards: 3, appendfsync: "everysec"})
	q := c.useHalf()
	moved := without(c.nodes, c.leader())[0]
	foreign, foreignLeader := c.newNode(), c.newNode()
	foreignLeader.start()
	foreignLeader.do("CLUSTER ADDSLOTSRANGE 0 16383")
	stop(syscall.SIGTERM, moved)
	foreign.startAt(moved.ip)
	foreign.meet(foreignLeader)
	c.hold(2 * nodeTimeout)
	moved.startAt(c.network.newIP())
	c.settle()
	q.exhaust()
	c.checkPublish()
	eventually(t, "the other cluster to be unharmed", func() error {
		return foreign.reports("CLUSTER INFO", "cluster_state:ok", "cluster_known_nodes:2")
	})
}

// slowFailover gives a replica time to reconnect to its master's address before it is promoted.
const slowFailover = "cluster-node-timeout 3000"

func TestReplicaKeepsKeys(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	start := func(t *testing.T) (*cluster, *quota) {
		t.Parallel()
		c := startCluster(t, settings{shards: 3, replicas: 1}, slowFailover)
		return c, c.useHalf()
	}
	t.Run("master returns wiped", func(t *testing.T) {
		c, q := start(t)
		master := c.master(1)
		oldID := master.id
		kill(master)
		master.wipe()
		master.start()
		c.rejoin(master, oldID)
		c.settle()
		q.exhaust()
	})
	t.Run("master returns elsewhere", func(t *testing.T) {
		c, q := start(t)
		master := c.master(1)
		kill(master)
		// The replica learns the new address before the leader learns of the restart.
		c.network.cut(reset, []*node{master}, []*node{c.leader()})
		c.startElsewhere(refusing, master)
		c.hold(1500 * time.Millisecond)
		c.heal()
		c.settle()
		q.exhaust()
	})
	t.Run("another shard takes the address", func(t *testing.T) {
		c, q := start(t)
		master, other := c.master(1), c.replica(2)
		kill(master, other)
		other.startAt(master.ip)
		q.exhaust()
		master.startAt(c.network.newIP())
		c.settle()
		q.exhaust()
	})
}

func TestAllAddressesNew(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, test := range []struct {
		by  string
		old vacancy
	}{{"MEET", refusing}, {"MEET", blackhole}, {"hostname", blackhole}, {"hostname", silent}} {
		t.Run(fmt.Sprint(test.by, "-", test.old), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, settings{shards: 3, appendfsync: "everysec", hostnames: test.by == "hostname"}, longTimeout)
			q := c.useHalf()
			stop(syscall.SIGTERM, c.nodes...)
			c.startElsewhere(test.old, c.nodes...)
			if !c.hostnames {
				c.nodes[0].meet(c.nodes[1:]...)
			}
			c.settle()
			q.exhaust()
		})
	}
}

// A node's files must know its cluster as soon as it has joined.
func TestMeetAfterEarlyCrash(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := newCluster(t, settings{shards: 3, appendfsync: "everysec"})
	c.join()
	q := c.useHalf()
	kill(c.nodes...)
	c.startElsewhere(refusing, c.nodes...)
	c.nodes[2].meet(c.nodes[:2]...)
	c.settle()
	q.exhaust()
}
