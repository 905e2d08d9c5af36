package server

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/replication"
	"github.com/cellserver/cellserver/server/internal/identity"
)

// This file decides what the server is: a master, or the replica of one, and whether it has a stream for replicas. Each change is one
// step over all shards. So every change of a key is either this server's own or its master's, and each is in the stream once.

// play gives the server its part. The stream is on if it has every change of the keys; only then can others follow the server. Its changes
// come from the shards if the server is a master, and otherwise from the master that the link leads to. Nothing else decides who fills
// the stream. The caller has all shards.
func (s *Server) play(master *masterLink, streamIsOn bool) {
	s.master.link.Store(master)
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

// becomeReplica makes the server follow a master. The caller has all shards.
//
// What the server had as a master, or from another master, it offers to the new one. If that has the same history, the server goes on
// from there, and so do its own replicas. If the other is not a master yet but is to take over, f is the failover.
func (s *Server) becomeReplica(host string, port int, f *failover) {
	k := newMasterLink(s.master.ctx, host, port)
	k.failover = f
	if old := s.master.link.Load(); old != nil {
		old.end()
	}
	s.play(k, s.replicas.isOn.Load())
	s.rememberMaster(fmt.Sprintf("%s %d", host, port))
	s.keepers.Go(func() { s.follow(k) })
}

// becomeMaster makes the server a master, if it is not. The caller has all shards, so what the old master has sent is either applied as
// a whole or dropped as a whole.
func (s *Server) becomeMaster() {
	k := s.master.link.Load()
	if k == nil {
		return
	}
	k.end()
	s.master.completeAt.Store(0)
	s.master.needsResync.Store(false)
	if s.master.keysDropped.Swap(false) {
		s.log.Warning("Promoted without keys: they were dropped for a full resync that did not finish")
	}
	s.stream.Branch(identity.NewID()) // others that have followed the old master can go on with this one
	s.play(nil, s.replicas.isOn.Load())
	if s.stream.LeftOut() {
		s.stream.SetLeftOut(false)
		s.stream.Ping(s.clock.Now()) // tells replicas at once that their master has only limits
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
		s.play(nil, s.replicas.isOn.Load())
	}
}

// startStream turns the stream on at a master. The caller has all shards.
func (s *Server) startStream() {
	s.restartStream()
	s.play(nil, true)
}

// stopStream turns the stream off if the server is a master without replicas. The caller has all shards.
func (s *Server) stopStream() (stopped bool) {
	if n, _ := s.replicas.count(s.clock.Uptime()); n > 0 || s.isReplica() || !s.replicas.isOn.Load() {
		return false
	}
	s.play(nil, false)
	s.stream.TellReclaimed(false)
	s.restartStream()
	return true
}

// restartStream begins another history. What the stream misses while it is off must not seem to be part of the old one.
func (s *Server) restartStream() {
	s.stream.Restart(replication.History{ID: identity.NewID(), Offset: s.stream.Offset()})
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

func (s *Server) dialMaster(k *masterLink) (*masterConn, error) {
	ctx, cancel := context.WithTimeout(k.ctx, s.replTimeout())
	defer cancel()
	var master *cluster.Node
	if view := s.view.Load(); view != nil {
		if view.Self == nil || view.Self.IsMaster() {
			return nil, errReplaced
		}
		master = view.Node(view.Self.Master)
	}
	conn, err := s.dialChecked(ctx, net.JoinHostPort(k.host, strconv.Itoa(k.port)), master, s.config().TLSReplication)
	if err != nil {
		return nil, err
	}
	return &masterConn{Conn: conn, server: s, link: k, patience: s.replTimeout}, nil
}
