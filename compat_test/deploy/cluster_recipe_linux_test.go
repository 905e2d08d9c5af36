package deploy_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestRecipeCluster starts the nodes of the manual's recipe. The cluster forms by itself, and loses nothing when
// its master is killed, and then all its nodes.
func TestRecipeCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	nodes, _ := f.startThreeNodes(func(int) string { return "127.0.0.1" })
	masters, _ := f.awaitRoles(1, 2)
	f.awaitVoters(3)
	f.wantOutput("myself,master", `on "$NODE" CLUSTER NODES`, "NODE="+nodes[0].Address)
	call := harness.CodeBlocks(t, "operate/cluster.md", "Creating a cluster", 1)[0]
	// The step's key is one of the fleet's, whose calls are counted.
	f.wantOutput("0\n16\n15\n-1\n2\n", strings.Replace(call, "user:1", "other:1", 1), "NODE="+nodes[1].Address)
	f.spend()
	f.lose(masters[0])
	f.spend()
	f.lose(f.nodes...)
	for _, n := range nodes {
		n.start()
	}
	f.awaitRoles(1, 2)
	f.wantExact()
}

// TestRecipeResharding adds a master with a replica, and removes both again.
func TestRecipeResharding(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	first := f.create(0, passwordLines)[0] // it has the slots that the page moves
	f.spend()
	added, replica := f.addNode(t.TempDir(), passwordLines), f.addNode(t.TempDir(), passwordLines)
	variables := []string{"NODE=" + first.Address, "NEW=" + added.Address}
	steps := harness.CodeBlocks(t, "operate/cluster.md", "Resharding", 3)
	f.wantOutput(nodeAdded, steps[0], variables...)
	f.addReplica(replica, added)
	f.run(steps[1], variables...)
	harness.WaitFor(t, "the job has ended", func() bool { return strings.Contains(f.run(steps[2], variables...), "state\ncompleted") })
	f.awaitRoles(4, 1)
	f.spend()

	remove := harness.CodeBlocks(t, "operate/cluster.md", "Removing a master", 1)[0]
	f.run(steps[1], "NEW="+first.Address)
	withoutSlots := regexp.MustCompile("(?m)^" + added.id() + " .* connected$")
	harness.WaitFor(t, "the slots are back", func() bool { return withoutSlots.MatchString(first.do("CLUSTER", "NODES")) })
	for _, n := range []*managedNode{replica, added} {
		f.wantOutput(nodeDeleted, remove, "NODE="+first.Address, "OLD_ID="+n.id())
		f.lose(n)
	}
	f.awaitRoles(3, 0)
	f.wantExact()
}

func TestRecipeImport(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	old := newFleet(t)
	old.password = "OTHER"
	source := old.add(t.TempDir(), "--requirepass", old.password)
	old.spend()
	f := newFleet(t)
	f.admitted = old.admitted
	f.create(0, passwordLines)
	backup := t.TempDir()
	old.run(backupSteps(t, "One master", 1), "NODE="+source.Address, "FILE="+backup+"/old.rdb")
	f.importBackup(backup)
	f.wantExact()
}

// TestRecipeFailingDisk checks only the commands, on disks that work.
func TestRecipeFailingDisk(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	master := f.create(1, passwordLines)[0]
	f.spend()
	const healthy = "Cluster of 6 nodes"
	want, replica := []string{healthy, "OK", healthy}, master.replica()
	steps := harness.CodeBlocks(t, "operate/persistence.md", "Recovering from a full disk", 2)
	steps[0] = strings.TrimSpace(steps[0]) + " || true" // a replica may still be reconnecting
	for i, step := range append(steps, steps[0]) {
		f.wantOutput(want[i], step, "NODE="+master.Address, "REPLICA="+replica.Address)
	}
	f.wantExact()
}
