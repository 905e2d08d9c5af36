//go:build linux

package faulttest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Like all clusters here, this one has a password and replication users with minimal permissions.
func TestRollingUpgrade(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	t.Run("same version", func(t *testing.T) { testRollingUpgrade(t, currentBinary(t), true) })
	for name, oldLeads := range map[string]bool{"old leader": true, "new leader": false} {
		t.Run(name, func(t *testing.T) { testRollingUpgrade(t, oldrelease.Server(t, oldrelease.Last), oldLeads) })
	}
}

// testRollingUpgrade stops halfway to use the mixed cluster under an old or a new leader. In the end it
// goes back to the old version.
func testRollingUpgrade(t *testing.T, old string, oldLeads bool) {
	t.Parallel()
	leaderBinary := currentBinary(t)
	if oldLeads {
		leaderBinary = old
	}
	c := newCluster(t, settings{shards: 3, replicas: 1, appendfsync: "everysec"})
	for _, n := range c.nodes {
		n.binary, n.config = old, append(n.config, "cluster-node-timeout 2000")
	}
	c.addPolicyFile()
	c.create()
	c.assignPlans()
	l := c.startLoad(append(slices.Clone(stringKinds), planned)...)
	l.lossless.Store(true)
	check := func() {
		t.Helper()
		c.settle()
		l.verify()
		c.checkPlans()
	}
	install := func(binary string, nodes ...*node) {
		for _, n := range nodes {
			c.step("--- restart %v with %s", n, binary)
			stop(syscall.SIGTERM, n)
			n.binary = binary
			n.start()
			check()
		}
	}

	// Shard 0 stays old, shard 1 becomes new, and shard 2 has a node of each version.
	first := append(c.inShard(1), c.master(2))
	install(currentBinary(t), first...)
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

	install(currentBinary(t), without(c.nodes, first...)...)
	if old != currentBinary(t) {
		install(old, c.nodes...)
	}
}

// TestSkippedRelease begins a rolling upgrade from a release that is too old. The upgraded node says why
// it stays out, and the others go on. Both ways out that the manual gives keep all counts.
func TestSkippedRelease(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	commits := []string{oldrelease.Unnamed, oldrelease.OlderBus, oldrelease.NoGreeting}
	for _, commit := range commits[:testenv.Size(2, len(commits))] {
		t.Run(commit, func(t *testing.T) { testSkippedRelease(t, commit) })
	}
}

func testSkippedRelease(t *testing.T, commit string) {
	t.Parallel()
	const release = "1.0.0 or earlier"
	c := newCluster(t, settings{shards: 1, replicas: 2, appendfsync: "everysec"})
	for _, n := range c.nodes {
		n.binary, n.config = oldrelease.Server(t, commit), append(n.config, "cluster-node-timeout 2000")
	}
	c.create()
	l := c.startLoad()
	l.lossless.Store(true)
	install := func(binary string, nodes ...*node) {
		c.step("--- restart %v with %s", nodes, binary)
		stop(syscall.SIGTERM, nodes...)
		for _, n := range nodes {
			n.binary = binary
			n.start()
		}
	}

	upgraded, refusal := c.master(0), "runs "+release+". Upgrade one release at a time"
	install(currentBinary(t), upgraded)
	awaitRefusal := func(n *node) {
		eventually(t, n.name+" to log the refusal", func() error {
			if !strings.Contains(n.log(), refusal) {
				return fmt.Errorf("its log lacks %q", refusal)
			}
			return nil
		})
	}
	awaitRefusal(upgraded)
	eventually(t, "the new node to report both others", func() error {
		return upgraded.reports("INFO health", "old_node", "which runs "+release+", and 1 other old node.")
	})
	if _, err := upgraded.try("CLUSTER FAILOVER TAKEOVER"); !strings.Contains(fmt.Sprint(err), refusal) {
		t.Fatalf("a takeover by the new node gets %v, want %q", err, refusal)
	}
	before, _, _ := l.check()
	eventually(t, "the old nodes to go on deciding", func() error {
		if admitted, _, _ := l.check(); admitted < before+10*len(l.keys) {
			return fmt.Errorf("%d calls were admitted", admitted-before)
		}
		return nil
	})
	if upgraded.ready() == nil {
		t.Fatal("the new node is ready, so a rollout would go on")
	}

	// The node goes back one release at a time until it is accepted. 1.0.0 accepts all earlier ones.
	install(oldrelease.Server(t, oldrelease.Last), upgraded)
	if commit != oldrelease.Unnamed {
		eventually(t, "the last release to refuse them too", func() error { return upgraded.reports("INFO health", "old_node") })
		install(oldrelease.Server(t, oldrelease.Unnamed), upgraded)
	}
	c.settle()
	l.verify()

	// One node is down while the others are stopped and upgraded, and returns with its old release.
	late := without(c.nodes, upgraded, c.master(0))[0]
	stop(syscall.SIGTERM, late)
	install(currentBinary(t), without(c.nodes, late)...)
	master := c.master(0)
	late.start()
	eventually(t, "the master to report the old node", func() error { return master.reports("INFO health", "old_node") })
	if commit != oldrelease.NoGreeting { // which logs no reason
		awaitRefusal(late)
	}
	install(currentBinary(t), late)
	c.settle()
	l.verify()
}

// addPolicyFile gives the nodes a policy in which only the plan allows the whole load.
func (c *cluster) addPolicyFile() {
	path := filepath.Join(c.dir, "policies.conf")
	text := fmt.Sprintf("load n 1/36500d window\nload:pro n %d/36500d window\nlogin n 1/1d ban 1d\n", loadLimit)
	must(c.t, os.WriteFile(path, []byte(text), 0o600))
	for _, n := range c.nodes {
		n.config = append(n.config, fmt.Sprintf("policy-file %q", path))
	}
}

// assignPlans gives the load's identities their plan, and gets them banned in another policy.
func (c *cluster) assignPlans() {
	for i, tag := range c.tags(slotsPerShard) {
		master, id := c.master(i%c.shards), keyOf(tag, planned)
		master.do("CL.ASSIGN %s PLAN pro", id)
		master.do("CL.CHECK %s login 1", id)
		master.do("CL.CHECK %s login 1", id)
	}
}

// checkPlans checks the plans and bans. The load checks the counters.
func (c *cluster) checkPlans() {
	for _, tag := range c.tags(slotsPerShard) {
		eventually(c.t, "the plan and the ban of "+tag, func() (err error) {
			for shard := range c.shards { // all but one answer MOVED
				failure := c.master(shard).reports("CL.USAGE "+keyOf(tag, planned), "\r\npro\r\n", "\r\nban\r\n")
				if failure == nil {
					return nil
				}
				err = errors.Join(err, failure)
			}
			return err
		})
	}
}
