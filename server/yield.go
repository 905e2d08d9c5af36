package server

import (
	"context"
	"errors"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/topology"
)

// This file hands the part of a master over to a replica of the same cluster. The master has all clients wait and says how much there is in
// its stream; the replica takes over when it has that. Then the clients go on, and are sent to the replica.

// copyLasts is for how many node-timeouts after its master has fallen silent a replica's copy is good enough to take over.
const copyLasts = 10

// handOverPatience is how long a master that ends waits for a replica to take over, which takes some 25 ms.
const handOverPatience = 2 * time.Second

// handOverInCluster has a replica take over before this master ends, so that nobody has to find out that it is gone.
// It reports whether one has, in this call or an earlier one.
func (s *Server) handOverInCluster(ctx context.Context) bool {
	if s.member == nil || s.isReplica() || s.leavesAtOnce.Load() || s.closing.Load() {
		return s.handedOver.Load()
	}
	if n, _ := s.replicas.count(s.clock.Uptime()); n == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, handOverPatience)
	defer cancel()
	if s.member.HandOver(ctx) {
		s.log.Notice("A replica has taken over")
		s.handedOver.Store(true)
	}
	return s.handedOver.Load()
}

// succeed has this replica take over from its master, which is about to end. A replica that is ending
// too declines: each of the two might count on the other to keep the keys.
func (s *Server) succeed() error {
	s.leaving.Lock()
	defer s.leaving.Unlock()
	if s.endsSoon() {
		return errors.New("ERR This replica is shutting down")
	}
	return s.member.TakeOver(false, s.follower.CatchUp, s.showMap)
}

// leadershipTimeout is how long a leader that ends waits for its successor. It allows for a second
// election, which may need this node's vote.
const leadershipTimeout = 4 * time.Second

// transferLeadership has another node lead the cluster before this one ends.
func (s *Server) transferLeadership(ctx context.Context) {
	if s.member == nil || s.leavesAtOnce.Load() || s.closing.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leadershipTimeout)
	defer cancel()
	if s.member.StepDown(ctx) {
		s.log.Notice("Another node leads the cluster now")
	}
}

// reportToLeader says what the leader has to know of this node to choose who takes over.
func (s *Server) reportToLeader() cluster.Report {
	c := s.config()
	r := cluster.Report{Boot: s.runID, Offset: s.stream.Offset(), Priority: c.ReplicaPriority, Forgets: !c.AppendOnly || c.AppendFsync != "always"}
	r.Refuses = s.store.DiskTrouble(c) != nil
	r.DiskFails = r.Refuses || s.store.IsFailing(c)
	if c.ClusterReplicaNoFailover {
		r.Priority = 0
	}
	if view := s.view.Load(); view != nil { // not the latest map: until the loops go by that, they decide by this one
		r.Index = view.Index
	}
	if synced := s.lastSynced(); synced > 0 && s.isReplica() {
		r.IsCopy = s.clock.Uptime()-synced < copyLasts*s.nodeTimeout()
	}
	return r
}

// lastSynced returns the uptime at which this node last had all keys of its master, or of the replica
// that it yields to; 0 if it never had them, or has dropped them.
func (s *Server) lastSynced() time.Duration {
	switch k := s.link.Load(); {
	case k == nil && !s.yields.Load(), s.follower.KeysDropped():
		return 0
	case k == nil || k.IsUp():
		return s.clock.Uptime()
	default:
		return max(k.DownSince(), time.Duration(s.syncedNs.Load()))
	}
}

func (s *Server) nodeTimeout() time.Duration {
	return time.Duration(s.config().ClusterNodeTimeoutMillis) * time.Millisecond
}

// yield has all clients wait, and returns where the stream ends then.
func (s *Server) yield(context.Context) (end topology.Ending, err error) {
	if s.isReplica() {
		return end, errors.New("ERR This node is no master")
	}
	s.yields.Store(true)
	if err := s.awaitLookAround(); err != nil {
		return end, err
	}
	end = topology.Ending{Offset: s.streamedUntil(), History: s.stream.History().ID}
	s.wakeFeeders()
	s.log.Notice("A replica takes over: clients wait")
	return end, nil
}

// resume lets the clients go on by the latest map.
func (s *Server) resume() {
	if s.yields.Load() {
		s.showMap()
		s.yields.Store(false)
		s.tell((*loop).lookAround)
	}
}
