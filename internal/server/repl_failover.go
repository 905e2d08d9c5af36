package server

import (
	"errors"
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/masterlink"
)

// This file tells package lifecycle what it needs to know during a FAILOVER.

// failoverLook is how often the server looks whether a replica has caught up.
const failoverLook = time.Millisecond

// watchReplicas reports how far the replicas are, for as long as a failover waits for one.
func (s *Server) watchReplicas(failoverID int) {
	check := func() lifecycle.Event {
		return lifecycle.CheckReplicas{FailoverID: failoverID, Offset: s.stream.Offset(), Replicas: s.replicasAsPeers()}
	}
	for s.status().AwaitsReplica(failoverID) {
		// A dry run tells whether it is worth stopping the shards.
		if _, actions, _ := s.status().Step(s.clock.Uptime(), check()); len(actions) > 0 {
			s.shards.ExclusivelyAll(waitForShard, func() {
				s.shards.HandOver(s.clock.Now())
				s.notify(check())
			})
		}
		select {
		case <-time.After(failoverLook):
		case <-s.stopped:
			return
		}
	}
}

func (s *Server) replicasAsPeers() (peers []lifecycle.Peer) {
	for _, r := range s.replicas.standings(s.clock.Now()) {
		address := lifecycle.Address{Host: r.ip, Port: int(r.port)}
		peers = append(peers, lifecycle.Peer{Address: address, IsOnline: r.phase == isOnline, Offset: r.acked})
	}
	return peers
}

// askedToTakeOver returns what the link to a failover's target needs to know of it; nil for 0.
func (s *Server) askedToTakeOver(failoverID int) masterlink.Failover {
	if failoverID == 0 {
		return nil
	}
	return func() (settle func(refusal error)) {
		if s.status().Failover.ID != failoverID {
			return nil
		}
		return func(refusal error) { s.settleFailover(failoverID, refusal) }
	}
}

// settleFailover reports how the target has answered PSYNC ... FAILOVER.
func (s *Server) settleFailover(failoverID int, refusal error) {
	switch {
	case refusal == nil:
		s.notify(lifecycle.FailoverAccepted{FailoverID: failoverID})
	case errors.Is(refusal, replication.ErrNotNow):
		s.shards.ExclusivelyAll(waitForShard, func() {
			s.notify(lifecycle.AbortFailover{FailoverID: failoverID, Reason: "Failover target rejected psync request"})
		})
	}
}

// succeedMaster makes the server the master because its own master asks for that. The caller has all shards.
func (s *Server) succeedMaster(id string) error {
	history := s.stream.History()
	return s.request(lifecycle.PsyncFailover{
		AskedID: id, ID: history.ID, PreviousID: history.PreviousID,
		LacksKeys: s.stream.LeftOut(), DiskFails: s.store.DiskTrouble(s.config()) != nil,
	})
}

// failoverState returns master_failover_state for INFO.
func (s *Server) failoverState() string {
	switch s.status().Role {
	case lifecycle.AwaitingReplica:
		return "waiting-for-sync"
	case lifecycle.Demoting:
		return "failover-in-progress"
	}
	return "no-failover"
}
