package cluster

import (
	"cmp"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestTakeover goes through a master's silence second by second: leases last one.
func TestTakeover(t *testing.T) {
	const lease = time.Second
	topology := threeMasters(t)
	e := nodeOf(idOf('e'))
	topology = apply(t, topology, Change{Action: Join, Joins: &e}, Change{Action: Replicate, By: e.ID, Node: idA})
	report := func(id string) *Report {
		return &Report{Node: id, Boot: "1", Index: topology.Index, Offset: 10, IsCopy: true, Priority: 100, Forgets: true}
	}
	for name, row := range map[string]struct {
		spoil func(w *Watch, d, e *Report) // of what the replicas say, and more
		want  Change
	}{
		"the replica with the most changes": {func(_ *Watch, d, _ *Report) { d.Offset = 11 }, Change{Action: Promote, By: idD, Node: idA}},
		"followed the restarted master": {func(_ *Watch, d, e *Report) {
			d.Offset, d.Revision, e.Revision = 99, revision.Parse("1:4:99"), revision.Parse("1:5:10")
		}, Change{Action: Promote, By: e.ID, Node: idA}},
		"the first priority":          {func(_ *Watch, d, e *Report) { d.Offset, e.Priority = 11, 10 }, Change{Action: Promote, By: e.ID, Node: idA}},
		"priority 0":                  {func(_ *Watch, d, _ *Report) { d.Offset, d.Priority = 11, 0 }, Change{Action: Promote, By: e.ID, Node: idA}},
		"gone on since it said that":  {func(_ *Watch, d, _ *Report) { d.Offset, d.Index = 11, 0 }, Change{Action: Promote, By: e.ID, Node: idA}},
		"no copy yet":                 {func(_ *Watch, d, _ *Report) { d.Offset, d.IsCopy = 11, false }, Change{Action: Promote, By: e.ID, Node: idA}},
		"a working disk":              {func(_ *Watch, d, _ *Report) { d.DiskFails = true }, Change{Action: Promote, By: e.ID, Node: idA}},
		"one that would decide":       {func(_ *Watch, d, e *Report) { d.DiskFails, d.Refuses, e.DiskFails = true, true, true }, Change{Action: Promote, By: e.ID, Node: idA}},
		"changes before the disk":     {func(_ *Watch, _, e *Report) { e.Offset, e.DiskFails = 11, true }, Change{Action: Promote, By: e.ID, Node: idA}},
		"a copy when the lease ended": {func(_ *Watch, d, e *Report) { d.IsCopy, e.IsCopy, e.WasCopy = false, false, true }, Change{Action: Promote, By: e.ID, Node: idA}},
		"complete, though restarted":  {func(_ *Watch, _, e *Report) { e.Offset, e.IsCopy, e.IsComplete = 0, false, true }, Change{Action: Promote, By: e.ID, Node: idA}},
		"one that is not slow":        {func(_ *Watch, d, _ *Report) { d.IsSlow = true }, Change{Action: Promote, By: e.ID, Node: idA}},
		"one that is not stopping":    {func(_ *Watch, d, _ *Report) { d.IsStopping = true }, Change{Action: Promote, By: e.ID, Node: idA}},
		"nobody":                      {func(_ *Watch, d, e *Report) { d.IsCopy, e.IsCopy = false, false }, Change{Action: Fail, Node: idA}},
	} {
		w := NewWatch(0)
		d, e := report(idD), report(e.ID)
		row.spoil(w, d, e)
		for now := time.Duration(0); now <= 3*lease; now += lease / 10 {
			for _, r := range []*Report{report(idB), report(idC), d, e} {
				if !w.Hear(topology, r, now, lease) {
					t.Fatalf("%s: %.1s gets no lease", name, r.Node)
				}
			}
			if now <= lease {
				w.Hear(topology, report(idA), now, lease)
			}
			next := w.Next(topology, now, lease)
			switch due := now > lease+WaitFor(lease); {
			case !due && next != nil:
				t.Fatalf("%s: %s after %v", name, next.Action, now)
			case due && (next == nil || next.Action != row.want.Action || next.By != row.want.By || next.Node != row.want.Node):
				t.Fatalf("%s: %+v after %v", name, next, now)
			case due:
				apply(t, topology, *next)
			}
		}
	}
}

// TestRest: a leader that rests for as long as it may misses nothing.
func TestRest(t *testing.T) {
	const lease = time.Second
	topology := threeMasters(t)
	random := rand.New(rand.NewPCG(1, 1))
	for range 1_000 {
		w, now := NewWatch(0), time.Duration(0)
		for range 10 {
			now += time.Duration(random.Int64N(int64(lease / 5)))
			for _, id := range []string{idA, idB, idC, idD} {
				if random.IntN(2) == 0 {
					w.Hear(topology, &Report{Node: id, Index: topology.Index}, now, lease)
				}
			}
		}
		rest := w.Rest(topology, now, lease)
		if rest > lease || rest > 0 && w.Next(topology, now+rest-1, lease) != nil {
			t.Fatalf("a rest of %v is too long", rest)
		}
		waitsForReplica := w.isSilent(topology.Node(idA), now+rest, lease) && w.IsHeard(idD, now+rest, lease)
		if rest < lease && w.Next(topology, now+rest, lease) == nil && !waitsForReplica {
			t.Fatalf("a rest of %v is too short", rest)
		}
	}
	if rest := NewWatch(0).Rest(apply(t, topology, Change{Action: Fail, Node: idA}), 0, lease); rest != 0 {
		t.Errorf("a may come back, and the leader rests for %v", rest)
	}
}

// TestWhoGetsNoLease: a master with an old map, a master that has forgotten what its replica knows, and strangers.
func TestWhoGetsNoLease(t *testing.T) {
	const lease = time.Second
	before := threeMasters(t)
	after := apply(t, before, moved(0, idA, idB)...)
	for name, row := range map[string]struct {
		report  Report
		granted bool
	}{
		"the new map":    {Report{Node: idA, Boot: "1", Index: after.Index, Forgets: true}, true},
		"the old map":    {Report{Node: idA, Boot: "1", Index: before.Index}, false},
		"no loss":        {Report{Node: idC, Boot: "1", Index: before.Index}, true},
		"restarted":      {Report{Node: idA, Boot: "2", IsNew: true, Index: after.Index, Forgets: true}, false},
		"with a log":     {Report{Node: idA, Boot: "2", IsNew: true, Index: after.Index}, true},
		"a log only now": {Report{Node: idA, Boot: "2", IsNew: true, Index: after.Index}, false},
		"without a heir": {Report{Node: idB, Boot: "2", IsNew: true, Index: after.Index, Forgets: true}, true},
		"a late request": {Report{Node: idA, Boot: "1", IsNew: true, Index: after.Index, Forgets: true}, true},
		"a stranger":     {Report{Node: "x", Index: after.Index}, false},
	} {
		w := NewWatch(0)
		for _, id := range []string{idA, idB, idC, idD} {
			w.Hear(after, &Report{Node: id, Boot: "1", Index: after.Index, IsCopy: true, Priority: 1, Forgets: name != "with a log"}, 2, lease)
		}
		if got := w.Hear(after, &row.report, 2, lease); got != row.granted {
			t.Errorf("%s: granted %t", name, got)
		}
		if next := w.Next(after, 2, lease); name == "restarted" && (next == nil || next.Action != Promote || next.By != idD) {
			t.Errorf("a master has forgotten its changes, and the leader does %+v", next)
		}
	}
}

// TestNewLeaderHearsReplicasFirst: a master that has restarted together with the leader gets no lease from the next one before that has heard the
// replica, which remembers more, or could have.
func TestNewLeaderHearsReplicasFirst(t *testing.T) {
	const lease = time.Second
	topology := threeMasters(t)
	a := &Report{Node: idA, Boot: "2", IsNew: true, Forgets: true, Index: topology.Index}
	w := NewWatch(0)
	if w.Hear(topology, a, 1, lease) {
		t.Error("a gets a lease before d was heard")
	}
	w.Hear(topology, &Report{Node: idD, IsCopy: true, Priority: 1, Index: topology.Index}, 2, lease)
	if w.Hear(topology, a, 3, lease) {
		t.Error("a gets a lease though d remembers more")
	}
	if next := w.Next(topology, 3, lease); next == nil || next.Action != Promote || next.By != idD {
		t.Errorf("d remembers more than a, and the leader does %+v", next)
	}
	w = NewWatch(0)
	if w.Hear(topology, a, 1, lease) || !w.Hear(topology, a, lease+1, lease) {
		t.Error("a does not wait for d as long as a lease lasts")
	}
	if !NewWatch(0).Hear(apply(t, topology, Change{Action: Fail, Node: idD}), a, 1, lease) {
		t.Error("a waits for d, which has failed")
	}
}

// TestPromises: a node that has promised to stop for its replica gets no lease before the log says that it goes on.
func TestPromises(t *testing.T) {
	const soon, late = 1, 10
	expect := func(l *Lease, now time.Duration, want Step) (number int) {
		t.Helper()
		step, number := l.Next(now)
		if step != want {
			t.Errorf("at %d: step %d, want %d", now, step, want)
		}
		return number
	}
	l := NewLease()
	l.Resume(expect(&l, soon, GoOn))
	asked := expect(&l, soon, Renew)
	if !l.IsNew() {
		t.Error("it has had a lease")
	}
	l.Extend(asked, 5)
	if l.IsNew() || l.Until() != 5 {
		t.Errorf("the lease ends at %d", l.Until())
	}
	l.Yield(soon, late-soon)
	if l.Extend(asked, 6); l.Until() != soon {
		t.Error("a lease that was asked for before the promise counts after it")
	}
	expect(&l, soon, Wait)
	resumes := expect(&l, late, GoOn)
	l.Yield(late, 0)
	l.Resume(resumes)
	expect(&l, late, GoOn) // for the second promise
	l.Yield(late, late)
	l.Follow()
	l.Resume(expect(&l, late, GoOn)) // it need not wait for a replica any more
	expect(&l, late, Renew)
}

// TestNoLeaseMeanwhile: while the others agree on a change that relies on a node's silence, the node gets no lease, even if it is back.
func TestNoLeaseMeanwhile(t *testing.T) {
	const lease = time.Second
	topology := threeMasters(t)
	a, d := &Report{Node: idA, Index: topology.Index}, &Report{Node: idD, Index: topology.Index, IsCopy: true, Priority: 1}
	w, later := NewWatch(0), 2*lease
	w.Hear(topology, d, later, lease)
	if next := w.Next(topology, later, lease); next == nil || next.Action != Promote {
		t.Fatalf("a is silent, and the leader does %+v", next)
	}
	if w.Hear(topology, a, later, lease) {
		t.Error("a gets a lease while d is made its successor")
	}
	w.Next(topology, later, lease) // so d was refused
	if !w.Hear(topology, a, later, lease) {
		t.Error("a gets no lease any more")
	}
	if w.Hear(apply(t, topology, Change{Action: Fail, Node: idA}), a, later, lease) {
		t.Error("a gets a lease while anybody may give its slots away")
	}
	w.Bar(idA)
	w.Bar(idA)
	w.Admit(idA)
	if w.Hear(topology, a, later, lease) {
		t.Error("a gets a lease while an operator has it replaced")
	}
	if w.Admit(idA); !w.Hear(topology, a, later, lease) {
		t.Error("a is still barred")
	}
}

// TestDepose: a master that is to be replaced without being asked decides as long as its lease lasts. If it goes on after that by another way,
// the replica does not take over.
func TestDepose(t *testing.T) {
	const lease = time.Second
	topology := threeMasters(t)
	w, asked := NewWatch(0), 2*lease
	w.Hear(topology, &Report{Node: idA, Index: topology.Index}, asked, lease)
	if next := w.Depose(topology, idA, idD, asked+WaitFor(lease), lease); next != nil {
		t.Errorf("d takes over while a may decide: %+v", next)
	}
	next := w.Depose(topology, idA, idD, asked+WaitFor(lease)+1, lease)
	if next == nil || apply(t, topology, *next).Owner(0).ID != idD {
		t.Fatalf("d does not take over: %+v", next)
	}
	if _, err := apply(t, topology, Change{Action: Resume, By: idA}).Apply(next, 99); err == nil {
		t.Error("d takes over though a has gone on")
	}
}

// TestNeverTwoDeciders simulates a master, its replica and two leaders, one of which replaces the other at a random time and is not heard of
// by everybody at once. Clocks drift, messages are late or lost, the master stops at random. Whenever the replica takes over, the master's
// last lease must have run out.
func TestNeverTwoDeciders(t *testing.T) {
	seeds := testenv.Sizes[uint64](100, 500, 4_000)
	const lease = time.Second
	topology := threeMasters(t)
	takeovers := 0
	for seed := range seeds {
		random := rand.New(rand.NewPCG(seed, 0))
		between := func(a, b float64) time.Duration {
			return time.Duration((a + random.Float64()*(b-a)) * float64(time.Second))
		}
		rate := func() float64 { return 1 + (random.Float64()-0.5)*skewPercent/100 }
		masterRate, leaderRate := rate(), [2]float64{rate(), rate()}
		replaced := between(1, 5)
		watches := [2]*Watch{NewWatch(0), nil}
		leaderTime := func(leader int, at time.Duration) time.Duration {
			return time.Duration(float64(at) * leaderRate[leader])
		}
		type request struct{ asked, arrives time.Duration }
		var requests []request
		trouble := between(2, 6)
		for at := time.Duration(0); at < 12*time.Second; at += lease/5 + stop(random, between) {
			late := between(0, 0.02)
			if at > trouble && random.IntN(10) > 0 {
				late = between(0, 8)
			}
			if random.IntN(10) > 0 {
				requests = append(requests, request{at, at + late})
			}
		}
		decidesUntil := time.Duration(0) // real time
		for now := time.Duration(0); now < 20*time.Second; now += 5 * time.Millisecond {
			leader := 0
			if now >= replaced {
				if leader = 1; watches[1] == nil {
					watches[1] = NewWatch(leaderTime(1, now))
				}
			}
			w, at := watches[leader], leaderTime(leader, now)
			w.Hear(topology, &Report{Node: idD, Index: topology.Index, IsCopy: true, Priority: 1}, at, lease)
			for _, r := range requests {
				if r.arrives > now-5*time.Millisecond && r.arrives <= now && w.Hear(topology, &Report{Node: idA, Index: topology.Index}, at, lease) {
					decidesUntil = max(decidesUntil, r.asked+time.Duration(float64(lease)/masterRate))
				}
			}
			if next := w.Next(topology, at, lease); next != nil && next.Action == Promote {
				if takeovers++; decidesUntil > now {
					t.Fatalf("seed %d: at %v the replica takes over, and the master decides until %v", seed, now, decidesUntil)
				}
				break
			}
		}
	}
	if takeovers < int(seeds)/2 {
		t.Errorf("only %d takeovers", takeovers)
	}
}

// stop is how long the master stands still now, which it rarely does.
func stop(random *rand.Rand, between func(a, b float64) time.Duration) time.Duration {
	if random.IntN(30) == 0 {
		return between(0, 5)
	}
	return 0
}

// TestLeaseLengthInMap: no lease is longer than the map says, so a leader that has never heard a node
// knows how long to wait for it.
func TestLeaseLengthInMap(t *testing.T) {
	const short, long = time.Second, 15 * time.Second
	topology, w := threeMasters(t), NewWatch(0)
	hear := func(lease time.Duration, index uint64) bool {
		return w.Hear(topology, &Report{Node: idA, Lease: lease, Index: index}, 1, short)
	}
	if hear(long, topology.Index) {
		t.Error("a lease is granted before the map has its length")
	}
	if topology = apply(t, topology, *w.Next(topology, 1, short)); !hear(long, topology.Index) {
		t.Error("no lease is granted afterwards")
	}
	for now, want := range map[time.Duration]bool{WaitFor(long): false, WaitFor(long) + 1: true} {
		if got := NewWatch(0).Depose(topology, idA, idD, now, short) != nil; got != want {
			t.Errorf("the next leader replaces a after %v: %t", now, got)
		}
	}
	if hear(short, topology.Index-1); w.Next(topology, 1, short) != nil {
		t.Error("a late report shortens the lease")
	}
	hear(short, topology.Index)
	if next := w.Next(topology, 1, short); next == nil || next.Lease != short || hear(long, topology.Index) {
		t.Errorf("the lease is not shortened, or a long one is granted meanwhile: %+v", next)
	}
}

// TestRestartWaitsForFreshReport: the replica's last report is from before it had synced.
func TestRestartWaitsForFreshReport(t *testing.T) {
	const lease = time.Second
	topology := threeMasters(t)
	a := &Report{Node: idA, Boot: "2", IsNew: true, Forgets: true, Index: topology.Index}
	for _, hasSynced := range []bool{false, true} {
		w := NewWatch(0)
		w.Hear(topology, &Report{Node: idD, Priority: 1, Index: topology.Index}, 1, lease)
		if w.Hear(topology, a, 2, lease) {
			t.Error("a gets a lease before d has reported again")
		}
		w.Hear(topology, &Report{Node: idD, IsCopy: hasSynced, Priority: 1, Index: topology.Index}, 3, lease)
		if granted := w.Hear(topology, a, 4, lease); granted == hasSynced {
			t.Errorf("d has synced: %t; a gets a lease: %t", hasSynced, granted)
		}
	}
}

// TestNewcomerIsNotSilent: a node that joins under an old leader has the time of a lease.
func TestNewcomerIsNotSilent(t *testing.T) {
	topology, w := New(nodeOf(idA)), NewWatch(0)
	w.Expect(idA, time.Hour)
	if w.Next(topology, time.Hour+time.Second, time.Second) != nil || w.Next(topology, time.Hour+2*time.Second, time.Second) == nil {
		t.Error("it does not fail when its first lease has ended")
	}
}

// TestRestartPromotesLatestReplica: the replica that was ahead at the last reports is behind at the end.
func TestRestartPromotesLatestReplica(t *testing.T) {
	e := nodeOf(idOf('e'))
	topology := apply(t, threeMasters(t), Change{Action: Join, Joins: &e}, Change{Action: Replicate, By: e.ID, Node: idA})
	a := Report{Node: idA, Boot: "2", IsNew: true, Forgets: true}
	w := NewWatch(0)
	var next *Change
	for i, r := range []Report{{Node: idD, Offset: 2}, {Node: e.ID, Offset: 1}, a, {Node: idD, Offset: 3}, a, {Node: e.ID, Offset: 4}, a} {
		r.IsCopy, r.Priority, r.Index = true, 1, topology.Index
		w.Hear(topology, &r, time.Duration(i), time.Second)
		next = cmp.Or(next, w.Next(topology, time.Duration(i), time.Second))
	}
	if next == nil || next.By != e.ID {
		t.Errorf("the leader does %+v", next)
	}
}

// TestDeadReplicaIsNotPromoted: the replica is killed along with its master, just after a report.
func TestDeadReplicaIsNotPromoted(t *testing.T) {
	const lease = time.Second
	for _, restarts := range []bool{false, true} {
		topology, w := threeMasters(t), NewWatch(0)
		w.Hear(topology, &Report{Node: idA, Boot: "1", Index: topology.Index}, 1, lease)
		w.Hear(topology, &Report{Node: idD, IsCopy: true, Priority: 1, Index: topology.Index}, lease/5, lease)
		granted := false
		for now := lease / 4; now < 2*lease; now += lease / 100 {
			granted = restarts && w.Hear(topology, &Report{Node: idA, Boot: "2", IsNew: true, Forgets: true, Index: topology.Index}, now, lease)
			if next := w.Next(topology, now, lease); next != nil {
				topology = apply(t, topology, *next)
			}
		}
		if a := topology.Node(idA); !a.IsMaster() || a.Failed == restarts || granted != restarts {
			t.Errorf("restart %t: a is %+v, and has a lease: %t", restarts, a, granted)
		}
	}
}

// TestRestartAfterFailingDisk: even under appendfsync always, a master that was promoted with a failing
// disk has outdated files, so its replica takes over.
func TestRestartAfterFailingDisk(t *testing.T) {
	const lease = time.Second
	topology := threeMasters(t)
	for _, recovered := range []bool{false, true} {
		w := NewWatch(0)
		w.Hear(topology, &Report{Node: idD, Index: topology.Index, IsCopy: true, Priority: 1}, 2, lease)
		w.Hear(topology, &Report{Node: idA, Boot: "1", Index: topology.Index, DiskFails: true}, 2, lease)
		w.Hear(topology, &Report{Node: idA, Boot: "1", Index: topology.Index, DiskFails: !recovered}, 2, lease)
		for range 2 {
			if granted := w.Hear(topology, &Report{Node: idA, Boot: "2", IsNew: true, Index: topology.Index}, 2, lease); granted != recovered {
				t.Errorf("the disk had recovered: %t; granted: %t", recovered, granted)
			}
		}
	}
}
