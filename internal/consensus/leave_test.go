package consensus

import (
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestOthersOutlastLeaver: however a node leaves, the others never miss a lease and can change the map.
func TestOthersOutlastLeaver(t *testing.T) {
	t.Parallel()
	testenv.DefaultCases(t, "leader of three/shutdown", "leader of three/forget", "follower of three/soft reset", "only voter/hard reset")
	reset := func(hard bool) func(t *testing.T, leaver, other *Member) {
		return func(t *testing.T, leaver, _ *Member) {
			if err := leaver.Reset(hard); err != nil {
				t.Fatal(err)
			}
		}
	}
	ways := map[string]func(t *testing.T, leaver, other *Member){
		"soft reset": reset(false),
		"hard reset": reset(true),
		"forget": func(t *testing.T, leaver, other *Member) {
			change(t, other, &cluster.Change{Action: cluster.Forget, By: idOf(letterOf(other)), Node: idOf(letterOf(leaver))})
		},
		"shutdown": func(t *testing.T, leaver, _ *Member) { leaver.StepDown(t.Context()) },
	}
	for _, row := range []struct {
		name, nodes, down string
		voters            int
		leaver            string // a leads
	}{
		{"only voter", "ab", "", 1, "a"},
		{"non-voter", "ab", "", 1, "b"},
		{"leader of three", "abc", "", 3, "a"},
		{"follower of three", "abc", "", 3, "b"},
		{"leader of four", "abcd", "", 3, "a"},
		{"leader beside a dead voter", "abc", "c", 3, "a"},
		{"follower beside a dead voter", "abc", "c", 3, "b"},
	} {
		for way, leave := range ways {
			if row.down != "" && way == "shutdown" {
				continue // the node stays in the map, so one of three is left
			}
			testenv.Run(t, row.name+"/"+way, func(t *testing.T) {
				inFakeTime(t, func(t *testing.T) {
					n := newNetwork(t)
					others := n.startVoters(row.nodes, row.voters)
					leaver := others[portOf(row.leaver)-1]
					if row.down != "" {
						n.stop(row.down)
					}
					time.Sleep(3 * n.timeout)
					others = slices.DeleteFunc(others, func(m *Member) bool { return m == leaver || letterOf(m) == row.down })
					leave(t, leaver, others[0])
					n.stop(row.leaver)
					expectLeasesFor(t, 5*n.timeout, others...)
					change(t, others[0], addSlots(letterOf(others[0]), 1, 1))
				})
			})
		}
	}
}

func expectLeasesFor(t *testing.T, span time.Duration, members ...*Member) {
	t.Helper()
	for began := time.Now(); time.Since(began) < span; time.Sleep(10 * time.Millisecond) {
		for _, m := range members {
			if !m.MayDecide() {
				t.Fatalf("%s has no lease after %v", letterOf(m), time.Since(began))
			}
		}
	}
}

// TestOnlyVoterStaysWithoutSuccessor: a node that is down gets no vote, so the leader can restart alone.
func TestOnlyVoterStaysWithoutSuccessor(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.startVoters("ab", 1)[0]
		n.stop("b")
		time.Sleep(time.Millisecond) // or its last answer would be from this very instant
		if a.StepDown(t.Context()) || voters(a) != "a" {
			t.Errorf("it has handed over, and the voters are %s", voters(a))
		}
		n.stop("a")
		awaitLeases(t, n.open("a"))
	})
}

// TestRefusedForgetKeepsLeader: a leader that cannot be forgotten does not hand over.
func TestRefusedForgetKeepsLeader(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		members := newNetwork(t).startVoters("ab", 1)
		a, b := members[0], members[1]
		change(t, b, &cluster.Change{Action: cluster.Replicate, By: idOf("b"), Node: idOf("a")})
		err := b.Change(&cluster.Change{Action: cluster.Forget, By: idOf("b"), Node: idOf("a")})
		if err == nil || err.Error() != "ERR Can't forget my master!" || voters(a) != "a" {
			t.Errorf("%v, and the voters are %s", err, voters(a))
		}
	})
}

// A node that was just reset can still be asked on an open link. Its answer must send the asker on to
// another node, or the next CLUSTER RESET fails.
func TestResetNodeSendsChangesOn(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		d := newNetwork(t).start("abcd")[3]
		if err := d.Reset(false); err != nil {
			t.Fatal(err)
		}
		for _, relayed := range []bool{false, true} {
			if a := d.answer(&request{Change: &cluster.Change{Action: cluster.Forget, Node: idOf("c")}, Relayed: relayed}); !a.NoLeader {
				t.Errorf("relayed %t: %v", relayed, a.err())
			}
		}
	})
}
