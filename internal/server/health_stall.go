package server

import (
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/server/watchdog"
)

// This file acts on a stall. The server is not ready then, and a node of a cluster also gives up its
// lease and the Raft leadership. Nothing here takes a shard or waits for the disk.

const (
	// standaloneStallTimeout takes the place of cluster-node-timeout outside a cluster.
	standaloneStallTimeout = 3 * time.Second
	// restingCheck is how often the watchdog checks while the server is idle.
	restingCheck = 5 * time.Second
)

// progress has the watchdog, and the work that it watches besides the loops'.
type progress struct {
	watchdog.Watchdog
	raftWrites, replicaWrites watchdog.Work
	stalls                    atomic.Int64
}

// watchProgress runs until the loops have ended.
func (s *Server) watchProgress() {
	p := &s.progress
	p.Watch(&p.raftWrites, "a write to the Raft log does not return: the disk hangs, or the process gets no CPU time")
	p.Watch(&p.replicaWrites, "a write to the AOF does not return")
	for _, l := range s.loops {
		p.Watch(&l.work, "an event loop is blocked by the disk, or gets no CPU time")
	}
	for resting := restingCheck; s.standBy(watchdog.Interval, resting); {
		timeout, wasStalled := standaloneStallTimeout, p.Stall() != ""
		if s.member != nil {
			timeout = s.nodeTimeout()
		}
		resting = restingCheck
		if p.Check(timeout) {
			resting = watchdog.Interval
		}
		stall := s.stall()
		if s.member != nil {
			s.member.SetStalled(stall != "")
			s.stopUselessScript()
		}
		if stall != "" {
			s.standalone.interrupt()
		}
		switch {
		case stall != "" && !wasStalled:
			p.stalls.Add(1)
			s.log.Warning("The server has stalled for %v, and is not ready: %s", timeout, stall)
		case stall == "" && wasStalled:
			s.log.Warning("The stall is over")
		}
	}
}

// stall returns why the server has stalled, or "".
func (s *Server) stall() string {
	stall := s.progress.Stall()
	if stall != "" && s.scripts.IsRunning() {
		return "a script does not end. Send SCRIPT KILL, or SHUTDOWN NOSAVE if it has written"
	}
	return stall
}

// stopUselessScript ends the script of a master that has been replaced, so that it can rejoin. A full
// resync undoes what the script has written.
func (s *Server) stopUselessScript() {
	if s.progress.Stall() != "" && s.scripts.IsRunning() && !s.isReplica() && s.isToFollow() {
		s.scripts.Stop()
	}
}

func (s *Server) beginRaftWrite() (done func()) {
	s.progress.raftWrites.Begin()
	s.bustle.goesOn() // which wakes the watchdog
	s.machine.delayRaft()
	return s.progress.raftWrites.End
}

// writeReplicatedAOF is writeAOF for the link to the master.
func (s *Server) writeReplicatedAOF() {
	s.progress.replicaWrites.Begin()
	defer s.progress.replicaWrites.End()
	if aof := s.store.AOF(); aof != nil && s.member == nil {
		aof.RecordOffset(s.stream.Offset()) // see storage.PlaceOfKeys
	}
	s.writeAOF()
}

// isStale reports whether another node may have decided since this one has decided the calls of a batch.
// A node that was replaced gets a lease again as a replica, so the lease alone does not tell.
func (l *loop) isStale(b *batch) bool {
	s := l.server
	if b.view == nil || !b.view.HasLease() || !b.hasDecided {
		return false
	}
	return s.clock.Uptime() > l.decidesTill && !s.mayDecide() || s.status().DeposedAt > b.view.Index && s.needsLease()
}

// noteDecision makes isStale apply to a script or a transaction, which can decide without a write.
func (c *conn) noteDecision() {
	if c.batch != nil {
		c.batch.hasDecided = true
	}
}
