package status

import (
	"maps"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
)

func TestTakeoverGoesToTheBestCopy(t *testing.T) {
	withKeys := func(revision string) remote.Info { return remote.Info{"revision": revision, "db0": "keys=1"} }
	lostDisk := remote.Info{"revision": "ff:1:0"}
	const stranger = "x :1 myself,master - 0 0 0 -"
	for name, row := range map[string]struct {
		nodes [3]remote.Info // nil: it is down
		want  string         // the end of the advice
	}{
		"the master's disk and another are lost": {[3]remote.Info{lostDisk, lostDisk, withKeys("1:1:9")}, "-h c.pods.svc -p 1 CLUSTER FAILOVER TAKEOVER"},
		"the replicas' disks are lost":           {[3]remote.Info{withKeys("1:1:9"), lostDisk, lostDisk}, "-h a.pods.svc -p 1 CLUSTER FAILOVER TAKEOVER"},
		"one replica has never synced":           {[3]remote.Info{nil, {"revision": "2:1:0"}, withKeys("1:1:9")}, "-h c.pods.svc -p 1 CLUSTER FAILOVER TAKEOVER"},
		"a later term counts before an offset":   {[3]remote.Info{nil, withKeys("1:1:90"), withKeys("1:2:9")}, "-h c.pods.svc -p 1 CLUSTER FAILOVER TAKEOVER"},
		"a flush is the latest change":           {[3]remote.Info{nil, withKeys("1:1:9"), {"revision": "1:1:10"}}, "-h c.pods.svc -p 1 CLUSTER FAILOVER TAKEOVER"},
		"a replica is loading":                   {[3]remote.Info{nil, withKeys("1:1:9"), {"loading": "1"}}, "Wait until all have loaded."},
		"none is missing":                        {[3]remote.Info{withKeys("1:1:9"), withKeys("1:1:9"), withKeys("1:1:9")}, "recover without them."},
	} {
		var flags [3]string
		for i, info := range row.nodes {
			if info == nil {
				flags[i] = "fail?"
			}
		}
		g := threeNodes(t, flags)
		for i, info := range row.nodes {
			if info == nil {
				continue
			}
			n := g[i]
			n.info["leader_id"] = ""
			if maps.Copy(n.info, info); maps.Equal(info, lostDisk) {
				n.view, _ = remote.ParseMembers(stranger, "")
			}
		}
		if p := g.checkMajority(); p == nil || !strings.HasSuffix(p.Remedy+p.Command, row.want) {
			t.Errorf("%s: %+v", name, p)
		}
	}
}
