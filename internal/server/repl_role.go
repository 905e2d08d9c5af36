package server

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/serverid"
)

// This file makes the shards and the replication stream fit the role that package lifecycle has chosen.
// Each change is one step over all shards. So every change of a key is either this server's own or its
// master's, and each is in the stream once.

// isReplica reports whether the server follows a master.
func (s *Server) isReplica() bool { return s.status().link != nil }

const errReadOnly = argv.ReplyError("READONLY You can't write against a read only replica.")

// refusesWrites reports whether only the master may change keys.
func (s *Server) refusesWrites() bool { return s.isReplica() && s.config().ReplicaReadOnly }

// keepsDead reports whether the shards keep dead keys for now. While the server waits for a replica, the stream must come to rest, and it
// may tell of the keys that the shards forget.
func (s *Server) keepsDead() bool { return s.sweepingOff.Load() || s.status().Role.IsFailingOver() }

// connectStream sets who fills the replication stream: the master if there is one, or else the shards.
// The stream is on if it has every change of the keys, and only then can others follow the server. The
// caller has all shards.
func (s *Server) connectStream(streamIsOn bool) {
	master := s.status().link
	s.replicas.isOn.Store(streamIsOn)
	told := s.stream
	if master != nil || !streamIsOn {
		told = nil
	}
	for _, i := range s.shards.All() {
		s.shards.At(i).TellReplicas(told)
	}
	s.stream.SetRelayed(master != nil)
	s.log.SetReplica(master != nil)
}

// becomeReplica starts the status's new link. The caller has all shards.
//
// What the server had as a master, or from another master, it offers to the new one. If that has the same history, the server goes on
// from there, and so do its own replicas.
func (s *Server) becomeReplica() {
	k := s.status().link
	s.connectStream(s.replicas.isOn.Load())
	s.replicas.holdouts.clear() // the keys that they hold out against are about to go
	s.rememberMaster(fmt.Sprintf("%s %d", k.Host, k.Port))
	s.keepers.Go(func() { s.follower.Follow(k) })
}

// becomeMaster begins the history of a promoted replica. The caller has all shards, so what the old
// master has sent is either applied as a whole or dropped as a whole.
func (s *Server) becomeMaster() {
	s.standalone.promotedAt.Store(int64(s.clock.Uptime()))
	if s.follower.MovesKeysBack() {
		s.restartStream() // so that all others copy the keys, with their time
	}
	s.follower.Promote()
	s.maxmemory.ResetWarmUp()
	s.stream.Branch(serverid.NewID()) // others that have followed the old master can go on with this one
	s.connectStream(s.replicas.isOn.Load())
	if s.stream.LeftOut() {
		s.stream.SetLeftOut(false)
		s.stream.Ping(s.clock.Now()) // tells replicas at once that their master has only limits
	}
	if s.member == nil { // in a cluster, changes have to wait for beginTerm
		s.storeLoadedScripts()
		s.keepers.Go(s.store.RecordFollowed)
	}
	s.replicas.waitFrom(s.clock.Uptime())
	s.cutReplicas()
	s.rememberMaster("")
	s.log.Notice("MASTER MODE enabled")
}

// tellReclaimed has the stream tell of the dead keys that the shards reclaim from now on. A replica's stream is its master's, which it has
// to ask for them: see hasStreamFor. The caller has all shards.
func (s *Server) tellReclaimed() {
	if !s.isReplica() && !s.stream.TellsReclaimed() {
		s.stream.TellReclaimed(true)
		s.connectStream(s.replicas.isOn.Load())
	}
}

// startStream turns the stream on at a master. The caller has all shards.
func (s *Server) startStream() {
	s.restartStream()
	s.connectStream(true)
	if s.member == nil {
		// The offset has stood still while the stream was off. Files from that time must not seem to have what replicas get now.
		s.stream.Ping(s.clock.Now())
	}
	s.stream.AnnounceRevision()
}

// stopStream turns the stream off if the server is a master without replicas. The caller has all shards.
func (s *Server) stopStream() (stopped bool) {
	if n, _ := s.replicas.count(s.clock.Uptime()); n > 0 || s.isReplica() || !s.replicas.isOn.Load() {
		return false
	}
	s.stream.AnnounceRevision() // so that no replica seems to have the changes from now on
	s.connectStream(false)
	s.stream.TellReclaimed(false)
	ended := s.stream.History()
	s.stream.SetEarlier(ended.ID, ended.Offset)
	s.restartStream()
	return true
}

// restartStream begins another history. What the stream misses while it is off must not seem to be part of the old one.
func (s *Server) restartStream() {
	s.stream.Restart(replication.History{ID: serverid.NewID(), Offset: s.stream.Offset()})
}

// rememberMaster changes replicaof, for CONFIG GET and CONFIG REWRITE.
func (s *Server) rememberMaster(address string) {
	if s.member != nil {
		return // the map says it
	}
	s.setting.Lock()
	defer s.setting.Unlock()
	next := s.config().Clone()
	next.ReplicaOf = address
	s.settings.Store(next)
}

// inStep runs a step over all shards for a goroutine that is no loop. It returns false, and has done nothing, if the server no longer
// follows the master of that link.
func (s *Server) inStep(k *masterlink.Link, step func(nowNanos int64)) (follows bool) {
	s.bustle.goesOn() // the log and the sweeps have work, though all loops may rest
	s.shards.ExclusivelyAll(waitForShard, func() {
		if follows = s.status().link == k; !follows {
			return
		}
		now := s.clock.Now()
		for _, p := range s.partitions {
			s.maxmemory.MakeRoom(p, now)
		}
		s.shards.Advance(now)
		step(now)
		for _, p := range s.partitions {
			p.HandOver(now)
			p.CountChanges()
			p.Publish(now)
		}
	})
	return follows
}
