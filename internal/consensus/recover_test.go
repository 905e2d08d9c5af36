package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// startForRecovery starts five voters: the masters a, b and c, and d and e as replicas of a and b.
func startForRecovery(t *testing.T) (*network, []*Member) {
	n := newNetwork(t)
	n.timeout = 20 * time.Second // so that only a recovery replaces a master
	members := n.startVoters("abcde", 5)
	for _, c := range []*cluster.Change{
		{Action: cluster.Replicate, By: idOf("d"), Node: idOf("a")},
		{Action: cluster.Replicate, By: idOf("e"), Node: idOf("b")},
		addSlots("a", 0, 0), addSlots("b", 1, 1), addSlots("c", 2, 2),
	} {
		change(t, members[0], c)
	}
	expect(t, "a[{0 0}] b[{1 1}] c[{2 2}] d[] e[]", members...)
	return n, members
}

const recovered = "a[] b[] c[{2 2}] d[{0 0}] e[{1 1}]"

func recoverAt(t *testing.T, m *Member) {
	t.Helper()
	if err := m.Recover(func() {}); err != nil {
		t.Errorf("%s: %v", letterOf(m), err)
	}
}

// TestRecover: the survivors go on, also after a restart, take in new nodes, and get the old ones back.
func TestRecover(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, members := startForRecovery(t)
		d, e := members[3], members[4]
		for _, letter := range []string{"a", "b", "c"} {
			n.stop(letter)
		}
		var both sync.WaitGroup
		both.Go(func() { recoverAt(t, d) })
		both.Go(func() { recoverAt(t, e) })
		both.Wait()
		recoverAt(t, e)
		expect(t, recovered, d, e)
		if count := e.current.Load().generation() >> tieBreakBits; count != 1 {
			t.Errorf("%d recoveries", count)
		}
		n.stop("d")
		d, f := n.open("d"), n.open("f")
		awaitLeases(t, d)
		if err := f.Meet("he", 5); err != nil {
			t.Fatal(err)
		}
		old := []*Member{n.open("a"), n.open("b"), n.open("c")}
		awaitLeases(t, old...)
		if decides(old[0]) {
			t.Error("the old master decides")
		}
		expect(t, recovered+" f[]", append(old, d, e, f)...)
	})
}

// TestRecoveryOverridesOldMajority: the old nodes were only cut off, and went on. They step down as soon
// as they are in touch with a survivor.
func TestRecoveryOverridesOldMajority(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, members := startForRecovery(t)
		n.partition("de")
		recoverAt(t, members[4])
		for slot := 10; slot < 30; slot++ {
			change(t, members[0], addSlots("a", slot, slot))
		}
		n.partition("")
		expect(t, recovered, members...)
		awaitLeases(t, members...)
	})
}

// TestRivalRecoveries: of two recoveries on different sides of a partition, all nodes choose the same.
func TestRivalRecoveries(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.startVoters("abc", 3)[:2]
		n.stop("c")
		n.partition("a")
		for i, m := range members {
			recoverAt(t, m)
			change(t, m, addSlots(letterOf(m), 0, i))
		}
		n.partition("")
		await(t, "both have one map", func() bool { return describe(members[0]) == describe(members[1]) })
		awaitLeases(t, members...)
	})
}

// TestRecoveryTakesLatestMap: the survivor that declares the recovery has missed a change.
func TestRecoveryTakesLatestMap(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, members := startForRecovery(t)
		n.stop("d")
		change(t, members[4], addSlots("b", 5, 5))
		for _, letter := range []string{"a", "b", "c"} {
			n.stop(letter)
		}
		d := n.open("d")
		recoverAt(t, d)
		expect(t, "a[] b[] c[{2 2}] d[{0 0}] e[{1 1} {5 5}]", d, members[4])
	})
}

// TestNoRecoveryWithMajority: then the command is a forced failover, which only a replica can ask for.
func TestNoRecoveryWithMajority(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, b, d := startWithReplica(t)
		if err := n.members[1].Recover(nil); fmt.Sprint(err) != "ERR You should send CLUSTER FAILOVER to a replica" {
			t.Error(err)
		}
		recoverAt(t, d)
		expect(t, "a[] b[] c[] d[{0 9}]", b, d)
		if d.current.Load().Recovery != nil {
			t.Error("the cluster was recovered")
		}
	})
}

// TestRecoverWithoutLog: the only voter has lost its Raft directory. Then it crashes while it resets that.
func TestRecoverWithoutLog(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.startVoters("ab", 1)[0]
		n.stop("b")
		change(t, a, addSlots("a", 0, 9))
		n.stop("a")
		if err := os.RemoveAll(a.folder()); err != nil {
			t.Fatal(err)
		}
		a, b := n.open("a"), n.open("b")
		recoverAt(t, b)
		expect(t, "a[{0 9}] b[]", a, b)
		n.stop("a")
		n.stop("b")
		r := *a.current.Load()
		r.Map, r.ResetsLog = r.Recovery.Map, true
		if err := errors.Join(a.learn(&r), os.RemoveAll(filepath.Join(a.folder(), "snapshots"))); err != nil {
			t.Fatal(err)
		}
		a = n.open("a")
		await(t, "a decides", func() bool { return decides(a) })
	})
}

// TestSlowSurvivorIsNotLost: a second command comes while a survivor is still entering the generation.
func TestSlowSurvivorIsNotLost(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, members := startForRecovery(t)
		d, e := members[3], members[4]
		for _, letter := range []string{"a", "b", "c"} {
			n.stop(letter)
		}
		if err := errors.Join(e.begins(t.Context()), d.restoreMajority(t.Context(), idOf("d"))); err != nil {
			t.Fatal(err)
		}
		await(t, "d has entered it", func() bool { return d.group.Load().generation > 0 })
		g := d.group.Load()
		if err := d.tryRecovery(t.Context(), idOf("d")); err != errRetry || g.ctx.Err() != nil {
			t.Errorf("d recovers once more, without e: %v", err)
		}
		e.ends()
		expect(t, recovered, d, e)
	})
}
