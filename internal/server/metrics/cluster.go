package metrics

import (
	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file has the part of /metrics that nodes of a cluster have, and no other servers. It is what the loops go by and CLUSTER INFO tells.
// What each single node does is on the node's own /metrics, so nothing here grows with the cluster.

var clusterMetrics = []metricRow{
	ofCluster("cellserver_cluster_ok", "1 if CLUSTER INFO says cluster_state:ok. Otherwise calls get CLUSTERDOWN.", func(s *scrape, v *cluster.View) float64 {
		return flag(!v.IsDown && s.state.MayDecide)
	}),
	ofCluster("cellserver_cluster_may_decide", "1 while the node may answer for its slots: a majority has confirmed it lately, or cluster-lease is loose.",
		func(s *scrape, _ *cluster.View) float64 { return flag(s.state.MayDecide) }),
	ofCluster("cellserver_cluster_leader_known", "1 if the node knows which node leads the cluster. Without a leader nobody takes over from a node that fails.",
		func(s *scrape, _ *cluster.View) float64 { return flag(s.state.KnowsLeader) }),
	{"cellserver_cluster_slots", "Hash slots by who serves them: this node, others, or nobody. Nobody serves a slot whose owner is missing or has failed.", gauge, "served_by",
		func(s *scrape, _ *stats.Totals, tell tell) {
			if v := s.state.View; v != nil {
				tell(float64(v.Census.Own), "this")
				tell(float64(v.Census.Served-v.Census.Own), "others")
				tell(float64(slot.Count-v.Census.Served), "nobody")
			}
		}},
	ofCluster("cellserver_cluster_moving_slots", "Slots on their way from one node to another.", func(_ *scrape, v *cluster.View) float64 { return float64(v.Census.Moving) }),
	{"cellserver_cluster_nodes", "Nodes that this one knows, itself included, by role: master or replica.", gauge, "role", func(s *scrape, _ *stats.Totals, tell tell) {
		if v := s.state.View; v != nil {
			tell(float64(v.Census.Masters), "master")
			tell(float64(v.Census.Replicas), "replica")
		}
	}},
	ofCluster("cellserver_cluster_failed_nodes", "Nodes that have failed or do not answer.", func(s *scrape, v *cluster.View) float64 {
		return float64(v.Census.Failed + s.state.SilentNodes)
	}),
	ofCluster("cellserver_cluster_replicas", "Replicas that the cluster has assigned to this node, connected or not.", func(_ *scrape, v *cluster.View) float64 {
		if v.Self == nil {
			return 0
		}
		return float64(len(v.Replicas(v.Self.ID)))
	}),
	ofCluster("cellserver_cluster_size", "Masters that have slots.", func(_ *scrape, v *cluster.View) float64 { return float64(v.Census.Owners) }),
}

// ofCluster makes a row without a label, which only nodes of a cluster have.
func ofCluster(name, help string, read func(s *scrape, v *cluster.View) float64) metricRow {
	return metricRow{name, help, gauge, "", func(s *scrape, _ *stats.Totals, tell tell) {
		if v := s.state.View; v != nil {
			tell(read(s, v))
		}
	}}
}
