package topology

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testenv"
)

// TestManyNodes: a change reaches all nodes of a cluster, half of them replicas. With CELLSERVER_HEAVY=1 there are 100 instead of 10. It logs how
// long that takes, how large the map is, and how much the nodes say to each other.
func TestManyNodes(t *testing.T) {
	masters, rounds, rest := 5, 3, time.Second
	if testenv.Heavy() {
		masters, rounds, rest = 50, 20, 10*time.Second
	}
	n := newNetwork(t)
	n.timeout = 15 * time.Second // the default
	var letters []rune
	for i := range 2 * masters {
		letters = append(letters, 'a'+rune(i))
	}
	members := n.start(string(letters))
	a := members[0]
	for i := range masters {
		master, replica := string(letters[i]), string(letters[masters+i])
		change(t, a, addSlots(master, i*slot.Count/masters, (i+1)*slot.Count/masters-1))
		change(t, a, &cluster.Change{Action: cluster.Replicate, By: idOf(replica), Node: idOf(master)})
	}
	var took []time.Duration
	slots := []cluster.Range{{First: 0, Last: 0}}
	before := n.sent.Load()
	for range rounds {
		for _, action := range []cluster.Action{cluster.Migrate, cluster.Stable} {
			began := time.Now()
			change(t, a, &cluster.Change{Action: action, By: idOf("a"), Node: idOf("b"), Slots: slots})
			latest, _ := a.Map()
			for _, m := range members {
				eventually(t, "the new map", func() string {
					if known, _ := m.Map(); known.Index >= latest.Index {
						return "the new map"
					}
					return "an old map"
				})
			}
			took = append(took, time.Since(began))
		}
	}
	perChange := (n.sent.Load() - before) / int64(len(took))
	slices.Sort(took)
	latest, _ := a.Map()
	encoded, err := json.Marshal(latest)
	if err != nil {
		t.Fatal(err)
	}
	before = n.sent.Load()
	time.Sleep(rest)
	t.Logf("%d nodes: the map has %d bytes; a change is known everywhere after %v, at most %v, and takes %d bytes; at rest, %d bytes a second",
		len(members), len(encoded), took[len(took)/2], took[len(took)-1], perChange, (n.sent.Load()-before)/int64(rest/time.Second))
}
