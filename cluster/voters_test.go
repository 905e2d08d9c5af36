package cluster

import (
	"slices"
	"strings"
	"testing"
)

// TestVoters: nodes are written as letter and host, with ! for one that has failed and ~ for a replica. The first is the leader.
func TestVoters(t *testing.T) {
	for _, row := range []struct{ nodes, now, want string }{
		{"a1", "", "a"},
		{"a1 b2", "a", "a"},
		{"a1 b2 c3", "a", "abc"},
		{"a1 b2 c3 d4", "abc", "abc"},
		{"a1 b2 c3 d4", "abd", "abd"},
		{"a1 b2! c3 d4", "abc", "acd"},
		{"a1 b2! c3", "abc", "abc"},
		{"a1 b1 c2 d3", "", "acd"},
		{"a1 b2~ c3~ d4", "", "adb"},
		{"a1 b2 c3 d4~ e5~ f6~", "abdef", "abdef"},
		{"a1 b2 c3 d4 e5 f6 g7", "", "abcde"},
		{"a1 b1 c1 d1 e1", "", "abcde"},
	} {
		topology := &Topology{}
		for field := range strings.FieldsSeq(row.nodes) {
			n := Node{ID: field[:1], Host: field[1:2], Failed: strings.HasSuffix(field, "!")}
			if strings.HasSuffix(field, "~") {
				n.Master = "a"
			}
			topology.nodes = append(topology.nodes, n)
		}
		got, want := topology.Voters("a", strings.Split(row.now, "")), strings.Split(row.want, "")
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("of %s, where %s vote, %v are to vote, want %v", row.nodes, row.now, got, want)
		}
	}
}
