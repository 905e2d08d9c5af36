package consensus

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// This file has how a leader watches over the nodes, and who takes over from one that is silent.

// A reign is what a node knows as the leader, for as long as it leads without a break.
type reign struct {
	mu    sync.Mutex
	term  uint64         // of the log, in which watch began
	watch *cluster.Watch // nil: this node does not lead
}

func (r *reign) use(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// looksPerLease is how often a leader looks for silent nodes while a lease lasts and any may be silent.
const looksPerLease = 50

// rest returns when the leader has to look again. While all nodes have their leases, it wakes up only for the group.
func (g *group) rest() (rest time.Duration) {
	state, _ := g.machine.latest()
	g.terms.use(func() {
		if g.terms.watch != nil {
			rest = g.terms.watch.Rest(state, bootTime(), g.lease())
		}
	})
	return max(g.lease()/looksPerLease, min(rest, arrangeEvery))
}

// begin makes sure that the watch is one of this term: another leader may have granted leases in between. It returns false while the node
// does not know the whole log of its predecessors.
func (g *group) begin() bool {
	term := g.raft.CurrentTerm()
	g.terms.mu.Lock()
	known := g.terms.watch != nil && g.terms.term == term
	g.terms.mu.Unlock()
	if known {
		return true
	}
	if g.result(g.raft.Barrier(applyTimeout)) != nil || g.raft.CurrentTerm() != term {
		return false
	}
	g.terms.mu.Lock()
	defer g.terms.mu.Unlock()
	g.terms.term, g.terms.watch = term, cluster.NewWatch(bootTime())
	g.log("this node leads: it says who may decide, and who takes over from nodes that fall silent")
	return true
}

// hear takes a report that was received at that time, and answers whether its node gets a lease. Whoever has been replaced as the leader
// must not grant any, and may not know it: so a majority is asked after the request has come.
func (g *group) hear(r *cluster.Report, received time.Duration) *answer {
	if g.raft.State() != raft.Leader || g.transport.muted.Load() {
		return &answer{}
	}
	g.terms.mu.Lock()
	state, trusted := g.machine.latest() // under the lock, or it could be from before a change that has barred the node
	watch, term := g.terms.watch, g.terms.term
	a := &answer{Index: state.Index}
	if trusted && watch != nil && watch.Hear(state, r, received, g.lease()) {
		a.Granted, a.Briefing = true, watch.Brief(state, r.Node, received, g.lease())
	} else if trusted && watch != nil && r.IsNew { // it may be the reason for an outage
		whole := watch.Brief(state, r.Node, received, g.lease())
		a.Briefing = &cluster.Briefing{Outages: whole.Outages, Impasses: whole.Impasses}
	}
	g.terms.mu.Unlock()
	if !a.Granted {
		signal(g.refused)
	} else if !g.isConfirmed(term, received) {
		return &answer{}
	}
	return a
}

// isConfirmed reports whether a majority of voters has followed this node in a term at some time after
// since. VerifyLeader only serves to send heartbeats now: its own answer also counts nodes that do not
// vote, and heartbeats that were sent earlier.
func (g *group) isConfirmed(term uint64, since time.Duration) bool {
	ctx, cancel := context.WithTimeout(g.ctx, patience)
	defer cancel()
	g.raft.VerifyLeader()
	return g.transport.await(ctx, term, func(servers []raft.Server) bool {
		return isMajority(servers, func(id raft.ServerID) bool { return string(id) == g.self || g.transport.hasAcked(id, term, since) })
	})
}

// dryRun answers a change that would leave the map as it is, without an entry in the log. It returns
// the current map and the refusal, if any, or nil if the change needs an entry. redis-cli --cluster fix
// asks for two or three such changes for each slot.
func (g *group) dryRun(c *cluster.Change) (state *cluster.Topology, refused error) {
	if c.Action != cluster.DelSlots && c.Action != cluster.Stable && c.Action != cluster.BumpEpoch {
		return nil, nil
	}
	var term uint64 // in which this node has applied all entries of earlier leaders
	g.terms.use(func() { term = g.terms.term })
	asked := bootTime()
	state, trusted := g.machine.latest()
	next, refused := state.Apply(c, state.Index)
	if !trusted || !next.Equal(state) || !g.isConfirmed(term, asked) {
		return nil, nil
	}
	return state, refused
}

// expect gives a node that is joining the time of a lease to be heard.
func (g *group) expect(id string) {
	g.terms.use(func() {
		if g.terms.watch != nil {
			g.terms.watch.Expect(id, bootTime())
		}
	})
}

// hears reports whether a node was heard from lately.
func (g *group) hears(id string) bool {
	g.terms.mu.Lock()
	defer g.terms.mu.Unlock()
	return g.terms.watch != nil && g.terms.watch.IsHeard(id, bootTime(), g.lease())
}

// watchOver makes the next change that is due because of who is silent.
func (g *group) watchOver() {
	state, trusted := g.machine.latest()
	g.terms.mu.Lock()
	next, term := g.terms.watch.Next(state, bootTime(), g.lease()), g.terms.term
	g.terms.mu.Unlock()
	if next == nil || !trusted {
		return
	}
	next.Term = term
	_, _ = g.apply(next) // or else the next round tries again
}

// depose has a replica take over once its master has no lease any more. The master gets none until the others have agreed on that, or refused.
func (g *group) depose(ctx context.Context, replica string) (index uint64, err error) {
	var watch *cluster.Watch
	var term uint64
	g.terms.use(func() { watch, term = g.terms.watch, g.terms.term })
	if watch == nil {
		return 0, errNoLeader // or it does not know yet what its predecessors have done
	}
	state, _ := g.machine.latest()
	n := state.Node(replica)
	switch {
	case n == nil:
		return 0, errors.New("ERR Unknown node " + replica)
	case n.IsMaster():
		return state.Index, nil
	}
	g.terms.use(func() { watch.Bar(n.Master) })
	defer g.terms.use(func() { watch.Admit(n.Master) })
	for {
		var next *cluster.Change
		g.terms.use(func() { next = watch.Depose(state, n.Master, replica, bootTime(), g.lease()) })
		if next != nil {
			next.Term = term
			return g.apply(next)
		}
		select {
		case <-time.After(g.lease() / looksPerLease):
		case <-ctx.Done():
			return 0, errNoLeader
		}
	}
}
