package consensus

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// TestOnlyVotersConfirm: a leader that reaches only a node without a vote grants no lease, although it
// has not stepped down yet.
func TestOnlyVotersConfirm(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.timeout = testPatience
		leader, others := leaderOf(t, n.startVoters("abcd", 3))
		g := leader.group.Load()
		i := slices.IndexFunc(others, func(m *Member) bool { return !strings.Contains(voters(leader), letterOf(m)) })
		n.partition(letterOf(leader) + letterOf(others[i]))
		if g.isConfirmed(g.raft.CurrentTerm(), bootTime()) {
			t.Error("one voter of three confirms the leader")
		}
	})
}

// TestLongLeaseOutlivesLeader: a leader with a short timeout waits for a lease that the one before has
// granted to a master with a long one.
func TestLongLeaseOutlivesLeader(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.openWith("a", func(o *Options) { o.NodeTimeout = func() time.Duration { return 4 * time.Second } })
		b, c := n.open("b"), n.open("c")
		if err := errors.Join(b.Meet("ha", 1), c.Meet("ha", 1)); err != nil {
			t.Fatal(err)
		}
		change(t, a, addSlots("a", 0, 9))
		change(t, b, &cluster.Change{Action: cluster.Replicate, By: idOf("b"), Node: idOf("a")})
		await(t, "all vote, and know a's lease", func() bool {
			return voters(b)+voters(c) == "abcabc" && b.find(idOf("a")).Lease == 4*time.Second
		})
		n.partition("a")
		await(t, "b decides", func() bool { return decides(b) })
		if decides(a) {
			t.Error("two decide")
		}
	})
}

// TestLeaseAfterCatchingUp: a node that was stopped or cut off may decide only with what it has missed.
func TestLeaseAfterCatchingUp(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		leader, others := leaderOf(t, n.startVoters("abc", 3))
		away, letter := others[0], letterOf(others[0])
		for slot, restarts := range []bool{false, true} {
			n.setCut(letter, true)
			await(t, "its lease ends", func() bool { return !away.MayDecide() })
			change(t, leader, addSlots("a", slot, slot))
			if restarts {
				n.stop(letter)
				away = n.open(letter)
			}
			n.setCut(letter, false)
			awaitLeases(t, away)
			if known, _ := away.Map(); known.Owner(slot) == nil {
				t.Errorf("restart %t: it decides by an old map", restarts)
			}
		}
	})
}

// TestStepDown: the leader hands over to a voter that is up.
func TestStepDown(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.timeout = testPatience
		members := n.startVoters("abcde", 5)
		n.stop("b")
		members = slices.Delete(members, 1, 2)
		if leader, _ := leaderOf(t, members); !leader.StepDown(t.Context()) || leader.group.Load().raft.State() != raft.Follower {
			t.Error("the leader has not handed over")
		}
		if only := newNetwork(t).startVoters("ab", 1)[0]; !only.StepDown(t.Context()) || voters(only) != "b" {
			t.Error("the only voter has not handed over")
		}
	})
}

// TestNoEntryWithoutEffect: changes that leave the map as it is are answered without the log.
func TestNoEntryWithoutEffect(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.timeout = testPatience
		members := n.startVoters("ab", 1)
		b, log := members[1], members[0].group.Load().raft
		slots := []cluster.Range{{First: 1, Last: 1}}
		before := log.LastIndex()
		const rounds = 20
		for range rounds {
			if err := b.Change(&cluster.Change{Action: cluster.DelSlots, Slots: slots}); fmt.Sprint(err) != "ERR Slot 1 is already unassigned" {
				t.Fatal(err)
			}
			change(t, b, &cluster.Change{Action: cluster.Stable, Slots: slots})
			change(t, b, &cluster.Change{Action: cluster.BumpEpoch, By: idOf("a")})
		}
		if entries := log.LastIndex() - before; entries >= rounds {
			t.Errorf("%d entries", entries)
		}
		if known, _ := b.Map(); known.Node(idOf("a")).Epoch != known.Epoch {
			t.Error("the first BUMPEPOCH had no effect")
		}
	})
}
