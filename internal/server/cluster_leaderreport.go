package server

import (
	"math"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/masterlink"
)

// reportToLeader says what the leader has to know of this node to choose who takes over.
func (s *Server) reportToLeader() cluster.Report {
	c := s.config()
	r := cluster.Report{Boot: s.runID, Offset: s.stream.Offset(), Priority: c.ReplicaPriority, Forgets: s.store.Forgets(c)}
	r.Refuses = s.store.DiskTrouble(c) != nil
	r.DiskFails = r.Refuses || s.store.IsFailing(c)
	if c.ClusterReplicaNoFailover {
		r.Priority = 0
	}
	view := s.view.Load() // not the latest map: until the loops go by that, they decide by this one
	status, now := s.status(), s.clock.Uptime()
	link, maxAge := s.conditionOf(status.link), s.maxCopyAge()
	r.IsSlow, r.IsStopping = s.progress.IsSlow(), status.Phase != lifecycle.Serving
	r.HasSynced = status.IsCopy(now, link, math.MaxInt64)
	r.IsCopy = status.IsCopy(now, link, maxAge)
	r.MachineTime, r.IsLoading = s.clock.Vote(), s.store.IsLoading()
	if !r.IsLoading {
		r.Revision, r.IsEmpty = s.stream.Revision(), !s.hasKeys()
	}
	if view == nil {
		return r // the server is still being made
	}
	r.Index = view.Index
	r.WasCopy = s.needsLease() && status.IsCopy(max(0, now-s.member.MasterIdleFor()), link, maxAge)
	r.IsComplete = s.validSeal() != masterlink.Seal{}
	r.WasSaved = s.isOwnSeal(s.follower.Seal())
	return r
}

// maxCopyAge returns for how long a master may have gone on without a replica that takes over.
func (s *Server) maxCopyAge() time.Duration {
	factor, timeout := time.Duration(s.config().ClusterReplicaValidityFactor), s.nodeTimeout()
	if factor == 0 || timeout > math.MaxInt64/factor {
		return math.MaxInt64
	}
	return factor * timeout
}

// conditionOf describes a link, which may be nil, for package lifecycle. In a partition the connection
// stays open until repl-timeout, so the link counts as down from when a ping is overdue.
func (s *Server) conditionOf(k *masterlink.Link) lifecycle.Link {
	if k == nil {
		return lifecycle.Link{}
	}
	link := lifecycle.Link{IsUp: k.IsUp(), DownSince: k.DownSince(), KeysDropped: s.follower.KeysDropped()}
	overdue := k.LastApplied() + time.Duration(s.config().ReplPingReplicaPeriodSeconds+1)*time.Second
	if link.IsUp && s.clock.Uptime() > overdue || link.DownSince > overdue {
		link.IsUp, link.DownSince = false, overdue
	}
	return link
}
