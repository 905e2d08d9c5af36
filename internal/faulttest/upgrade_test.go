//go:build linux

package faulttest

import (
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
)

// Like all clusters here, this one has a password and replication users with minimal permissions.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	t.Run("same version", func(t *testing.T) { testRollingUpgrade(t, currentBinary(t), currentBinary(t)) })
	if !testenv.Heavy() {
		return // building the release is slow
	}
	old := releaseBinary(t)
	t.Run("old leader", func(t *testing.T) { testRollingUpgrade(t, old, old) })
	t.Run("new leader", func(t *testing.T) { testRollingUpgrade(t, old, currentBinary(t)) })
}

// testRollingUpgrade stops halfway to use the mixed cluster under a leader that runs leaderBinary.
func testRollingUpgrade(t *testing.T, old, leaderBinary string) {
	t.Parallel()
	c := newCluster(t, settings{shards: 3, replicas: 1, appendfsync: "everysec"})
	for _, n := range c.nodes {
		n.binary, n.config = old, append(n.config, "cluster-node-timeout 2000")
	}
	c.create()
	l := c.startLoad()
	l.lossless.Store(true)
	check := func() {
		t.Helper()
		c.settle()
		l.verify()
	}
	upgrade := func(nodes ...*node) {
		for _, n := range nodes {
			c.step("--- upgrade %v", n)
			stop(syscall.SIGTERM, n)
			n.binary = currentBinary(t)
			n.start()
			check()
		}
	}

	// Shard 0 stays old, shard 1 becomes new, and shard 2 has a node of each version.
	first := append(c.inShard(1), c.master(2))
	upgrade(first...)
	for leader := c.leader(); leader.binary != leaderBinary; leader = c.leader() {
		stop(syscall.SIGTERM, leader)
		eventually(t, "an election", func() error { return c.replaced(leader) })
		leader.start()
		check()
	}

	slot := slotOf(c.tags(slotsPerShard)[c.shards])
	for _, begin := range []func(slot, to int) func(){c.beginImport, c.beginMigrate} {
		for _, to := range []int{1, 0} {
			begin(slot, to)()
			check()
		}
	}
	for range 2 {
		replica := c.replica(2)
		c.step("--- planned failover to %v", replica)
		replica.do("CLUSTER FAILOVER")
		c.masterAmong([]*node{replica})
		check()
	}
	c.checkPublish()

	l.lossless.Store(false) // a crash may lose calls that were not confirmed
	l.verify()
	for range 2 {
		master := c.master(2)
		kill(master)
		c.master(2)
		master.start()
		check()
	}
	l.lossless.Store(true)

	upgrade(without(c.nodes, first...)...)
}
