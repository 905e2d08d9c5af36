package server

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/server/health"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file describes the server to package health, and carries profiles between nodes. Package drift
// gets the digest of the policies in each.

// keepWatchingHealth works until the loops have ended.
func (s *Server) keepWatchingHealth() {
	s.health.Run(func(working, resting time.Duration) bool {
		s.policies.Drift.Expire()
		s.maxmemory.WatchKept()
		return s.standBy(working, resting)
	})
}

func (s *Server) healthState() health.State {
	t := s.stats.Collect()
	state := health.State{
		Clients: s.clients(), Counters: s.errorCounters(t),
		Facts: s.problemFacts(t), Group: s.groupFacts(),
		RetiredPasswords: s.passwords.Retired(), Policies: s.policies.Drift.Own(),
	}
	if view := s.view.Load(); view != nil {
		state.IsMaster, state.Failover, state.Peers = view.Census.Own > 0, health.ByCluster, s.clusterPeers(view)
		state.Problems = s.oldNodeProblems()
	} else {
		state.IsMaster, state.Peers = !s.isReplica(), s.replicationPeers()
		if s.pubsub.counts(plainChannel, [][]byte{[]byte("__sentinel__:hello")})[0] > 0 {
			state.Failover = health.BySentinel
		}
	}
	if pause, now := s.pause.Load(), s.clock.Now(); pause != nil && pause.endNs > now {
		state.Problems = append(state.Problems, problem.Problem{Kind: "paused", Remedy: "Wait, or send it CLIENT UNPAUSE.",
			Text: fmt.Sprintf("holds all calls back for another %s, because of CLIENT PAUSE.", describe.Wait(time.Duration(pause.endNs-now).Milliseconds()))})
	}
	if s.isBehindReplica() {
		state.Problems = append(state.Problems, problem.Problem{Kind: "behind_replica", Page: "docs/operate/replication.md#with-sync-replicas",
			Text:   "has restarted with older data than a replica has, and refuses calls so that those are not lost.",
			Remedy: "Promote the replica with the highest offset, or accept the loss with CONFIG SET sync-replicas 0."})
	}
	state.Problems = append(state.Problems, s.holdoutProblems()...)
	state.Problems = append(state.Problems, s.policies.Problems()...)
	// If the data cannot be written either, that is the problem to tell.
	if err := s.store.PoliciesError(); err != nil && state.Facts.Disk.FailingFile() == "" {
		state.Problems = append(state.Problems, problem.UnsavedPolicies(err))
	}
	return state
}

// oldNodeProblems returns at most one, since the first upgraded node of a large cluster refuses all others.
func (s *Server) oldNodeProblems() []problem.Problem {
	old := s.member.OldNodes()
	if len(old) == 0 {
		return nil
	}
	text := fmt.Sprintf("refuses the node %s, which runs %s", old[0].Name, old[0].Release)
	if len(old) > 1 {
		text += ", and " + describe.Plural(int64(len(old)-1), "other old node")
	}
	return []problem.Problem{{Kind: "old_node", Text: text + ".", Remedy: consensus.OldNodeRemedy, Page: "docs/operate/upgrading.md#skipping-releases"}}
}

func (s *Server) problemFacts(t *stats.Totals) problem.Facts {
	files := s.store.Status()
	replicas, _ := s.replicas.count(0)
	f := problem.Facts{
		Disk: problem.Disk{
			HasAOF: files.AOF.Enabled, AOFFails: files.AOF.Err != nil,
			RewriteFails: files.AOF.Stats.LastRewriteFail != nil, SnapshotFails: files.Snapshots.Failed,
			FreeBytes: files.Room.FreeBytes, NeededBytes: files.Room.NeededBytes,
		},
		IsLoading: files.Loading.Active, NotReady: s.obstacles(), Memory: s.memoryFacts(t),
		Clients: int64(s.clients() - replicas), MaxClients: int64(s.config().MaxClients),
		PolicyFileFails: s.policies.Status().LoadFailed, HasKeptPolicies: s.policies.IsKept(),
		ClockOffsetMillis: s.clock.Offset().Milliseconds(),
		Now:               problem.Counts{OOMCalls: int64(t.OutOfMemoryReplies), EvictedKeys: int64(t.Engine.Evicted), EvictedClients: int64(t.EvictedClients)},
	}
	if files.AOF.Err != nil {
		f.Disk.AOFError = files.AOF.Err.Error()
	}
	if link := s.status().link; link != nil {
		f.DownLink = info.DownLink(s.follower.Status(link))
	}
	return f
}

func (s *Server) memoryFacts(t *stats.Totals) problem.Memory {
	m := s.maxmemory.Report()
	return problem.Memory{
		UsedBytes: m.UsedBytes, MaxBytes: s.config().MaxMemoryBytes, IsFull: m.Kept.IsFull,
		KeptBytes: m.Kept.Bytes, KeptCapBytes: m.Kept.CapBytes, LargestKept: m.Kept.Largest,
		EvictedBudgets: int64(t.Engine.EvictedBudgets), EvictedTickets: int64(t.Engine.EvictedTickets),
		LastEvictedBudget: m.LastEvictedBudget, LastEvictedOther: m.LastEvicted,
	}
}

func (s *Server) groupFacts() problem.Group {
	g := problem.Group{DifferingNodes: len(s.policies.Drift.Differing())}
	if view := s.view.Load(); view != nil {
		g.LacksLeader = len(view.Nodes()) > 1 && !s.member.KnowsLeader()
		g.UnownedSlots, g.FailedSlots = slot.Count-view.Census.Assigned, view.Census.Assigned-view.Census.Served
	}
	return g
}

func nodeName(n *cluster.Node) string {
	return net.JoinHostPort(cmp.Or(n.Hostname, n.Host), strconv.Itoa(n.PortFor(false)))
}

func (s *Server) clusterPeers(view *cluster.View) (peers []health.Peer) {
	for _, n := range view.Nodes() {
		if view.Self == nil || n.ID == view.Self.ID {
			continue
		}
		p := health.Peer{Name: nodeName(&n), IsDown: n.Failed || !s.mayDecide() && slices.Contains(s.member.Silent(), n.ID)}
		if n.Master == view.Self.ID {
			p.Role = health.OwnReplica
		} else if !n.IsMaster() {
			p.Role = health.OtherReplica
		}
		peers = append(peers, p)
	}
	return peers
}

func (s *Server) replicationPeers() (peers []health.Peer) {
	if k := s.status().link; k != nil {
		peers = append(peers, health.Peer{Name: k.Address(), RefusesLogin: k.RefusesLogin()})
	}
	for _, r := range s.replicas.standings(s.clock.Now()) {
		if r.port != 0 { // which a backup by redis-cli has
			peers = append(peers, health.Peer{Name: net.JoinHostPort(r.ip, fmt.Sprint(r.port)), Role: health.OwnReplica})
		}
	}
	return peers
}

// exchangeProfiles does nothing on a master outside a cluster, whose replicas ask it.
func (s *Server) exchangeProfiles(own string) {
	if s.member != nil {
		s.member.ExchangeProfiles(own, health.ExchangeTimeout)
	} else if k := s.status().link; k != nil {
		s.policies.Drift.Hear(k.Address(), s.health.Hear(k.Address(), s.follower.ExchangeProfiles(k, own)))
	}
}

func (s *Server) hearNodeProfile(from *cluster.Node, profile string) {
	address := net.JoinHostPort(from.Host, strconv.Itoa(from.PortFor(s.config().TLSCluster)))
	s.policies.Drift.Hear(address, s.health.Hear(nodeName(from), profile))
}

// hearReplicaProfile takes the profile that a connection has told, and returns this server's. It counts
// only under the address of a replica that follows now, which bounds what clients can add.
func (s *Server) hearReplicaProfile(from *replica, profile string) (own string) {
	name := net.JoinHostPort(from.ip, fmt.Sprint(from.port))
	if s.member == nil && slices.Contains(s.replicationPeers(), health.Peer{Name: name, Role: health.OwnReplica}) {
		s.policies.Drift.Hear(name, s.health.Hear(name, profile))
	}
	return s.health.ProfileForReplica()
}
