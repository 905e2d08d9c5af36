package consensus

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// beginJob has slots move from a to b.
func beginJob(t *testing.T, m *Member, first, last int) {
	t.Helper()
	change(t, m, &cluster.Change{Action: cluster.Begin, Jobs: []cluster.Job{{ID: "j", From: idOf("a"), To: idOf("b"), Slots: []cluster.Range{{First: first, Last: last}}}}})
}

// stateOf returns how a job stands, as a member knows it.
func stateOf(m *Member) func() string {
	return func() string {
		known, _ := m.Map()
		job := known.Job("j")
		return fmt.Sprintf("%s %s", job.State, job.Why)
	}
}

// TestMoveSlots: slots move with their keys, whichever node is asked for it, and all know when that is done.
func TestMoveSlots(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.timeout = testPatience // a node that seems to have failed would end the job
		members := n.start("abc")
		change(t, members[0], addSlots("a", 0, 99))
		beginJob(t, members[2], 10, 27)
		for _, m := range members {
			eventually(t, "done ", stateOf(m))
		}
		expect(t, "a[{0 9} {28 99}] b[{10 27}] c[]", members...)
		n.mu.Lock()
		defer n.mu.Unlock()
		if got := n.cargo["b"]; got != "10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 " {
			t.Errorf("b has keys of the slots %s", got)
		}
	})
}

// TestReplacedSource: a source that hears late that another has taken its place sends nothing: its keys are old.
func TestReplacedSource(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		n.timeout = testPatience
		members := n.start("abc")
		change(t, members[0], addSlots("a", 0, 99))
		var carried atomic.Int32
		reached, goOn := make(chan struct{}), make(chan struct{})
		n.carried = func(int) {
			if carried.Add(1) == 1 {
				close(reached)
				<-goOn
			}
		}
		defer close(goOn)
		beginJob(t, members[0], 10, 10)
		<-reached
		c := members[2]
		if _, err := c.moveBatch(c.group.Load(), &cluster.Job{ID: "j"}, nil, nil); err != nil || carried.Load() > 1 {
			t.Errorf("c sends keys for the attempt of a: %v", err)
		}
	})
}

// TestHandOverBeyondLeader: when the leader falls silent, calls on a batch wait until the next one has it handed over.
func TestHandOverBeyondLeader(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		handOverBeyondLeader(t)
	})
}

// BenchmarkHandOverBeyondLeader: that should take less than the timeout of a request to the old leader.
func BenchmarkHandOverBeyondLeader(b *testing.B) {
	for b.Loop() {
		testenv.Report(b, handOverBeyondLeader(b).Seconds(), patience.Seconds(), "s-held")
	}
}

func handOverBeyondLeader(t testing.TB) time.Duration {
	n := newNetwork(t)
	members := n.start("abc")
	eventually(t, "abc", func() string { return voters(members[0]) })
	change(t, members[1], addSlots("b", 0, 99))
	var began time.Time
	n.carried = func(int) {
		began = time.Now()
		n.mu.Lock()
		n.silent = portOf("a")
		n.mu.Unlock()
		n.setCut("a", true)
		n.setCut("a", false)
	}
	change(t, members[1], &cluster.Change{Action: cluster.Begin, Jobs: []cluster.Job{{ID: "j", From: idOf("b"), To: idOf("c"), Slots: []cluster.Range{{First: 7, Last: 7}}}}})
	eventually(t, "done ", stateOf(members[1]))
	return time.Since(began)
}

// TestBatchSlots: a batch has as many slots as can be moved while calls on them wait, and at least one.
func TestBatchSlots(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		slots int
		held  time.Duration
		next  int
	}{{1, batchTime/2 - 1, 2}, {1, batchTime / 2, 1}, {8, batchTime, 8}, {8, batchTime + 1, 4}, {1, time.Minute, 1}, {maxBatchSlots, 0, maxBatchSlots}} {
		if next := nextBatchSlots(row.slots, holdTime{transfer: row.held}); next != row.next {
			t.Errorf("after %d slots in %v: %d, want %d", row.slots, row.held, next, row.next)
		}
	}
}

func TestBatchSlotsOnSlowDisks(t *testing.T) {
	const ms = time.Millisecond
	for name, row := range map[string]struct {
		perSlot, commit time.Duration
		want            int
	}{
		"few keys":             {ms / 100, ms, maxBatchSlots},
		"few keys, slow disk":  {ms / 100, 100 * ms, maxBatchSlots},
		"many keys":            {3 * ms / 2, ms, 8},
		"many keys, slow disk": {4 * ms, 100 * ms, 2},
		"huge slots":           {50 * ms, ms, 1},
	} {
		for _, first := range []int{1, maxBatchSlots} {
			slots := first
			for range 10 {
				slots = nextBatchSlots(slots, holdTime{time.Duration(slots) * row.perSlot, row.commit})
			}
			if slots != row.want {
				t.Errorf("%s: batches go from %d to %d slots, want %d", name, first, slots, row.want)
			}
		}
	}
}

// TestInterruptedJobs: whatever happens while a batch is on its way, it stays where it was, and the job says why.
func TestInterruptedJobs(t *testing.T) {
	t.Parallel()
	for want, interrupt := range map[string]func(n *network, c *Member){
		"failed The target has failed": func(n *network, _ *Member) { n.setCut("b", true) },
		"failed The source has failed": func(n *network, _ *Member) { n.setCut("a", true) },
		"cancelled ":                   func(n *network, c *Member) { change(n.t, c, &cluster.Change{Action: cluster.End, Job: "j"}) },
	} {
		t.Run(want, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				n := newNetwork(t)
				members := n.start("abc")
				c := members[2]
				eventually(t, "abc", func() string { return voters(c) })
				change(t, members[0], addSlots("a", 0, 99))
				reached, goOn := make(chan struct{}), make(chan struct{})
				stop := sync.OnceFunc(func() {
					close(reached)
					<-goOn
				})
				n.carried = func(slot int) {
					if slot == 20 {
						stop()
					}
				}
				beginJob(t, c, 0, 99)
				<-reached
				known, _ := members[0].Map()
				first := known.Job("j").Batch[0].First
				interrupt(n, c)
				eventually(t, want, stateOf(c))
				close(goOn)
				n.setCut("a", false)
				n.setCut("b", false)
				expect(t, fmt.Sprintf("a[{%d 99}] b[{0 %d}] c[]", first, first-1), members...)
			})
		})
	}
}

// Each new leader waits a node-timeout for a silent target. The source must not give up meanwhile:
// the target's replica may be about to take over.
func TestJobOutlastsElections(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := newNetwork(t)
		members := n.startVoters("abc", 3)
		a, c := members[0], members[2]
		change(t, a, addSlots("a", 0, 99))
		if leader, _ := leaderOf(t, members); leader == members[1] {
			leader.StepDown(t.Context())
		}
		n.setCut("b", true)
		beginJob(t, a, 0, 99)
		for began := time.Now(); time.Since(began) < 2*hopeless*n.timeout; time.Sleep(n.timeout / 4) {
			leader, _ := leaderOf(t, []*Member{a, c})
			leader.StepDown(t.Context())
		}
		eventually(t, "failed The target has failed", stateOf(c))
	})
}
