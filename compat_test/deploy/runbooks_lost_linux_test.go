package deploy_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// expectLoss restarts the count for the keys of a master whose only copy is about to be lost.
func (f *fleet) expectLoss(master *managedNode) {
	keys := master.keys()
	for key := range fleetKeys {
		if slices.Contains(keys, fleetKey(key)) {
			f.admitted[key] = 0
		}
	}
}

// replaceMasters gives the slots of lost masters, which had no replicas, to new nodes.
func (f *fleet) replaceMasters(ids ...string) {
	f.t.Helper()
	for _, id := range ids {
		empty := f.addNode(f.t.TempDir(), passwordLines)
		f.run(strings.Join(runbook(f.t, "A lost master without a replica", 4)[:3], ""),
			"NODE="+f.nodes[0].Address, "NEW="+empty.Address, "OLD_ID="+id)
	}
}

func TestRunbookDamagedRaftLog(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	damaged := f.create(0, passwordLines)[0]
	f.spend()
	damaged.Stop(os.Interrupt)
	harness.WriteText(t, filepath.Join(damaged.dir, "nodes.conf.raft", "log.db"), "damaged")
	steps := runbook(t, "A damaged Raft log", 2)
	f.run(steps[0], "DIR="+damaged.dir)
	damaged.start()
	f.run(steps[1], "REPAIRED="+damaged.Address)
	f.awaitRoles(3, 0)
	f.wantExact()
}

// TestRunbookReplaceLostNode: a master comes back at once on its address with an empty disk. Once
// it is a replica, it has the keys.
func TestRunbookReplaceLostNode(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	masters := f.create(1, passwordLines)
	f.spend()
	lost := masters[0]
	id, replica := lost.id(), lost.replica()
	f.lose(lost)
	if err := os.RemoveAll(lost.dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(lost.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	lost.start()
	f.wantOutput(nodeAdded, strings.Join(append(runbook(t, "A lost node", 2), runbook(t, "Adding a replica", 2)...), ""),
		"NODE="+masters[1].Address, "OLD_ID="+id, "NEW="+lost.Address, "MASTER_ID="+replica.id())
	f.awaitRoles(3, 3)
	f.spend()
	lost.do("CLUSTER", "FAILOVER")
	f.wantExact()
}

// TestRunbookLostMaster: the slots are served again, and a backup brings their keys back.
func TestRunbookLostMaster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	f := newFleet(t)
	lost := f.create(0, passwordLines)[0]
	f.spend()
	f.moveSlot(f.nodes[1], lost) // CLUSTER NODES has another form for a single slot
	id, backup := lost.id(), f.backUp(lost.Address)
	f.lose(lost)
	f.replaceMasters(id)
	f.awaitRoles(3, 0)
	files, _ := filepath.Glob(filepath.Join(backup, "*"+id+".rdb"))
	if len(files) != 1 {
		t.Fatalf("the lost master's files in the backup: %q", files)
	}
	steps, added := runbook(t, "A lost master without a replica", 4), f.nodes[len(f.nodes)-1]
	f.wantOutput("restored ", steps[3], "NODE="+f.nodes[0].Address, "FILE="+files[0])
	f.addReplica(f.addNode(t.TempDir(), passwordLines), added)
	f.awaitRoles(3, 1)
	f.wantExact()
}

// createWithVotingMasters starts three masters with a replica each, so that the masters are three of
// the five voters. If all six nodes joined at once, any of them could be the one without a vote.
func (f *fleet) createWithVotingMasters() []*managedNode {
	f.t.Helper()
	masters := f.create(0, passwordLines)
	for _, master := range masters {
		f.addReplica(f.addNode(f.t.TempDir(), passwordLines), master)
	}
	f.awaitRoles(3, 3)
	f.awaitVoters(5)
	return masters
}

// loseMajority kills nodes and waits until the others have stopped serving. It returns their IDs.
func (f *fleet) loseMajority(nodes ...*managedNode) (ids []string) {
	f.t.Helper()
	for _, n := range nodes {
		ids = append(ids, n.id())
	}
	f.lose(nodes...)
	for _, n := range f.nodes {
		harness.WaitFor(f.t, "the cluster is down", func() bool { return n.says("cluster_state:fail", "CLUSTER", "INFO") })
	}
	return ids
}

// TestRunbookLostMajority loses three of five voters, or two of three.
func TestRunbookLostMajority(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	steps := runbook(t, "Recovering a lost majority", 3)
	listNodes, takeOver, listUnserved, awaitService := steps[0], steps[1], statusStep(t, "--json"), steps[2]
	forget := strings.Join(runbook(t, "A lost node", 2), "")
	const unserved = "No replica has taken over"

	t.Run("all masters are replaced", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		masters := f.createWithVotingMasters()
		f.spend()
		ids := f.loseMajority(masters...)
		node := "NODE=" + f.nodes[0].Address
		harness.WaitFor(t, "the missing nodes are flagged", func() bool { return strings.Contains(f.run(listNodes, node), "fail?") })
		if out := f.run(takeOver+listUnserved+awaitService, node); !strings.HasPrefix(out, "OK\n") || strings.Contains(out, unserved) {
			t.Fatalf("the recovery printed %q", out)
		}
		for _, id := range ids {
			f.run(forget, node, "OLD_ID="+id)
		}
		f.spend()
		f.addReplica(f.addNode(t.TempDir(), passwordLines), f.nodes[0])
		f.awaitRoles(3, 1)
		f.rollingRestart()
		f.awaitRoles(3, 1)
		f.wantExact()
	})

	t.Run("the survivors have restarted", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		masters := f.createWithVotingMasters()
		f.spend()
		f.loseMajority(masters...)
		for _, n := range f.nodes {
			n.Stop(os.Interrupt)
			n.start()
		}
		for _, n := range f.nodes {
			f.run(takeOver, "NODE="+n.Address)
		}
		f.wantExact()
	})

	t.Run("one master is left", func(t *testing.T) {
		t.Parallel()
		f := newFleet(t)
		masters := f.create(0, passwordLines)
		f.spend()
		f.expectLoss(masters[0])
		f.expectLoss(masters[1])
		ids := f.loseMajority(masters[:2]...)
		node := "NODE=" + masters[2].Address
		f.run(takeOver, node)
		if out := f.run(listUnserved, node); strings.Count(out, unserved) != len(ids) || !strings.Contains(out, "#a-lost-master-without") {
			t.Fatalf("status printed %s", out)
		}
		f.replaceMasters(ids...)
		f.run(awaitService, node)
		f.awaitRoles(3, 0)
		f.wantExact()
		masters[0].start() // forgotten nodes that return must not serve their old slots
		masters[1].start()
		f.wantExact()
	})

	// The old masters are a majority of the old voters, and their keys still have tokens.
	for name, script := range map[string]string{
		"in turn": "for NODE in $SURVIVORS; do\n" + takeOver + "done",
		"at once": "jobs=; for NODE in $SURVIVORS; do {\n" + takeOver + `} & jobs="$jobs $!"; done
			for job in $jobs; do wait $job; done`,
	} {
		t.Run("all masters return after takeovers "+name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			masters := f.createWithVotingMasters()
			f.spend()
			f.loseMajority(masters...)
			survivors := "SURVIVORS="
			for _, n := range f.nodes {
				survivors += " " + n.Address
			}
			f.run(script, survivors)
			f.wantExact()
			for _, n := range masters {
				n.start()
			}
			for _, n := range masters {
				harness.WaitFor(t, "the old master is a replica", func() bool {
					f.offer(allFleetKeys())
					return n.says("master_link_status:up", "INFO", "replication")
				})
			}
			f.awaitRoles(3, 3)
			masters[0].do("CLUSTER", "FAILOVER")
			f.wantExact()
		})
	}
}
