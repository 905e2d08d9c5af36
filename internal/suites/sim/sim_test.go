// Package sim simulates whole clusters, to find what no test of a part can: orders of events in which the rules contradict each other.
//
// Everything happens in one goroutine at a time and follows from a seed. Clocks drift, messages are late or lost or go one way only, nodes
// stand still for longer than their leases, crash, and come back with or without their keys. Meanwhile clients call, slots move and replicas
// take over. The rules are the real ones, of packages cluster, lifecycle, replication, shard and engine. What packages topology and server do around
// them with sockets, locks and clocks is repeated here in a few lines each, and so is the log that raft agrees on.
//
// A seed that breaks a rule names itself. To see what has happened, and to simulate more than go test ./... does:
//
//	go test -v ./internal/suites/sim -seed N
//	go test -v -timeout 0 ./internal/suites/sim -first 1000 -seeds 10000
package sim

import (
	"encoding/json"
	"errors"
	"flag"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testenv"
)

var (
	oneSeed   = flag.Uint64("seed", 0, "simulate this seed alone, and tell what happens")
	firstSeed = flag.Uint64("first", 1, "the first seed to simulate")
	seeds     = flag.Uint64("seeds", testenv.Sizes[uint64](6, 25, 250), "how many seeds to simulate")
)

var errUnknown = errors.New("it is unknown whether this was done")

const (
	nodes  = 6
	voters = 5
	// troubles is how long there are faults, and recovery how long it may take afterwards until all slots are served.
	troubles = 15 * time.Second
	recovery = 10 * time.Second
)

// everything is what must happen in the simulations, or they prove nothing.
var everything = []string{
	"stops", "crashes", "one-way cuts", "partitions", "slow disks", "elections",
	"replicas that took over as planned", "replicas that took over by force", "replicas that took over from a failed master",
	"slots moved", "slots moved by jobs", "slots taken from a failed master", "keys moved", "calls admitted",
}

// A state is what the log has come to with an entry.
type state struct {
	entry   entry
	known   *cluster.Topology
	refused error
}

// latest returns the map that the log has come to.
func (w *world) latest() *cluster.Topology { return w.states[len(w.states)-1].known }

// agreed notes that a node has applied an entry, which must be the same for all.
func (w *world) agreed(index int, e *entry, after *cluster.Topology, refused error) {
	if index < len(w.states) {
		if w.states[index].entry != *e || (w.states[index].refused == nil) != (refused == nil) {
			w.fail("the nodes disagree on entry %d", index)
		}
		return
	}
	before := w.states[index-1].known
	w.states = append(w.states, state{*e, after, refused})
	if c := e.change; c != nil {
		w.tell("%d: %s by %.1s, node %.1s, slots %v: %v", index, c.Action, c.By, c.Node, c.Slots, refused)
		if refused == nil {
			w.changes(before, after, c)
		}
	}
}

// changes notes what a change does to the clients' keys.
func (w *world) changes(before, after *cluster.Topology, c *cluster.Change) {
	switch {
	case c.Action == cluster.Promote && !before.Node(c.By).IsMaster():
		heir := before.Node(c.By)
		switch {
		case c.Yielded:
			w.counts["replicas that took over as planned"]++
			return
		case c.Node == "":
			w.counts["replicas that took over by force"]++
		default:
			w.counts["replicas that took over from a failed master"]++
		}
		w.node(before.Node(heir.Master)).forgets(before, w.node(heir).asOf)
	case c.Action == cluster.Give && before.Owner(c.Slots[0].First).Failed:
		w.counts["slots taken from a failed master"]++
		w.forget(c.Slots[0].First) // whoever gives it away knows that
	case c.Action == cluster.Give && before.Owner(c.Slots[0].First).ID != c.Node:
		w.counts["slots moved"]++
	case c.Action == cluster.Hand && before.Job(c.Job) != nil:
		w.handed(before, after, before.Job(c.Job).Batch)
	}
}

// firstMap returns the map of so many masters, which the other nodes follow.
func firstMap(masters int) *cluster.Topology {
	first := &cluster.Topology{}
	apply := func(c *cluster.Change) {
		next, err := first.Apply(c, first.Index+1)
		if err != nil {
			panic(err)
		}
		first = next
	}
	for i := range nodes {
		self := cluster.Node{ID: idOf(i), Host: "h", Port: 7000 + i}
		if i == 0 {
			apply(&cluster.Change{Action: cluster.Found, Map: cluster.New(self)})
		} else {
			apply(&cluster.Change{Action: cluster.Join, Joins: &self})
		}
		if i < masters {
			apply(&cluster.Change{Action: cluster.AddSlots, By: self.ID, Slots: []cluster.Range{{First: i * slot.Count / masters, Last: (i+1)*slot.Count/masters - 1}}})
		} else {
			apply(&cluster.Change{Action: cluster.Replicate, By: self.ID, Node: idOf(i % masters)})
		}
	}
	return first
}

// firstMaps are the maps with which clusters begin: a master has one replica or two.
var firstMaps = []*cluster.Topology{firstMap(3), firstMap(2)}

// newWorld returns a new cluster.
func newWorld(seed uint64) *world {
	w := &world{random: rand.New(rand.NewPCG(seed, 0)), cut: map[[2]*node]bool{}, counts: map[string]int{}}
	w.rules = cluster.Rules{NeedsAllSlots: w.chance(2), Endpoint: cluster.ByIP}
	w.states = []state{{known: &cluster.Topology{}}}
	begin := entry{term: 1, change: &cluster.Change{Action: cluster.Found, Map: firstMaps[w.random.IntN(2)]}}
	known, _ := w.states[0].known.Apply(begin.change, 1)
	for i := range nodes {
		n := &node{world: w, number: i, id: idOf(i), saved: known, rate: 1 + (w.random.Float64()-0.5)/100,
			ahead: w.between(0, time.Hour), store: w.between(0, skew)}
		n.keeps = w.chance(2)
		n.raft = raft{node: n, term: 1, log: []entry{begin}}
		w.nodes = append(w.nodes, n)
	}
	for _, name := range []string{"{a}1", "{a}2", "{b}1", "{b}2", "{c}", "{d}", "{e}", "{f}"} {
		w.keys = append(w.keys, newKey(name))
	}
	for _, n := range w.nodes {
		n.begin()
	}
	return w
}

func (w *world) any() *node { return w.nodes[w.random.IntN(nodes)] }

// trouble has something go wrong, and then the next thing.
func (w *world) trouble() {
	if w.now > troubles {
		return
	}
	w.strike(w.any())
	w.after(w.between(0, 2*nodeTimeout), w.trouble)
}

// strike has something go wrong with a node.
func (w *world) strike(n *node) {
	other, lasts := w.any(), w.between(0, 3*nodeTimeout)
	switch w.random.IntN(6) {
	case 0:
		w.tell("%s stands still for %v", n, lasts)
		w.counts["stops"]++
		n.stall()
		w.after(lasts, n.goOn)
	case 1:
		w.tell("%s crashes for %v", n, lasts)
		w.counts["crashes"]++
		if !n.isDown {
			n.crash()
			w.after(lasts, n.begin)
		}
	case 2:
		w.tell("nothing gets from %s to %s for %v", n, other, lasts)
		w.counts["one-way cuts"]++
		w.setCut(n, other, true)
		w.after(lasts, func() { w.setCut(n, other, false) })
	case 3, 4:
		w.tell("%s is cut off for %v", n, lasts)
		w.counts["partitions"]++
		w.isolate(n, true)
		w.after(lasts, func() { w.isolate(n, false) })
	case 5:
		w.disk = w.between(0, nodeTimeout)
		w.tell("disks take %v for %v", w.disk, lasts)
		w.counts["slow disks"]++
		w.after(lasts, func() { w.disk = 0 })
	}
}

func (w *world) setCut(from, to *node, cut bool) { w.cut[[2]*node{from, to}] = cut && from != to }

func (w *world) isolate(n *node, cut bool) {
	for _, other := range w.nodes {
		w.setCut(n, other, cut)
		w.setCut(other, n, cut)
	}
}

// operate has somebody change the cluster, and then again.
func (w *world) operate() {
	if w.now > troubles {
		return
	}
	at, to, k, force := w.any(), w.any(), w.keys[w.random.IntN(4)], w.chance(4)
	at.run(at.boot, func() {
		at.start(func(p *process) {
			if w.chance(2) {
				w.tell("%s is to take over: %v", at, at.takeOver(p, force))
			} else {
				w.tell("slot %d is to move: %v", k.slot, at.move(p, k.slot, to))
			}
		})
	})
	w.after(w.between(0, 3*nodeTimeout), w.operate)
}

// calls has clients call all the time.
func (w *world) calls() {
	w.call(w.keys[w.random.IntN(len(w.keys))], w.any(), false, 5)
	w.after(w.between(0, 40*time.Millisecond), w.calls)
}

// simulate returns what has happened under a seed, and why that breaks a rule, if it does.
func simulate(seed uint64, trace *strings.Builder) (counts map[string]int, failure string) {
	w := newWorld(seed)
	w.trace = trace
	w.after(0, w.calls)
	w.after(nodeTimeout, w.trouble)
	w.after(nodeTimeout, w.operate)
	w.after(nodeTimeout, w.employ)
	w.run(troubles + 3*nodeTimeout)
	w.await(recovery, w.isUnserved)
	w.await(3*patience, w.isAtWork)
	w.finish()
	return w.counts, w.failure
}

// await lets time pass until nothing is amiss any more.
func (w *world) await(patience time.Duration, amiss func() string) {
	for end := w.now + patience; w.failure == "" && amiss() != ""; w.run(w.now + 100*time.Millisecond) {
		if w.now >= end {
			w.fail("%s", amiss())
		}
	}
}

// isUnserved says which slot nobody serves, if any.
func (w *world) isUnserved() string {
	last := w.latest()
	for _, n := range last.Nodes() {
		owner := w.node(&n)
		switch {
		case n.Failed:
			return owner.String() + " is said to have failed"
		case owner.view.Index < last.Index:
			return owner.String() + " does not know the latest map"
		case len(last.Slots(n.ID)) > 0 && !owner.decides():
			return owner.String() + " does not decide on its slots"
		}
	}
	return ""
}

// finish compares what the nodes have come to, and ends them.
func (w *world) finish() {
	maps := map[uint64]string{}
	for _, n := range w.nodes {
		encoded, err := json.Marshal(n.state)
		if before := maps[n.state.Index]; err != nil || before != "" && before != string(encoded) {
			w.fail("%s has another map than others at entry %d: %v", n, n.state.Index, err)
		}
		maps[n.state.Index] = string(encoded)
	}
	for _, k := range w.keys {
		if most := (int(limit.MaxBurst)+1)*(1+k.forgiven) + int(w.now/time.Second) + 1; k.admitted > most {
			w.fail("%d calls of %s were admitted, and %d is the most", k.admitted, k.name, most)
		}
	}
	for _, n := range w.nodes {
		n.crash()
		n.discard()
	}
}

func TestCluster(t *testing.T) {
	if *oneSeed != 0 {
		var trace strings.Builder
		_, failure := simulate(*oneSeed, &trace)
		t.Log("\n" + trace.String())
		if failure != "" {
			t.Fatal(failure)
		}
		return
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // a simulation lives for a moment
	var mu sync.Mutex
	var next atomic.Uint64
	var workers sync.WaitGroup
	total := map[string]int{}
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for count := next.Add(1); count <= *seeds; count = next.Add(1) {
				seed := *firstSeed + count - 1
				counts, failure := simulate(seed, nil)
				if failure != "" {
					t.Errorf("seed %d: %s\nto see what has happened: go test -v ./internal/suites/sim -seed %d", seed, failure, seed)
				}
				mu.Lock()
				for what, count := range counts {
					total[what] += count
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	for _, what := range everything {
		t.Logf("%9d %s", total[what], what)
		if total[what] == 0 && *seeds >= 100 {
			t.Errorf("in %d simulations there were no %s", *seeds, what)
		}
	}
}
