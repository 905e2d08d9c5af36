package consensus

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// TestHandOverGoesByDisks of the replicas b and c.
func TestHandOverGoesByDisks(t *testing.T) {
	t.Parallel()
	fine, failing := cluster.Report{IsCopy: true}, cluster.Report{IsCopy: true, DiskFails: true}
	refusing := cluster.Report{IsCopy: true, DiskFails: true, Refuses: true}
	for name, row := range map[string]struct {
		b, c  cluster.Report
		cut   string
		owner string
	}{
		"the first is healthy":     {b: fine, c: failing, owner: "b"},
		"the second is healthy":    {b: failing, c: fine, owner: "c"},
		"one would decide":         {b: refusing, c: failing, owner: "c"},
		"none would decide":        {b: refusing, c: refusing, owner: "a"},
		"the healthy has no keys":  {b: cluster.Report{}, c: failing, owner: "c"},
		"the healthy is not there": {b: fine, c: failing, cut: "b", owner: "c"},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				n := newNetwork(t)
				members := []*Member{n.open("a")}
				for letter, report := range map[string]cluster.Report{"b": row.b, "c": row.c} {
					m := n.openWith(letter, func(o *Options) {
						o.Report = func() cluster.Report {
							r := report
							r.Index = n.indexOf(portOf(letter))
							return r
						}
					})
					if err := m.Meet("ha", 1); err != nil {
						t.Fatal(err)
					}
					change(t, m, &cluster.Change{Action: cluster.Replicate, By: idOf(letter), Node: idOf("a")})
					members = append(members, m)
				}
				a := members[0]
				change(t, a, addSlots("a", 0, 9))
				await(t, "all vote", func() bool { return len(voters(a)) == 3 })
				awaitLeases(t, members...)
				if row.cut != "" {
					n.setCut(row.cut, true)
				}
				handed := a.HandOver(t.Context())
				if known, _ := a.Map(); handed != (row.owner != "a") || known.Owner(0).ID != idOf(row.owner) {
					t.Fatalf("handed over: %t; %s", handed, describe(a))
				}
				if handed {
					return
				}
				b, catchUp := n.members[portOf("b")], func(context.Context, Ending) error { return nil }
				if err := b.TakeOver(false, catchUp, func() {}); !errors.Is(err, errWouldRefuse) {
					t.Error("CLUSTER FAILOVER: ", err)
				}
				if err := b.TakeOver(true, catchUp, func() {}); err != nil {
					t.Error("CLUSTER FAILOVER FORCE: ", err)
				}
			})
		})
	}
}

// TestIsReplaced: a master that hears nothing more from the Raft log learns it from its replica.
func TestIsReplaced(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		_, b, d := startWithReplica(t)
		if b.IsReplaced(t.Context()) {
			t.Fatal("b is replaced from the start")
		}
		if err := b.group.Load().raft.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		await(t, "d decides", func() bool { return decides(d) })
		if known, self := b.Map(); !known.Node(self).IsMaster() || !b.IsReplaced(t.Context()) {
			t.Error("b does not find out, or has heard it from the log: ", describe(b))
		}
	})
}

// TestEachYieldGetsItsWholeTime: the timeout of one handover does not end the pause of the next, and the
// clients go on even if that one fails.
func TestEachYieldGetsItsWholeTime(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var failure error
		resumed := make(chan time.Time, 2)
		a := newNetwork(t).openWith("a", func(o *Options) {
			o.Yield = func(context.Context) (Ending, error) { return Ending{}, failure }
			o.Resume = func() { resumed <- time.Now() }
		})
		for _, second := range []error{nil, errors.New("ERR not paused")} {
			failure = nil
			a.yield(t.Context())
			time.Sleep(yieldTime - time.Millisecond)
			failure = second
			began := time.Now()
			a.yield(t.Context())
			if pause := (<-resumed).Sub(began); pause != yieldTime {
				t.Fatalf("with the error %v, the second pause has ended after %v", second, pause)
			}
		}
	})
}
