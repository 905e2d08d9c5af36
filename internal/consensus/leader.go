package consensus

import (
	"slices"
	"strconv"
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
	var members []string
	for _, server := range future.Configuration().Servers {
		members = append(members, string(server.ID))
	}
	voters := votersOf(future.Configuration().Servers)
	if step := g.nextStep(state, members, voters); step != nil && g.result(step) == nil {
		if n := len(g.voters()); n != len(voters) {
			g.log("the number of voters is now " + strconv.Itoa(n))
		}
		signal(g.stir)
	}
}

// nextStep makes one change of the group if one is needed. Newcomers get the log before anything else, and a voter is added before another
// one loses its vote. Who was forgotten loses it first: it may be dead, and the others would have no majority with one fewer that lives.
// For the same reason, if it does answer, a surplus voter that does not goes before it.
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
	var surplus []string
	if len(voters) > len(wanted) && g.steppingDown.Load() == 0 { // StepDown may have added a voter
		surplus = slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return slices.Contains(wanted, id) })
	}
	isDown := func(id string) bool {
		return id != g.self && !g.transport.hasAcked(raft.ServerID(id), g.raft.CurrentTerm(), 0)
	}
	down := slices.IndexFunc(surplus, isDown)
	forgotten := slices.IndexFunc(members, func(id string) bool { return state.Node(id) == nil })
	switch {
	case forgotten >= 0 && (down < 0 || isDown(members[forgotten])):
		return g.raft.RemoveServer(raft.ServerID(members[forgotten]), 0, arrangeEvery)
	case len(surplus) > 0:
		return g.raft.DemoteVoter(raft.ServerID(surplus[max(0, down)]), 0, arrangeEvery)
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
