package server

import (
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/metrics"
)

// This file gathers the server's figures for INFO, MEMORY and /metrics. No function here takes a shard
// or waits for a loop.

// report returns the server's figures for a command that the loop executes. They include everything done
// earlier for the same client.
func (l *loop) report() *info.Source {
	l.publishUpToHere()
	l.surveyClients()
	return l.server.report()
}

func (s *Server) report() *info.Source {
	return &info.Source{
		Config:      s.config,
		Clock:       &s.clock,
		RunID:       s.runID,
		Stats:       &s.stats,
		MemoryWatch: &s.memory,
		Policies:    s.policies,
		Connections: s.reportConnections,
		Channels:    s.reportChannels,
		Memory:      s.reportMemory,
		Persistence: s.store.Status,
		Replication: s.reportReplication,
		NodeList:    s.listed,
		Leader:      s.leaderAddress(),
	}
}

func (s *Server) leaderAddress() string {
	if s.member == nil {
		return ""
	}
	n := s.member.Leader()
	if n == nil {
		return ""
	}
	return nodeName(n)
}

func (s *Server) reportHealth() info.Health {
	h := info.Health{NotReady: s.obstacles(), BudgetsAtRisk: s.durability.AtRisk(), Report: s.health.Report()}
	if s.member != nil {
		h.Self, h.Leader = s.view.Load().Self, s.member.Leader()
		h.Revision = s.stream.Revision()
		h.Outages, h.Impasses = s.member.Outages()
	}
	h.DivergedFile = s.store.DivergedFile()
	return h
}

func (s *Server) reportConnections() info.Connections {
	replicas, _ := s.replicas.count(0)
	c := info.Connections{
		Open: s.clients(), Replicas: replicas, Migrate: s.migrator.CachedSockets(),
		Accepted: s.accepted.Load(), Protected: s.strangers.Load(), Rejected: s.rejected.Load(),
	}
	if s.member != nil {
		c.Bus = len(s.member.Connections())
	}
	return c
}

func (s *Server) reportChannels() info.Channels {
	p := s.pubsub
	return info.Channels{Plain: p.registered(plainChannel), Patterns: p.registered(channelPattern), Shard: p.registered(shardChannel)}
}

func (s *Server) reportMemory() info.Memory {
	m := s.maxmemory.Report()
	m.BacklogBytes, m.AOFBufferBytes = s.stream.MemoryBytes(), s.store.LogBufferBytes()
	m.Scripts, m.ScriptBytes = s.scripts.Count(), s.scripts.CacheBytes()
	return m
}

func (s *Server) reportReplication() info.Replication {
	now, replicas := s.clock.Now(), &s.replicas
	r := info.Replication{
		GoodReplicas:   replicas.good(now, s.replicaPatience()),
		FailoverState:  s.failoverState(),
		BacklogActive:  replicas.isOn.Load(),
		FullResyncs:    replicas.copies.Load(),
		PartialResyncs: replicas.resumed.Load(),
		RefusedResyncs: replicas.refused.Load(),
	}
	if link := s.status().link; link != nil {
		r.Master = s.follower.Status(link)
	}
	for _, one := range replicas.standings(now) {
		r.Replicas = append(r.Replicas, info.Replica{IP: one.ip, Port: one.port, State: one.phase.String(), Acked: one.acked, Lag: one.lag})
	}
	// After the link, so that a link that is up never comes with the history from before its full resync.
	r.History, r.LeftOut = s.stream.History(), s.stream.LeftOut()
	r.BacklogBegin, r.BacklogLength = s.stream.Backlog()
	r.InputBytes, r.InputRate = s.follower.ReceivedBytes.Read(now)
	r.OutputBytes, r.OutputRate = replicas.sentBytes.Read(now)
	return r
}

func (s *Server) reportState() metrics.State {
	state := metrics.State{
		ClockOffset:    s.clock.Offset(),
		Ready:          len(s.obstacles()) == 0,
		Stalled:        s.stall() != "",
		Stalls:         s.progress.stalls.Load(),
		ChangesRefused: s.diskTrouble() != nil,
		BudgetsAtRisk:  s.durability.AtRisk(),
		EventsLost:     s.pubsub.lost.Load(),
		Refusals:       s.refusals.Counts(),
		Problems:       s.health.Report().Kinds,
		View:           s.view.Load(),

		StandaloneServed: s.standalone.served.Load(),
		Relay:            s.standalone.relay.Stats(),
	}
	if s.member != nil {
		state.MayDecide, state.KnowsLeader, state.SilentNodes = s.mayDecide(), s.member.KnowsLeader(), len(s.member.Silent())
	}
	return state
}
