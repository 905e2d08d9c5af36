package nodelist

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
)

// mapOf builds a map from words such as "a=0-99", a master with slots, "b<a", its replica, and "a!",
// which has failed. A node's host is the first letter of its ID, so a2 is at the address of a.
func mapOf(t *testing.T, words string) *cluster.Topology {
	t.Helper()
	m := cluster.New(cluster.Node{ID: "outsider"})
	apply := func(c cluster.Change) {
		t.Helper()
		var err error
		if m, err = m.Apply(&c, m.Index+1); err != nil {
			t.Fatalf("%s: %v", words, err)
		}
	}
	for word := range strings.FieldsSeq(words) {
		word, failed := strings.CutSuffix(word, "!")
		word, master, _ := strings.Cut(word, "<")
		id, slots, _ := strings.Cut(word, "=")
		apply(cluster.Change{Action: cluster.Join, Joins: &cluster.Node{ID: id, Hostname: id[:1], Port: 6379}})
		if r := (cluster.Range{}); slots != "" {
			_, _ = fmt.Sscanf(slots, "%d-%d", &r.First, &r.Last)
			apply(cluster.Change{Action: cluster.AddSlots, By: id, Slots: []cluster.Range{r}})
		}
		if master != "" {
			apply(cluster.Change{Action: cluster.Replicate, By: id, Node: master})
		}
		if failed {
			apply(cluster.Change{Action: cluster.Fail, Node: id})
		}
	}
	return m
}

func TestNext(t *testing.T) {
	for _, row := range []struct{ name, nodes, self, want string }{
		{"a master keeps its slots", "a=0-5", "a", "done"},
		{"a replica keeps its master", "d=0-5 b<d", "b", "done"},
		{"the first of a group takes its share", "a=0-8191 d", "d", "take [{8192 16383}]"},
		{"also if its replica came first", "a=0-8191 d e<d", "d", "take [{8192 16383}]"},
		{"but no slot that has an owner", "a=0-16000 d", "d", "take [{16001 16383}]"},
		{"a master of a grown cluster gets none", "a=0-16383 d", "d", "done"},
		{"the others follow the first", "a=0-8191 d e", "e", "follow d"},
		{"and wait for it", "a=0-8191 e f", "e", "its master d:6379 has not joined yet"},
		{"after a failover they follow the new master", "b=0-8191 a<b c", "c", "follow b"},
		{"and so does the first", "b=0-8191 a2", "a2", "follow b"},
		{"even a master from another group", "d=0-8191 b<d a", "a", "follow d"},
		{"a lost node is forgotten", "b=0-8191 a<b! a2", "a2", "forget a"},
		{"a node that runs is not", "b=0-8191 a<b a2", "a2", "has not failed yet"},
		{"nor a master before its failover", "a=0-8191! b<a a2", "a2", "CLUSTER FAILOVER FORCE"},
		{"nor the last node with some keys", "a=0-8191! d a2", "a2", "CLUSTER FORGET"},
		{"a forgotten node stays out", "a=0-8191", "b", "has forgotten this node"},
	} {
		l := layout{masters: 2, self: int(row.self[0] - 'a')}
		for _, host := range strings.Split("abcdef", "") {
			l.nodes = append(l.nodes, address{host, 6379})
		}
		change, err := l.next(mapOf(t, row.nodes), row.self)
		got := "done"
		switch {
		case err != nil:
			got = err.Error()
		case change == nil:
		case change.Action == cluster.AddSlots:
			got = fmt.Sprint("take ", change.Slots)
		case change.Action == cluster.Replicate:
			got = "follow " + change.Node
		case change.Action == cluster.Forget:
			got = "forget " + change.Node
		}
		if !strings.HasSuffix(got, row.want) && (err == nil || !strings.Contains(got, row.want)) {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}

func TestSharesCoverAllSlots(t *testing.T) {
	for masters := 1; masters <= 50; masters++ {
		l, next := layout{nodes: make([]address, 3*masters), masters: masters}, 0
		for l.self = 0; l.self < len(l.nodes); l.self += 3 {
			share := l.share()
			if size := share.Last + 1 - share.First; share.First != next || size < slot.Count/masters {
				t.Fatalf("%d masters: node %d gets %v", masters, l.self, share)
			}
			next = share.Last + 1
		}
		if next != slot.Count {
			t.Errorf("%d masters share %d slots", masters, next)
		}
	}
}

func TestAddressNames(t *testing.T) {
	n := &cluster.Node{Host: "::1", Hostname: "Pod-0", Port: 6379, TLSPort: 6380}
	for a, want := range map[address]bool{
		{"pod-0", 6379}: true, {"0::1", 6380}: true, {"pod-0", 6381}: false, {"pod-1", 6379}: false, {"::2", 6379}: false,
	} {
		if a.names(n) != want {
			t.Errorf("%s: want %t", a, want)
		}
	}
}

func TestMayLeave(t *testing.T) {
	// The states are those of the nodes before and after the one that asks, which is "me".
	for states, want := range map[string]bool{
		"up me up":                      true,
		"silent me up":                  false,
		"up me down":                    false,
		"up me loading":                 false,
		"up me empty":                   false,
		"up me leaving":                 false,
		"silent me down":                false, // the last other voter may be about to take over
		"waiting me up":                 false,
		"up me waiting":                 true,
		"waiting me waiting":            true, // a full stop
		"gone me waiting":               true,
		"leaving me gone":               true,
		"silent me waiting":             false,
		"gone me silent":                false, // names do not resolve
		"me":                            true,
		"me up":                         true,
		"me down":                       false,
		"up up me up silent":            true,
		"up gone me up silent":          false,
		"waiting up me waiting up":      true,
		"up waiting waiting me up":      false,
		"up me waiting waiting up":      true,
		"up me waiting leaving up":      true,
		"leaving me waiting leaving up": false,
		"silent silent me up empty":     false,
		"up up me gone* up":             false, // a star marks a copy of this node's keys
		"up up* me gone* up":            true,
	} {
		var others []answer
		self := 0
		for i, word := range strings.Fields(states) {
			word, hasCopy := strings.CutSuffix(word, "*")
			role := peerRole{votes: true, hasCopy: hasCopy, isGone: word == "gone"}
			if word == "me" {
				self = i
			} else {
				others = append(others, answer{index: i, state: state(strings.Replace(word, "gone", "silent", 1)), peerRole: role})
			}
		}
		if err := mayLeave(self, others, needs{votes: (len(others)+1)/2 + 1, copies: 1}); (err == nil) != want {
			t.Errorf("%s: %v", states, err)
		}
	}
}
