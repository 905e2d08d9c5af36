package server

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

var faultSeeds = flag.Int("fault-seeds", testenv.Sizes(1, 3, 1000), "how many seeds TestOverlappingFaults runs")

// hardSeeds run at level all. A master's disk hangs in the first, it restarts under appendfsync always in the
// second, and it dies while a replica is down in the third. In the fourth, a replica misses its restart.
// In the fifth, a replica is cut off from it just before an election.
var hardSeeds = []int{32, 76, 82, 89, 181}

// TestOverlappingFaults takes clusters of real servers through random faults, under the checks of a
// faultLedger. A seed fixes the faults but not the order of goroutines, so a failure may need repeating:
//
//	go test ./internal/server -run 'TestOverlappingFaults/^seed=123$' -fault-seeds 1000 -count 20
func TestOverlappingFaults(t *testing.T) {
	parallel(t)
	for seed := range max(*faultSeeds, slices.Max(hardSeeds)+1) {
		if seed >= *faultSeeds && !slices.Contains(hardSeeds, seed) {
			continue
		}
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			if seed >= *faultSeeds {
				testenv.SkipUnlessAll(t)
			}
			inFakeTime(t, func(t *testing.T) { runFaults(t, uint64(seed)) })
		})
	}
}

// A faultRun is a cluster under faults.
type faultRun struct {
	*testCluster
	ledger *faultLedger
	inUse  sync.Map // a process, disk or route, while it has a fault

	calls    context.Context // ends with the calls
	endCalls context.CancelFunc

	// Only one node of a run has bad files or a wrong clock, so that the others can make up for it.
	unlucky *testNode
	backup  map[string][]byte // of its files

	ranAlone *testNode
}

// runFaults runs the faults of a seed. The extras start other work, whose context ends with the calls.
func runFaults(t *testing.T, seed uint64, extras ...func(context.Context, *faultRun)) {
	random := rand.New(rand.NewPCG(seed, 0))
	variant := random.IntN(6)
	c := newTestCluster(t, []int{3, 3, 5}[seed%3], func(c *Config) {
		c.Shards = []int{2, 8, 3}[(seed+seed/3)%3]
		switch variant {
		case 0:
			c.AppendFsync = "always"
		case 1:
			c.HasDefaultAOF, c.Save = false, nil
		case 2:
			c.SyncReplicas = 1
		case 3:
			c.ShutdownOnSIGTERM = "default"
		}
	})
	c.note("variant %d", variant)
	command := encode(budgetCall...)
	if random.IntN(4) == 0 {
		command = encode(slices.Concat([]string{"EVALSHA", shaOf(ledgerScript), "1", "budget"}, budgetCall)...)
	}
	r := startFaultRun(c, command)
	for _, start := range extras {
		start(r.calls, r)
	}

	upTo := func(seconds ...time.Duration) time.Duration {
		return time.Duration(random.Int64N(int64(seconds[random.IntN(len(seconds))] * time.Second)))
	}
	ofNode := rand.New(rand.NewPCG(seed, 1))
	var faults sync.WaitGroup
	recoveryAt := -1
	if seed%2 == 0 && !slices.Contains(hardSeeds, int(seed)) {
		recoveryAt = ofNode.IntN(6)
		go r.keepFollowingAdvice(r.calls)
	}
	for i := range 6 {
		time.Sleep(upTo(1, 5, 10, 30))
		order, kind, lasts := random.Perm(len(c.nodes)), random.IntN(16), upTo(2, 10, 30, 90)
		n, other := c.nodes[order[0]], c.nodes[order[1]]
		if masters := c.masters(); random.IntN(3) == 0 && len(masters) > 0 && masters[0] != other {
			n = masters[0]
		}
		if i == recoveryAt {
			faults.Go(r.planRecovery(ofNode, n, lasts))
		}
		if seed%2 == 1 && ofNode.IntN(3) > 0 {
			faults.Go(r.planNodeFault(ofNode, n, other, lasts))
			continue
		}
		faults.Go(func() { r.inject(kind, n, other, lasts) })
	}
	faults.Wait()
	r.finish()
}

// startFaultRun sends a command to all nodes again and again, and has a ledger check the answers.
func startFaultRun(c *testCluster, command string) *faultRun {
	r := &faultRun{testCluster: c, ledger: newFaultLedger(c)}
	c.nodes[0].dial().loadScript(ledgerScript)
	c.expectScripts("[1]", ledgerScript)
	r.calls, r.endCalls = context.WithCancel(c.t.Context())
	for _, n := range c.nodes {
		go r.ledger.keepCalling(r.calls, n, command)
		go r.ledger.keepCallingPort(r.calls, n)
	}
	go func() {
		for ; r.calls.Err() == nil; time.Sleep(50 * time.Millisecond) {
			synctest.Wait() // so that all nodes are seen at one moment
			r.ledger.check()
		}
	}()
	return r
}

// finish checks that the cluster becomes whole again after its last fault.
func (r *faultRun) finish() {
	r.within(2*time.Minute, liveness+": calls are answered in the end", func() bool {
		r.ledger.mu.Lock()
		defer r.ledger.mu.Unlock()
		return r.ledger.last().at.After(r.ledger.excused.Add(maxPortOutage))
	})
	r.endCalls()
	r.within(time.Minute, liveness+": failed rewrites are repeated", func() bool {
		return !slices.ContainsFunc(r.nodes, func(n *testNode) bool { return n.server().diskTrouble() != nil })
	})
	r.within(time.Minute, liveness+": setting keys aside is repeated", func() bool {
		return !slices.ContainsFunc(r.nodes, func(n *testNode) bool {
			return strings.Contains(r.askAt(n.ip+":6379", "INFO health"), "cannot set them aside")
		})
	})
	r.awaitAllUp()
	r.within(time.Minute, safety+": all nodes have the same keys", func() bool {
		return !slices.ContainsFunc(r.nodes, func(n *testNode) bool { return digest(n.server()) != digest(r.nodes[0].server()) })
	})
	r.expectScripts("[1]", ledgerScript)
	r.checkSetAside()
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	r.t.Logf("longest outage: %.1f s", r.ledger.longest.Seconds())
}

// planNodeFault returns a fault after which a node is alive and wrong.
func (r *faultRun) planNodeFault(random *rand.Rand, n, other *testNode, lasts time.Duration) func() {
	if r.unlucky == nil {
		r.unlucky = append(r.masters(), n)[0]
		r.backup = r.unlucky.readFiles()
	}
	kind, grace, isFullStop := random.IntN(8), time.Duration(random.IntN(2))*30*time.Second, random.IntN(2) == 0
	spoil := func() {
		if kind < len(fileFaults) {
			r.ledger.noteSpoiled(r.unlucky)
			r.unlucky.spoil(fileFaults[kind], r.backup)
			return
		}
		r.unlucky.clockError = time.Duration(kind%2*80-40) * 24 * time.Hour
		r.note("the clock of %s is %v ahead", r.unlucky, r.unlucky.clockError)
	}
	return func() {
		var parts sync.WaitGroup
		defer parts.Wait()
		if kind >= 6 {
			parts.Go(func() { r.cut(n, other, other, lasts) })
			r.cut(other, n, other, lasts)
			return
		}
		for _, each := range r.nodes {
			if each == r.unlucky {
				parts.Go(func() { r.restart(each, grace, lasts/30, spoil) })
			} else if isFullStop {
				parts.Go(func() { r.restart(each, grace, map[*testNode]time.Duration{other: lasts}[each]) })
			}
		}
	}
}

// inject returns when the fault is over.
func (r *faultRun) inject(kind int, n, other *testNode, lasts time.Duration) {
	var parts sync.WaitGroup
	defer parts.Wait()
	forAll := func(fault func(each *testNode)) {
		for _, each := range r.nodes {
			parts.Go(func() { fault(each) })
		}
	}
	switch kind {
	case 0, 1, 2:
		r.restart(n, 0, lasts)
	case 3, 4:
		r.restart(n, 30*time.Second, lasts)
	case 5:
		forAll(func(each *testNode) { r.restart(each, 30*time.Second, map[*testNode]time.Duration{n: lasts}[each]) })
	case 6:
		r.cut(n, other, n, lasts)
	case 7:
		forAll(func(each *testNode) { r.cut(n, each, n, lasts) })
		fallthrough
	case 8:
		forAll(func(each *testNode) { r.cut(each, n, n, lasts) })
	case 9:
		forAll(func(each *testNode) { r.failName(each, lasts) })
	case 10:
		forAll(func(each *testNode) { r.troubleDisk(each, diskHangs, lasts) })
	default:
		r.troubleDisk(n, []diskTrouble{diskFull, diskSlow, diskHangs, diskHangs, diskSyncHangs}[kind-11], lasts)
	}
}

// during runs a fault of some nodes, unless what it breaks is broken already.
func (r *faultRun) during(what string, fault func(), nodes ...*testNode) {
	if _, taken := r.inUse.LoadOrStore(what, true); taken {
		return
	}
	defer r.inUse.Delete(what)
	r.ledger.affect(1, nodes...)
	fault()
	r.ledger.affect(-1, nodes...)
}

// restart gives a node some time to stop, kills it, and later starts it until it stays up.
func (r *faultRun) restart(n *testNode, grace, lasts time.Duration, whileDown ...func()) {
	r.during("process "+n.name, func() {
		if grace > 0 {
			n.terminate()
		}
		for began := time.Now(); time.Since(began) < grace && !n.hasExited(); {
			time.Sleep(50 * time.Millisecond)
		}
		r.ledger.affect(0)
		if !n.hasExited() {
			r.ledger.update(n, func(c *ledgerCopy) { c.killedAt = time.Now() })
		}
		n.kill()
		for _, do := range whileDown {
			do()
		}
		time.Sleep(lasts)
		n.startUntilUp()
	}, n)
}

func (r *faultRun) cut(from, to, blamed *testNode, lasts time.Duration) {
	if from == to {
		return
	}
	r.during("route "+from.name+to.name, func() {
		r.note("nothing gets from %s to %s", from, to)
		r.ledger.noteCut(lasts, from, to)
		r.network.Cut(from.ip, to.ip)
		time.Sleep(lasts)
		r.note("the route from %s to %s works", from, to)
		r.network.Heal(from.ip, to.ip)
	}, blamed)
}

// failName leaves the node healthy, since the others know its address.
func (r *faultRun) failName(n *testNode, lasts time.Duration) {
	r.during("name "+n.name, func() {
		r.note("the name %s fails for %v", n, lasts)
		r.network.RemoveName(n.name)
		time.Sleep(lasts)
		r.network.SetName(n.name, n.ip)
	})
}

func (r *faultRun) troubleDisk(n *testNode, trouble diskTrouble, lasts time.Duration) {
	r.during("disk "+n.name, func() {
		r.ledger.noteDisk(n, trouble, lasts)
		n.setDisk(trouble)
		time.Sleep(lasts)
		n.setDisk(diskWorks)
	}, n)
}
