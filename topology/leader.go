package topology

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// This file has what the leader of a group does besides leading: it keeps the members of the group those of the map.

// arrangeEvery is how often the leader looks at the group without being told to.
const arrangeEvery = time.Second

// lead works while this node is the leader, until the group ends.
func (g *group) lead() {
	var arranged time.Duration
	for {
		stirred := false
		var look <-chan time.Time // nil: another node leads
		if g.raft.State() == raft.Leader {
			look = time.After(g.rest())
		}
		select {
		case <-g.stir:
			stirred = true
		case <-look:
		case <-g.refused:
		case <-g.raft.LeaderCh():
		case <-g.ctx.Done():
			return
		}
		if g.raft.State() != raft.Leader || !g.begin() {
			continue
		}
		if now := bootTime(); stirred || now-arranged >= arrangeEvery {
			arranged = now
			g.arrange()
		}
		g.watchOver()
	}
}

// arrange brings the group one step closer to the map's nodes, and calls for the next step.
func (g *group) arrange() {
	state, _ := g.machine.latest()
	if len(state.Nodes()) == 0 {
		_, _ = g.apply(&cluster.Change{Action: cluster.Found, Map: g.founds}) // or else in the next round
		return
	}
	future := g.raft.GetConfiguration()
	if future.Error() != nil {
		return
	}
	var members, voters []string
	for _, server := range future.Configuration().Servers {
		members = append(members, string(server.ID))
		if server.Suffrage == raft.Voter {
			voters = append(voters, string(server.ID))
		}
	}
	if step := g.nextStep(state, members, voters); step != nil && g.result(step) == nil {
		signal(g.stir)
	}
}

// nextStep makes one change of the group if one is needed. Newcomers get the log before anything else, and a voter is added before another
// one loses its vote. Who was forgotten loses it first: it may be dead, and the others would have no majority with one fewer that lives.
func (g *group) nextStep(state *cluster.Topology, members, voters []string) raft.Future {
	wanted := state.Voters(g.self, voters)
	for _, n := range state.Nodes() {
		id, address := raft.ServerID(n.ID), raft.ServerAddress(n.ID)
		switch {
		case !slices.Contains(members, n.ID):
			return g.raft.AddNonvoter(id, address, 0, arrangeEvery)
		case slices.Contains(wanted, n.ID) && !slices.Contains(voters, n.ID) && g.hears(n.ID): // or else nobody could agree on anything
			return g.raft.AddVoter(id, address, 0, arrangeEvery)
		}
	}
	if i := slices.IndexFunc(members, func(id string) bool { return state.Node(id) == nil }); i >= 0 {
		return g.raft.RemoveServer(raft.ServerID(members[i]), 0, arrangeEvery)
	}
	if i := slices.IndexFunc(voters, func(id string) bool { return !slices.Contains(wanted, id) }); i >= 0 && len(voters) > len(wanted) {
		return g.raft.DemoteVoter(raft.ServerID(voters[i]), 0, arrangeEvery)
	}
	return nil
}

// signal wakes up whoever waits for the channel, or else whoever does so next.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// StepDown has another voter take over as the leader if this node leads and is about to end, so that no
// lease runs out during an election. It reports whether another node has taken over.
func (m *Member) StepDown(ctx context.Context) bool {
	g := m.group.Load()
	if g == nil {
		return false
	}
	for ctx.Err() == nil && g.ctx.Err() == nil && g.raft.State() == raft.Leader {
		successor := g.successor(ctx)
		if successor == "" {
			return false
		}
		if g.result(g.raft.LeadershipTransferToServer(successor, raft.ServerAddress(successor))) != nil {
			g.wait(askAgain)
			continue
		}
		// The successor may need this node's vote until it grants leases.
		for ; ctx.Err() == nil && g.ctx.Err() == nil && g.leader() != g.self; g.wait(askAgain / 4) {
			if to := m.find(g.leader()); to != nil && to.ID != g.self {
				if a, err := m.ask(ctx, to, &request{Report: m.report(m.options.NodeTimeout())}); err != nil || a.Granted {
					return true
				}
			}
		}
	}
	return false
}

// successor returns a voter that answers now, or nothing if the others have no majority without this
// node. raft's own choice could be a node that is down.
func (g *group) successor(ctx context.Context) (chosen raft.ServerID) {
	term, since := g.raft.CurrentTerm(), bootTime()
	g.raft.VerifyLeader()
	g.transport.await(ctx, term, func(servers []raft.Server) bool {
		if !isMajority(servers, func(id raft.ServerID) bool { return g.transport.hasAcked(id, term, 0) }) {
			return true
		}
		for _, s := range servers {
			if s.Suffrage == raft.Voter && g.transport.hasAcked(s.ID, term, since) {
				chosen = s.ID
			}
		}
		return chosen != ""
	})
	return chosen
}
