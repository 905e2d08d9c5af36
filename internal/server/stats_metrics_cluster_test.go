package server

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

// clusterFigures returns the metrics of a node's cluster as name=value, without what all of the names begin with.
func clusterFigures(t testing.TB, s *Server) string {
	t.Helper()
	var found []string
	for line := range strings.Lines(get200(t, s, "/metrics")) {
		if figure, is := strings.CutPrefix(line, "cellserver_cluster_"); is {
			found = append(found, strings.Replace(strings.TrimSpace(figure), " ", "=", 1))
		}
	}
	return strings.Join(found, " ")
}

// TestClusterMetrics: each node tells how its cluster is, and whether it may take part in it.
func TestClusterMetrics(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 1, func(c *Config) { withMetrics(t)(c); quickFailover(c) })
		const shape = `failed_nodes=%d leader_known=%d may_decide=%d moving_slots=%d nodes{role="master"}=2 nodes{role="replica"}=1 ok=%d replicas=%d size=2 ` +
			`slots{served_by="nobody"}=%d slots{served_by="others"}=%d slots{served_by="this"}=%d`
		shows := func(s *Server, figures ...any) {
			t.Helper()
			replicas := 0
			if s == nodes[0] {
				replicas = 1
			}
			want, got := fmt.Sprintf(shape, slices.Insert(figures, 5, any(replicas))...), ""
			eventually(t, want, func() bool {
				got = clusterFigures(t, s)
				return got == want
			})
		}
		for i, own := range []int{8192, 8192, 0} {
			shows(nodes[i], 0, 1, 1, 0, 1, 0, 16384-own, own)
		}
		lint(t, get200(t, nodes[0], "/metrics"))

		c := dial(t, nodes[0])
		_, other := nodes[1].member.Map()
		c.expect("CLUSTER SETSLOT 5 MIGRATING "+other, "OK")
		c.expect("CLUSTER DELSLOTS 7", "OK")
		shows(nodes[1], 0, 1, 1, 1, 0, 1, 8191, 8192)
		c.expect("CLUSTER ADDSLOTS 7", "OK")
		shows(nodes[1], 0, 1, 1, 1, 1, 0, 8192, 8192)

		get200(t, nodes[0], "/readyz")
		for _, s := range nodes[1:] {
			if err := s.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		eventually(t, "the node is alone, and not ready", func() bool {
			status, reasons := getWeb(t, nodes[0], "/readyz")
			return status == http.StatusServiceUnavailable && strings.Contains(reasons, "may decide")
		})
		eventually(t, "it says so", func() bool {
			return strings.Contains(clusterFigures(t, nodes[0]), "leader_known=0 may_decide=0 moving_slots=1") && strings.Contains(clusterFigures(t, nodes[0]), " ok=0 ")
		})
	})
}

// TestReadyBeforeTheCluster: a node is ready before there is a cluster, or nobody could make one of pods. One that has just heard that another
// has taken over from it is not, or Kubernetes would restart that one while this has no copy.
func TestReadyBeforeTheCluster(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) {
		withMetrics(t)(c)
		c.ClusterEnabled = true
	})
	get200(t, s, "/readyz")
	if got := clusterFigures(t, s); !strings.Contains(got, " ok=0 ") || !strings.Contains(got, "leader_known=1 may_decide=1") {
		t.Error(got)
	}
	other := addNeighbour(t, s)
	_, self := s.member.Map()
	s.viewing.Lock() // so the loops don't hear of it
	err := s.member.Change(&cluster.Change{Action: cluster.Replicate, By: self, Node: other})
	status, reasons := getWeb(t, s, "/readyz")
	s.viewing.Unlock()
	if err != nil || status != http.StatusServiceUnavailable || !strings.Contains(reasons, "no copy") {
		t.Errorf("%v, %d %s", err, status, reasons)
	}
}
