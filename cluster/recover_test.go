package cluster

import (
	"testing"
	"time"
)

// TestRecoverChoosesReplica: a has the replicas d and e.
func TestRecoverChoosesReplica(t *testing.T) {
	e := nodeOf(idOf('e'))
	before := apply(t, threeMasters(t), Change{Action: Join, Joins: &e}, Change{Action: Replicate, By: e.ID, Node: idA})
	behind, ahead := Report{Node: idD, Priority: 1, Offset: 5}, Report{Node: e.ID, Priority: 1, Offset: 6}
	for name, row := range map[string]struct {
		survivors        []Report
		preferred, owner string
	}{
		"the most changes":      {[]Report{behind, ahead}, idB, e.ID},
		"the operator's choice": {[]Report{{Node: idD}, ahead}, idD, idD},
		"the master survives":   {[]Report{behind, {Node: idA}}, idD, idA},
		"never synced":          {[]Report{{Node: idD, Priority: 1}}, idB, idA},
		"priority 0":            {[]Report{{Node: idD, Offset: 5}}, idB, idA},
	} {
		after := before.Recover(append(row.survivors, Report{Node: idB}), row.preferred, 1000)
		if got := after.Owner(0).ID; got != row.owner || after.Node(idB).Failed || !after.Node(idC).Failed {
			t.Errorf("%s: %.1s has the slots; nodes %+v", name, got, after.Nodes())
		}
		if NewWatch(0).Hear(after, &Report{Node: idB, Index: before.Index}, 1, time.Second) {
			t.Errorf("%s: a node gets a lease by the old map", name)
		}
	}
}
