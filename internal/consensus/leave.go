package consensus

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// This file lets a node leave, by a shutdown or for good, without taking the others' majority along.

const (
	// stepDownTimeout is how long a leader that is to be forgotten tries to hand over. The rest of
	// the change's timeout is for the change itself.
	stepDownTimeout = patience / 2
	// removalTimeout is how long the leader delays its answer to Forget. It is shorter than
	// askAnyone waits for a node.
	removalTimeout = 2 * time.Second
	// maxTransfers is how often StepDown passes the leadership on. A successor that is ending too
	// passes it back.
	maxTransfers = 3
)

// StepDown has another node take over as the leader if this node leads and is about to end, so that no
// lease runs out during an election. The only voter hands over its vote too. StepDown reports whether
// another node has taken over.
func (m *Member) StepDown(ctx context.Context) bool {
	g := m.group.Load()
	if g == nil {
		return false
	}
	g.steppingDown.Add(1)
	defer g.steppingDown.Add(-1)
	for transfers := 0; transfers < maxTransfers && ctx.Err() == nil && g.ctx.Err() == nil && g.raft.State() == raft.Leader; {
		successor := g.successor(ctx)
		if successor == "" {
			return false
		}
		if g.transferTo(ctx, successor) != nil {
			g.wait(askAgain)
			continue
		}
		if m.awaitSuccessor(ctx, g) {
			return true
		}
		transfers++
	}
	return false
}

// successor returns a node that answers now, or nothing if all others are down. It is a voter, unless
// this node is the only one. raft's own choice could be a node that is down. The node must have the whole
// log, since raft can wait for ever for one that does not catch up, and takes no entries meanwhile.
func (g *group) successor(ctx context.Context) (chosen raft.ServerID) {
	term, since := g.raft.CurrentTerm(), bootTime()
	g.raft.VerifyLeader()
	g.transport.await(ctx, term, func(servers []raft.Server) bool {
		state, _ := g.machine.latest()
		isOnlyVoter := len(votersOf(servers)) == 1
		mayAnswer := len(servers) > 1 && bootTime()-since < fastestElection // a newcomer has acknowledged nothing yet
		for _, s := range servers {
			if n := state.Node(string(s.ID)); s.Suffrage != raft.Voter && !isOnlyVoter || n == nil || n.Failed {
				continue
			}
			mayAnswer = mayAnswer || g.transport.hasAcked(s.ID, term, 0)
			if g.transport.hasAcked(s.ID, term, since) && g.transport.hasStored(s.ID, g.raft.LastIndex()) {
				chosen = s.ID
			}
		}
		return chosen != "" || !mayAnswer
	})
	return chosen
}

// transferTo makes a node a voter, unless it is one, and then the leader.
func (g *group) transferTo(ctx context.Context, id raft.ServerID) error {
	if !slices.Contains(g.voters(), string(id)) {
		if err := g.resultWithin(ctx, g.raft.AddVoter(id, raft.ServerAddress(id), 0, arrangeEvery)); err != nil {
			return err
		}
	}
	return g.resultWithin(ctx, g.raft.LeadershipTransferToServer(id, raft.ServerAddress(id)))
}

// awaitSuccessor waits until the new leader can do without this node's vote: it grants leases, and the
// two are not the only voters. It returns false if this node leads again, or ctx ends.
func (m *Member) awaitSuccessor(ctx context.Context, g *group) bool {
	for ; ctx.Err() == nil && g.ctx.Err() == nil && g.leader() != g.self; g.wait(askAgain / 4) {
		voters := g.voters()
		if to := m.find(g.leader()); to != nil && to.ID != g.self && (len(voters) != 2 || !slices.Contains(voters, g.self)) {
			if a, err := m.ask(ctx, to, &request{Report: m.report(m.options.NodeTimeout())}); err != nil || a.Granted {
				return true
			}
		}
	}
	return false
}

// stepDownToLeave is StepDown for a node that is about to be forgotten.
func (m *Member) stepDownToLeave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stepDownTimeout)
	defer cancel()
	m.StepDown(ctx) // if nobody takes over, the leader removes itself from the group later
}

// forget is apply for a Forget. It returns once the node has lost its vote, so that the operator may
// stop it then. A leader that is to be forgotten hands over instead, and returns errNoLeader, which
// sends the change to its successor.
func (m *Member) forget(ctx context.Context, g *group, c *cluster.Change) (index uint64, err error) {
	if state, _ := g.machine.latest(); c.Node == g.self && state.Node(g.self) != nil {
		if _, refused := state.Apply(c, state.Index); refused == nil {
			m.stepDownToLeave(ctx)
		}
	}
	if index, err = g.apply(c); err != nil {
		return index, err
	}
	signal(g.stir)
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	g.transport.await(ctx, g.raft.CurrentTerm(), func(servers []raft.Server) bool {
		return !slices.Contains(votersOf(servers), c.Node)
	})
	return index, nil
}

// Voters returns the IDs of the nodes that vote, as far as this one knows. A node that is alone has none.
func (m *Member) Voters() []string {
	if g := m.group.Load(); g != nil {
		return g.voters()
	}
	return nil
}

// voters returns the IDs of the voters, by the latest configuration that this node has.
func (g *group) voters() []string { return votersOf(g.raft.GetConfiguration().Configuration().Servers) }

func votersOf(servers []raft.Server) (ids []string) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}
