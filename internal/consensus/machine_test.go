package consensus

import (
	"bytes"
	"encoding/json"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// sink is a raft.SnapshotSink in memory.
type sink struct{ bytes.Buffer }

func (*sink) ID() string    { return "" }
func (*sink) Cancel() error { return nil }
func (*sink) Close() error  { return nil }

// TestMachine: a snapshot stands for the entries before it, and an entry of a later version ends the machine's trust in itself.
func TestMachine(t *testing.T) {
	t.Parallel()
	var learned *cluster.Topology
	told := 0
	m := newMachine(func(t *cluster.Topology) { learned = t }, func(string) { told++ })
	apply := func(m *machine, index uint64, c *cluster.Change) any {
		entry, err := json.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		return m.Apply(&raft.Log{Index: index, Data: entry})
	}
	apply(m, 3, &cluster.Change{Action: cluster.Found, Map: cluster.New(cluster.Node{ID: idOf("a")})})
	apply(m, 4, addSlots("a", 0, 9))
	if refused, _ := apply(m, 5, addSlots("a", 9, 9)).(error); refused == nil || learned.Index != 4 || m.applied != 5 {
		t.Errorf("%v; the map is that of entry %d, and %d is applied", refused, learned.Index, m.applied)
	}
	late := &cluster.Change{Action: cluster.Fail, Node: idOf("a"), Term: 1}
	if refused, _ := apply(m, 6, late).(error); refused != cluster.ErrOutdated || learned.Index != 4 {
		t.Errorf("a change that another leader has wanted: %v, and the map is that of entry %d", refused, learned.Index)
	}
	snapshot, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var written sink
	if err := snapshot.Persist(&written); err != nil {
		t.Fatal(err)
	}
	restored := newMachine(func(t *cluster.Topology) { learned = t }, func(string) { told++ })
	if err := restored.Restore(io.NopCloser(&written)); err != nil || learned.Owner(9) == nil || restored.applied != 6 {
		t.Errorf("%v; restored as of entry %d", err, restored.applied)
	}
	apply(restored, 7, &cluster.Change{Action: "dance"})
	apply(restored, 8, addSlots("a", 10, 10))
	if state, trusted := restored.latest(); trusted || told != 1 || state.Owner(10) != nil {
		t.Errorf("after an unknown entry: trusted %t, told %d times", trusted, told)
	}
	if _, err := restored.Snapshot(); err == nil {
		t.Error("a map that can't be trusted replaces the log")
	}
}
