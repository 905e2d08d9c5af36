package server

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/masterlink"
)

// This file lets a replica take over after the whole cluster was stopped, if its master does not return.
//
// A master that stops ends its stream with a seal, which has the index of its map. It cannot decide
// again without an entry in the Raft log, so a replica that has the seal is complete until there is one.
// The replica keeps the seal with its files. Without a seal, a restarted replica may lack any number of
// calls, and never takes over by itself.
//
// The master keeps a seal too. With it, its next start does not give way to a replica, which may have less.

const (
	// sealTimeout is how long a replica that stops waits for the seal of a master that stops too.
	sealTimeout = 3 * time.Second
	// sealLookEvery is how often it looks meanwhile.
	sealLookEvery = 20 * time.Millisecond
)

// sealStream ends the stream of a master whose last client has gone.
func (l *loop) sealStream() {
	s := l.server
	if s.member == nil || !s.needsLease() {
		return
	}
	l.exclusively(s.shards.All(), func() {}) // which hands all changes to the stream
	view := s.view.Load()
	getsKeys := slices.ContainsFunc(view.Jobs(), func(job cluster.Job) bool { return job.State == cluster.Running })
	if view.Self != nil && view.Self.IsMaster() && !getsKeys {
		s.stream.Tell(masterlink.Seal{MasterID: view.Self.ID, Index: view.Index}.Command())
	}
}

// awaitSeal keeps a replica that is asked to stop running while its master is stopping too.
func (s *Server) awaitSeal(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	for ; ctx.Err() == nil && !s.isDraining(); time.Sleep(sealLookEvery) {
		now := s.status()
		if !now.End.Requested || now.link == nil || !now.link.IsUp() || s.member.MasterStays(ctx) {
			return
		}
	}
}

// validSeal returns the seal of the node's present master, or the zero value.
func (s *Server) validSeal() masterlink.Seal {
	seal, view := s.follower.Seal(), s.view.Load()
	if view == nil || view.Self == nil || view.Self.IsMaster() || view.Self.Master != seal.MasterID ||
		view.Node(seal.MasterID).Since > seal.Index {
		return masterlink.Seal{}
	}
	return seal
}

// isOwnSeal reports whether this node is a master, and has left the seal itself.
func (s *Server) isOwnSeal(seal masterlink.Seal) bool {
	view := s.view.Load()
	return view != nil && view.Self != nil && view.Self.IsMaster() && view.Self.ID == seal.MasterID
}

// loadSeal returns a replica's seal, which holds once the files are loaded. A master's own takes effect at
// once, and for this start only, since it may answer calls that leave its files unchanged.
func (s *Server) loadSeal() string {
	seal := s.store.LoadSeal()
	if seal == "" {
		return ""
	}
	if _, self := s.member.Map(); !strings.Contains(seal, self) {
		return seal
	}
	if s.store.RemoveSeal() == nil {
		s.follower.SetSeal(seal)
	}
	return ""
}

// saveSeal is the last use of the disk, after the files are complete.
func (s *Server) saveSeal() {
	if s.member == nil {
		return
	}
	seal, view := s.validSeal(), s.view.Load()
	// A master that has had no lease may have lost keys which its replicas have.
	if view.Self != nil && view.Self.IsMaster() && (s.member.HasHadLease() || s.isOwnSeal(s.follower.Seal())) {
		seal = masterlink.Seal{MasterID: view.Self.ID, Index: view.Index}
	}
	if err := errors.Join(s.member.RecordSaved(), s.store.SaveSeal(seal.String())); err != nil {
		s.log.Warning("Can't record that this node's files are complete, so its next start will rely on the other nodes: %v", err)
	}
}
