package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

// TestCheckForced: d is to replace its running master a, which also has the replica e.
func TestCheckForced(t *testing.T) {
	e, at := nodeOf(idOf('e')), revision.Parse
	topology := apply(t, threeMasters(t), Change{Action: Join, Joins: &e}, Change{Action: Replicate, By: e.ID, Node: idA})
	const allowed = "<nil>"
	for name, row := range map[string]struct {
		change func(a, d, e *Report)
		want   string
	}{
		"all have the same":          {func(a, d, e *Report) {}, allowed},
		"the master has more":        {func(a, d, e *Report) { a.Revision = at("1:5:101") }, "Wait until this node has caught up"},
		"it has no copy yet":         {func(a, d, e *Report) { *d = Report{IsEmpty: true} }, "has no keys"},
		"a replica loads":            {func(a, d, e *Report) { e.IsLoading = true }, allowed},
		"after the master's restart": {func(a, d, e *Report) { a.IsNew, e.IsLoading = true, true }, "try again"},
		"a replica has more":         {func(a, d, e *Report) { a.IsNew, e.Revision = true, at("1:6:0") }, e.CommandLine("CLUSTER FAILOVER FORCE")},
		"another master's keys":      {func(a, d, e *Report) { a.IsNew, e.Revision = true, at("2:6:0") }, allowed},
		"it has only just joined":    {func(a, d, e *Report) { a.IsNew, *d = true, Report{IsEmpty: true, Revision: at("2:1:0")} }, e.CommandLine("CLUSTER FAILOVER FORCE")},
		"the keys were flushed":      {func(a, d, e *Report) { a.IsNew, d.IsEmpty, d.Revision = true, true, at("1:5:101") }, allowed},
		"a master without revisions": {func(a, d, e *Report) { *a, *d = Report{}, Report{IsEmpty: true, IsCopy: true} }, allowed},
	} {
		reports := map[string]*Report{}
		for _, id := range []string{idA, idD, e.ID} {
			reports[id] = &Report{Revision: at("1:5:100")}
		}
		row.change(reports[idA], reports[idD], reports[e.ID])
		err := topology.CopiesOf(idD, func(id string) *Report { return reports[id] }).CheckForced(idD, "FORCE")
		// With three nodes and a master that is down, stopping another one would lose the majority.
		if text := fmt.Sprint(err); !strings.Contains(text, row.want) || strings.Contains(text, "stop") {
			t.Errorf("%s: %v, want %s", name, err, row.want)
		}
	}
}

func TestCommandLine(t *testing.T) {
	for want, n := range map[string]*Node{
		"redis-cli -h ::1 -p 1 PING":           {Host: "::1", Port: 1, TLSPort: 2},
		"redis-cli -h A-0.svc -p 2 --tls PING": {Host: "::1", Hostname: "A-0.svc", TLSPort: 2},
		`redis-cli -h 'a;'\''b' -p 1 PING`:     {Hostname: "a;'b", Port: 1},
	} {
		if got := n.CommandLine("PING"); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
