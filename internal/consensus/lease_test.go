package consensus

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// startWithReplica starts three masters, of which b has slots and d as its replica.
func startWithReplica(t *testing.T) (n *network, b, d *Member) {
	t.Helper()
	n = newNetwork(t)
	members := n.start("abcd")
	b, d = members[1], members[3]
	for _, each := range []*cluster.Change{addSlots("b", 0, 9), {Action: cluster.Replicate, By: idOf("d"), Node: idOf("b")}} {
		change(t, members[0], each)
	}
	expect(t, "a[] b[{0 9}] c[] d[]", members...)
	for _, m := range []*Member{b, d} {
		eventually(t, idOf("b"), func() string {
			known, _ := m.Map()
			return known.Node(idOf("d")).Master
		})
	}
	for _, m := range members[:3] {
		eventually(t, "abc", func() string { return voters(m) })
	}
	return n, b, d
}

// decides reports whether a member acts as the owner of b's slots.
func decides(m *Member) bool {
	known, self := m.Map()
	owner := known.Owner(0)
	return owner != nil && owner.ID == self && m.MayDecide()
}

// expectTerms checks that what leaders have done because a node had no lease is void under the next leader, which may have granted it one.
func expectTerms(t *testing.T, m *Member) {
	t.Helper()
	g, found := m.group.Load(), 0
	for index := range g.raft.LastIndex() {
		var entry raft.Log
		var c cluster.Change
		if g.store.GetLog(index+1, &entry) != nil || json.Unmarshal(entry.Data, &c) != nil {
			continue // it is one of raft's own
		}
		if c.Action == cluster.Fail || c.Action == cluster.Promote && !c.Yielded {
			if found++; c.Term != entry.Term {
				t.Errorf("%s in term %d: it holds in term %d", c.Action, entry.Term, c.Term)
			}
		}
	}
	if found == 0 {
		t.Error("no leader has done anything")
	}
}

// TestReplicaTakesOver: if a master is cut off, its replica decides instead, and at no time do both. When the master is back, it follows.
func TestReplicaTakesOver(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, b, d := startWithReplica(t)
		eventually(t, "b decides", func() string {
			if decides(b) {
				return "b decides"
			}
			return "nobody"
		})
		n.setCut("b", true)
		for began := time.Now(); !decides(d); time.Sleep(time.Millisecond) {
			if time.Since(began) > testPatience {
				t.Fatal("nobody takes over from b")
			}
		}
		if decides(b) {
			t.Fatal("two decide")
		}
		expect(t, "a[] b[] c[] d[{0 9}]", d)
		if known, _ := d.Map(); !known.Node(idOf("b")).Failed {
			t.Error("b is not said to have failed")
		}
		n.setCut("b", false)
		eventually(t, "b follows d", func() string {
			known, _ := b.Map()
			if node := known.Node(idOf("b")); node.Master == idOf("d") && !node.Failed && b.MayDecide() {
				return "b follows d"
			}
			return "something else"
		})
		expectTerms(t, b)
	})
}

// TestHandOver: a master that ends hands over to its replica first, and others have nobody to hand over to.
func TestHandOver(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, b, d := startWithReplica(t)
		if !b.HandOver(t.Context()) || !decides(d) {
			t.Error("nobody has taken over")
		}
		if n.members[portOf("c")].HandOver(t.Context()) {
			t.Error("somebody has taken over from a node without slots")
		}
	})
}

// TestMinority: a node that reaches no majority stops deciding, and says so. Nor does it say that it has no keys: its replica may have them.
func TestMinority(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, b, _ := startWithReplica(t)
		n.setCut("a", true)
		n.setCut("c", true)
		eventually(t, "down", func() string {
			if b.MayDecide() {
				return "up"
			}
			return "down"
		})
		if err := b.vacate(t.Context(), &vacancy{Slot: 5}); err == nil || !strings.Contains(err.Error(), "may not decide now") {
			t.Errorf("b is asked whether it has keys: %v", err)
		}
		if err := b.takeIn(t.Context(), &Cargo{Job: "j"}); err == nil || !strings.Contains(err.Error(), "may not decide now") {
			t.Errorf("b is sent keys: %v", err)
		}
		n.logs("b", lostLease)
		eventually(t, "ac", func() (silent string) {
			for _, id := range slices.Sorted(slices.Values(b.Silent())) {
				silent += id[:1]
			}
			return silent
		})
		n.setCut("a", false)
		n.setCut("c", false)
		n.logs("b", backLease)
	})
}

// TestTakeOver: a replica takes over at once from a master that yields, and from one that does not, only when its lease is over.
func TestTakeOver(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		_, b, d := startWithReplica(t)
		caughtUp := int64(0)
		catchUp := func(_ context.Context, end Ending) error {
			caughtUp = end.Offset
			if decides(b) {
				t.Error("b decides after it has yielded")
			}
			return nil
		}
		if err := d.TakeOver(false, catchUp, func() {}); err != nil || caughtUp != 7 || !decides(d) {
			t.Fatalf("%v; caught up to %d, decides %t", err, caughtUp, decides(d))
		}
		if err := d.TakeOver(false, catchUp, nil); err == nil || !strings.HasPrefix(err.Error(), "ERR You should send") {
			t.Error(err)
		}
		expect(t, "a[] b[] c[] d[{0 9}]", b)
		if err := b.TakeOver(true, nil, func() {}); err != nil || decides(d) || !decides(b) {
			t.Errorf("forced: %v; the old master decides: %t, the new one: %t", err, decides(d), decides(b))
		}
		expectTerms(t, b)
	})
}

// TestTakeOverIsOutdated: a planned takeover fails if the master has gone on meanwhile. And a node whose map says that it follows another has
// nothing to hand over, even if its server still acts as a master.
func TestTakeOverIsOutdated(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		_, b, d := startWithReplica(t)
		if a := d.yield(t.Context()); a.err() == nil {
			t.Error("a replica says that it stops deciding")
		}
		goesOn := func(context.Context, Ending) error {
			return b.Change(&cluster.Change{Action: cluster.Resume, By: idOf("b")})
		}
		if err := d.TakeOver(false, goesOn, nil); err == nil || !strings.Contains(err.Error(), "has gone on in the meantime") {
			t.Errorf("b has gone on, and d takes over: %v", err)
		}
	})
}

// TestRestart: a node that has started decides only after the log says so, and tells the leader that it is new.
func TestRestart(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n, b, d := startWithReplica(t)
		before, _ := b.Map()
		n.stop("d")
		d = n.open("d")
		eventually(t, "d goes on", func() string {
			known, _ := b.Map()
			if known.Node(idOf("d")).Since > before.Index && d.MayDecide() {
				return "d goes on"
			}
			return "nothing new of d"
		})
		if d.report(time.Second).IsNew {
			t.Error("d has a lease, and says that it has had none")
		}
		eventually(t, "new", func() string {
			d.lease.use(func(rules *cluster.Lease) { *rules = cluster.NewLease() })
			if d.report(time.Second).IsNew {
				return "new"
			}
			return "old"
		})
	})
}
