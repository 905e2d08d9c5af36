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

	"github.com/cellserver/cellserver/internal/oldrelease"
	"github.com/cellserver/cellserver/internal/testenv"
)

// releaseWithoutStrings is 0.2.0, the oldest release from which a cluster upgrades. It has no policies either.
const releaseWithoutStrings = "09dd83c"

// Like all clusters here, this one has a password and replication users with minimal permissions.
func TestRollingUpgrade(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	t.Run("same version", func(t *testing.T) { testRollingUpgrade(t, currentBinary(t), true, true) })
	for prefix, commit := range map[string]string{"": oldrelease.Last, "0.2.0 ": releaseWithoutStrings} {
		for name, oldLeads := range map[string]bool{"old leader": true, "new leader": false} {
			t.Run(prefix+name, func(t *testing.T) {
				testRollingUpgrade(t, oldrelease.Server(t, commit), oldLeads, commit != releaseWithoutStrings)
			})
		}
	}
}

// testRollingUpgrade stops halfway to use the mixed cluster under an old or a new leader. In the end it
// goes back to the old version, unless that has no strings.
func testRollingUpgrade(t *testing.T, old string, oldLeads, oldHasStrings bool) {
	t.Parallel()
	leaderBinary := currentBinary(t)
	if oldLeads {
		leaderBinary = old
	}
	c := newCluster(t, settings{shards: 3, replicas: 1, appendfsync: "everysec"})
	for _, n := range c.nodes {
		n.binary, n.config = old, append(n.config, "cluster-node-timeout 2000")
	}
	var others []kind
	if oldHasStrings {
		others = append(slices.Clone(stringKinds), planned)
		c.addPolicyFile()
	}
	c.create()
	if oldHasStrings {
		c.assignPlans()
	}
	l := c.startLoad(others...)
	l.lossless.Store(true)
	check := func() {
		t.Helper()
		c.settle()
		l.verify()
		if oldHasStrings {
			c.checkPlans()
		}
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
	if !oldHasStrings {
		c.checkStringsStay(c.master(1), c.master(0), c.tags(slotsPerShard + 1)[slotsPerShard*c.shards+1])
		check()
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
	if oldHasStrings && old != currentBinary(t) {
		install(old, c.nodes...)
	}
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

// checkStringsStay tries both ways of moving a slot with strings to a node that knows only TATs. The
// slot is the source's, and has no keys yet.
func (c *cluster) checkStringsStay(source, old *node, tag string) {
	slot, keys := slotOf(tag), []string{keyOf(tag, bucket), keyOf(tag, sliding), keyOf(tag, counter)}
	count := func(want int) {
		for _, key := range keys {
			if got, _ := ordinalOf(key, quotaLimit, source.do("%s", callOn(key, quotaLimit))); got != want {
				c.t.Fatalf("%s has counted %d calls, want %d", key, got, want)
			}
		}
	}
	count(1)
	old.do("CLUSTER MIGRATION IMPORT %d %d", slot, slot)
	for _, n := range []*node{source, old} {
		eventually(c.t, "the job to fail", func() error { return n.reports("CLUSTER MIGRATION STATUS ALL", "it has an older version") })
	}
	count(2)

	old.do("CLUSTER SETSLOT %d IMPORTING %s", slot, source.id)
	source.do("CLUSTER SETSLOT %d MIGRATING %s", slot, old.id)
	for _, key := range keys[1:] {
		_, err := source.try("MIGRATE %s %d %s 0 5000 AUTH2 migrate-%v %s", old.ip, c.network.port, key, source, password)
		if !strings.Contains(fmt.Sprint(err), "an older version") {
			c.t.Fatalf("MIGRATE of %s: %v", key, err)
		}
	}
	if _, err := old.try("CLUSTER SETSLOT %d NODE %s", slot, old.id); !strings.Contains(fmt.Sprint(err), "still hold keys") {
		c.t.Fatalf("the slot is given away with strings left: %v", err)
	}
	source.do("CLUSTER SETSLOT %d STABLE", slot)
	old.do("CLUSTER SETSLOT %d STABLE", slot)
	count(3)
}
