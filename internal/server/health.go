package server

import (
	"fmt"
	"math"
)

// obstacles returns why a load balancer should send no clients now, or nothing if CL.THROTTLE is answered as configured. They follow
// from the same state as the gates (call_gates.go), except that this also holds for a server that has no data yet and one that is about to
// end. Any goroutine may ask.
//
// A full server has no obstacle: it still decides every call that needs no new memory, and a Service may have no other server.
//
// Of a cluster only what concerns this node counts. That slots lack an owner does not: no other node would answer better. Without
// cluster-nodes a node is ready before it is in a cluster, since whoever forms that may wait until its nodes are ready.
func (s *Server) obstacles() (found []string) {
	add := func(when bool, format string, args ...any) {
		if when {
			found = append(found, fmt.Sprintf(format, args...))
		}
	}
	loading := s.store.LoadingStatus()
	add(loading.Active, "loading the data: %d of %d bytes", loading.Done, loading.Total)
	stall := s.stall()
	add(stall != "", "stalled: %s", stall)
	add(s.endsSoon(), "shutting down")
	if err := s.diskTrouble(); err != nil {
		add(true, "changes are refused: %v", err)
	}
	add(s.lacksReplicas(s.clock.Now()), "changes are refused: too few replicas follow")
	status := s.status()
	master := status.link
	if master != nil && master.HoldsOut() {
		add(true, "the master started without data, and this replica keeps its own keys")
	} else if master != nil && !master.IsUp() {
		// After a failover the link is new, but the keys are still those of the same shard.
		hasSynced := master.DownSince() >= 0 || status.IsCopy(s.clock.Uptime(), s.conditionOf(master), math.MaxInt64)
		add(!hasSynced, "%s", s.describeUnsynced())
		add(!s.config().ReplicaServeStaleData && !s.config().HasStandalonePort(), "the master can't be reached")
	}
	if s.member != nil {
		add(!s.mayDecide() && !s.relaysThroughElection(), "calls get CLUSTERDOWN: no leader of the cluster has confirmed lately that this node may decide")
		add(master == nil && s.isToFollow(), "%s", s.describeUnsynced())
	}
	if err := s.standalone.relay.Obstacle(); err != nil {
		add(true, "standalone-port cannot take clients to the master: %v", err)
	}
	if s.listed != nil {
		reason := s.listed.Obstacle()
		add(reason != "", "%s", reason)
	}
	return found
}

// describeUnsynced tells a replica that has loaded keys from an empty one. While the master is down, those
// keys may be the only ones left.
func (s *Server) describeUnsynced() string {
	if s.hasKeys() {
		return "it has keys, but cannot tell whether they are current until it has synced with its master"
	}
	return "no copy of the master's keys yet"
}

// relaysThroughElection reports whether a replica's lease has ended so recently that a new leader may be
// about to renew it. All leases can end in an election, and a load balancer without any node would refuse
// the clients that a relay keeps waiting. A master that has just handed over has given its lease up too.
func (s *Server) relaysThroughElection() bool {
	return s.isReplica() && s.config().HasStandalonePort() && s.member.HasHadLease() && s.member.LeaseLeft() > -s.nodeTimeout()
}

// isToFollow reports whether the cluster has made this node a replica, which it may learn only after a start. The loops hear it a moment later.
func (s *Server) isToFollow() bool {
	latest, self := s.member.Map()
	me := latest.Node(self)
	return me != nil && !me.IsMaster()
}
