package consensus

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestManyNodes: after some changes all nodes of a cluster have the same map, whose size is in proportion to their number.
func TestManyNodes(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		_, members := startManyNodes(t, testenv.Size(5, 15))
		spreadChanges(t, members, 3)
		if size := len(encodedMap(t, members[0])); size > 400*len(members) {
			t.Errorf("the map of %d nodes has %d bytes", len(members), size)
		}
		for _, m := range members {
			eventually(t, "true", func() string { return fmt.Sprint(encodedMap(t, m) == encodedMap(t, members[0])) })
			if known, _ := m.Map(); len(known.Nodes()) != len(members) {
				t.Errorf("a node knows %d of %d", len(known.Nodes()), len(members))
			}
		}
	})
}

// BenchmarkManyNodes measures how long a change takes to reach all nodes, and how much they send. With
// CELLSERVER_HEAVY=1 there are 100 instead of 10.
func BenchmarkManyNodes(b *testing.B) {
	n, members := startManyNodes(b, testenv.Size(5, 50))
	sentPerNode := func() float64 { return float64(n.sent.Swap(0)) / float64(len(members)) }
	sentPerNode()
	var took []time.Duration
	for b.Loop() {
		took = append(took, spreadChanges(b, members, testenv.Size(3, 20))...)
	}
	b.ReportMetric(sentPerNode()/float64(len(took)), "B/node/change")
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "ms-median")
	b.ReportMetric(slices.Max(took).Seconds()*1000, "ms-longest")
	b.ReportMetric(float64(len(encodedMap(b, members[0]))), "B/map")
	idle := testenv.Size(time.Second, 10*time.Second)
	time.Sleep(idle)
	b.ReportMetric(sentPerNode()/idle.Seconds(), "idle-B/node/s")
}

// startManyNodes starts masters with a replica each.
func startManyNodes(t testing.TB, masters int) (*network, []*Member) {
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
	return n, members
}

// spreadChanges makes two changes in each round, and returns how long each took to reach all members.
func spreadChanges(t testing.TB, members []*Member, rounds int) (took []time.Duration) {
	a := members[0]
	slots := []cluster.Range{{First: 0, Last: 0}}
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
	return took
}

func encodedMap(t testing.TB, m *Member) string {
	latest, _ := m.Map()
	encoded, err := json.Marshal(latest)
	if err != nil {
		t.Fatal(err)
	}
	return string(encoded)
}
