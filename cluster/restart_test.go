package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

// TestRestartScenarios: the master a and its replicas d and e have all restarted, at revision 1:5:100.
func TestRestartScenarios(t *testing.T) {
	const lease, down = time.Second, ""
	e, at := nodeOf(idOf('e')), revision.Parse
	topology := apply(t, threeMasters(t), Change{Action: Join, Joins: &e}, Change{Action: Replicate, By: e.ID, Node: idA})
	empty := func(r *Report) { r.Revision, r.IsEmpty = at(""), true }
	for name, row := range map[string]struct {
		change func(a, d, e *Report)
		master string // after three leases; empty: none
	}{
		"all have the same":             {func(a, d, e *Report) {}, "a"},
		"the replicas are down":         {func(a, d, e *Report) { d.Node, e.Node = down, down }, "a"},
		"one has a later change":        {func(a, d, e *Report) { e.Revision = at("1:5:101") }, "e"},
		"a seal does not beat that":     {func(a, d, e *Report) { a.WasSaved, e.Revision = true, at("1:5:101") }, "e"},
		"more of an earlier term":       {func(a, d, e *Report) { e.Revision = at("1:4:999") }, "a"},
		"another master's keys":         {func(a, d, e *Report) { e.Revision = at("2:9:999") }, "a"},
		"flushed on purpose":            {func(a, d, e *Report) { a.IsEmpty, a.Revision = true, at("1:5:101") }, "a"},
		"the master is loading":         {func(a, d, e *Report) { a.IsLoading = true }, ""},
		"a replica loads for ever":      {func(a, d, e *Report) { d.IsLoading = true }, "a"},
		"files of an earlier release":   {func(a, d, e *Report) { a.Revision, a.SavedRevision = at(""), at("") }, "a"},
		"another cluster's backup":      {func(a, d, e *Report) { a.Revision = at("2:9:999") }, "d"},
		"the master has run alone":      {func(a, d, e *Report) { a.Revision, e.Revision = at("1:5:100+1"), at("1:5:9999") }, "a"},
		"beside a sealed replica":       {func(a, d, e *Report) { a.Revision, e.IsComplete = at("1:5:100+1"), true }, "a"},
		"which waits for its load":      {func(a, d, e *Report) { a.IsLoading, e.IsComplete = true, true }, ""},
		"an old backup has run alone":   {func(a, d, e *Report) { a.Revision = at("1:4:100+64") }, "d"},
		"a replica has run alone":       {func(a, d, e *Report) { d.Node, e.Revision = down, at("1:5:90+64") }, "e"},
		"but with fewer changes":        {func(a, d, e *Report) { a.Revision, e.Revision = at("1:5:9999"), at("1:5:90+2") }, "a"},
		"lost, by priority":             {func(a, d, e *Report) { empty(a); e.Priority = 1 }, "e"},
		"lost, data before priority":    {func(a, d, e *Report) { empty(a); e.Priority, e.Revision = 1, at("1:5:99") }, "d"},
		"lost, one complete is up":      {func(a, d, e *Report) { empty(a); d.Node = down }, "e"},
		"lost, the complete is down":    {func(a, d, e *Report) { empty(a); d.Node, e.Revision = down, at("1:5:99") }, ""},
		"lost, the complete is loading": {func(a, d, e *Report) { empty(a); d.IsLoading, e.Revision = true, at("1:5:99") }, ""},
		"lost, none may take over":      {func(a, d, e *Report) { empty(a); d.Priority, e.Priority = 0, 0 }, ""},
		"lost everywhere":               {func(a, d, e *Report) { empty(a); empty(d); empty(e) }, "a"},
		"lost during the upgrade":       {func(a, d, e *Report) { empty(a); empty(d); a.SavedRevision, e.Revision = at(""), at("") }, "e"},
	} {
		var reports []*Report
		for _, id := range []string{idA, idD, e.ID, idB, idC} {
			reports = append(reports, &Report{
				Node: id, Boot: "2", IsNew: true, Index: topology.Index, Priority: 100, Forgets: true, Revision: at("1:5:100"), SavedRevision: at("1:5:100"),
			})
		}
		row.change(reports[0], reports[1], reports[2])
		w, master := NewWatch(0), ""
		for now := time.Duration(0); now < 3*lease && master == ""; now += lease / 10 {
			for _, r := range reports {
				if w.Hear(topology, r, now, lease) && r.Node == idA {
					master = "a"
				}
			}
			if next := w.Next(topology, now, lease); next != nil && next.Action == Promote {
				master += next.By[:1]
			}
		}
		if master != row.master {
			t.Errorf("%s: the master is %q, want %q", name, master, row.master)
		}
		if isLoss := strings.HasPrefix(name, "lost") && master == ""; isLoss {
			b := w.Brief(topology, idA, 3*lease, lease)
			if len(b.Impasses) != 1 || !slices.Equal(b.Outages, []string{b.Impasses[0].String()}) ||
				!strings.HasPrefix(b.Impasses[0].Remedy, "Start all its replicas. ") {
				t.Errorf("%s: the briefing has %q and %+v, want one impasse that asks for the replicas", name, b.Outages, b.Impasses)
			}
		}
	}
}

func TestAgreedTime(t *testing.T) {
	topology := threeMasters(t)
	for _, row := range []struct {
		clocks []int64
		want   int64 // 5 ns later
	}{
		{[]int64{900}, 0},
		{[]int64{900, 0}, 0}, // a node that tells no time
		{[]int64{900, 100}, 105},
		{[]int64{900, 100, 101}, 106},
		{[]int64{1, 100, 101}, 105},
		{[]int64{900, 900, 100, 100}, 105},
	} {
		w := NewWatch(0)
		for i, clock := range row.clocks {
			w.Hear(topology, &Report{Node: topology.nodes[i].ID, MachineTime: clock}, 0, time.Second)
		}
		if got := w.Brief(topology, idA, 5, time.Second).Time; got != row.want {
			t.Errorf("%v: %d, want %d", row.clocks, got, row.want)
		}
	}
}
