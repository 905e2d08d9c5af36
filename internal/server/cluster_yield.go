package server

import (
	"context"
	"time"

	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
)

// This file hands the part of a master over to a replica of the same cluster. The master has all clients wait and says how much there is in
// its stream; the replica takes over when it has that. Then the clients go on, and are sent to the replica.

// handOverPatience is how long a master that ends waits for a replica to take over, which takes some 25 ms.
const handOverPatience = 2 * time.Second

// handOverInCluster has a replica take over before this master ends, so that nobody has to find out that it is gone.
// It reports whether one has.
func (s *Server) handOverInCluster(ctx context.Context) bool {
	if n, _ := s.replicas.count(s.clock.Uptime()); n == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, handOverPatience)
	defer cancel()
	if !s.member.HandOver(ctx) {
		return false
	}
	s.log.Notice("A replica has taken over")
	return true
}

// succeed has this replica take over from its master, which is about to end.
func (s *Server) succeed() error {
	if err := s.request(lifecycle.BeginTakeover{}); err != nil {
		return err
	}
	defer s.notify(lifecycle.TakeoverEnded{})
	return s.member.TakeOver(false, s.follower.CatchUp, s.showMap)
}

// leadershipTimeout is how long a leader that ends waits for its successor. It allows for a second
// election, which may need this node's vote.
const leadershipTimeout = 4 * time.Second

// transferLeadership has another node lead the cluster before this one ends.
func (s *Server) transferLeadership(ctx context.Context) {
	if s.isDraining() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leadershipTimeout)
	defer cancel()
	if s.member.StepDown(ctx) {
		s.log.Notice("Another node leads the cluster now")
	}
}

// pausesForReplica reports whether all clients wait because a replica is taking over.
func (s *Server) pausesForReplica() bool { return s.status().Role.Pause() == lifecycle.PauseAll }

func (s *Server) nodeTimeout() time.Duration {
	return time.Duration(s.config().ClusterNodeTimeoutMillis) * time.Millisecond
}

// yield has all clients wait, and returns where the stream ends then.
func (s *Server) yield(ctx context.Context) (end consensus.Ending, err error) {
	if err := s.request(lifecycle.PauseClients{}); err != nil {
		return end, err
	}
	if err := s.awaitLookAround(); err != nil {
		return end, err
	}
	if ctx.Err() != nil { // the loops have stalled, and the replica has given up
		s.resume()
	}
	if err := s.request(lifecycle.ClientsPaused{}); err != nil {
		return end, err
	}
	end = consensus.Ending{Offset: s.streamedUntil(), History: s.stream.History().ID}
	s.wakeFeeders()
	s.log.Notice("A replica takes over: clients wait")
	return end, nil
}

// resume lets the clients go on by the latest map.
func (s *Server) resume() {
	if s.pausesForReplica() {
		s.showMap()
		s.notify(lifecycle.ResumeClients{})
	}
}
