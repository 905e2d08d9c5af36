package server

import (
	"context"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// This file keeps a node that has handed over running until its clients have moved to the new master.
// Cluster clients keep idle connections to every node, so they have moved once none needs a redirection.

const (
	// briefRedirectSilence replaces redirectSilence if no client seems to take this node for the master.
	briefRedirectSilence = 100 * time.Millisecond
	// redirectLookEvery is how often the redirections are counted.
	redirectLookEvery = 10 * time.Millisecond
)

// redirect passes this node's clients and the Raft leadership on to other nodes.
func (s *Server) redirect(ctx context.Context, await lifecycle.Clients) {
	ctx, cancel := context.WithTimeout(ctx, max(leadershipTimeout, s.stopTimes.redirect))
	defer cancel()
	var redirecting sync.WaitGroup
	if await != lifecycle.NoClients {
		redirecting.Go(func() { s.redirectClients(ctx, await == lifecycle.IdleClients) })
	}
	s.transferLeadership(ctx)
	redirecting.Wait()
	s.awaitSeal(ctx)
	s.transferLeadership(ctx) // another node that stops may have chosen this one meanwhile
}

// redirectClients returns once a replica has redirected no client for a while. It does not wait on a
// master, which has nobody to send its clients to.
func (s *Server) redirectClients(ctx context.Context, expectsMore bool) {
	ctx, cancel := context.WithTimeout(ctx, s.stopTimes.redirect)
	defer cancel()
	count, last := s.redirections(), s.clock.Uptime()
	for !s.isDraining() && s.status().Role != lifecycle.Master {
		now := s.clock.Uptime()
		if latest := s.redirections(); latest != count {
			count, last, expectsMore = latest, now, true
		}
		if s.pausesForReplica() {
			last = now // the handover is slow, and calls still wait for their redirection
		}
		silence := briefRedirectSilence
		if replicas, _ := s.replicas.count(0); expectsMore && s.clients() > replicas {
			silence = s.stopTimes.redirectSilence
		}
		if now-last >= silence {
			return
		}
		select {
		case <-time.After(redirectLookEvery):
		case <-ctx.Done():
			return
		}
	}
}

// redirections returns how many commands have been answered with MOVED.
func (s *Server) redirections() (count uint64) {
	for _, published := range s.stats.Loops {
		published.Use(func(r *observe.Record) { count += r.Errors["MOVED"] })
	}
	return count
}
