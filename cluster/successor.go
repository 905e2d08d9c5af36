package cluster

import (
	"cmp"
	"slices"
	"time"
)

// This file chooses the replica that takes over, and says why none does.

// successor returns the replica that is to take over from a master, or nil. One that could not take over
// by itself, such as after a restart, does so if it has more than the one that could.
func (w *Watch) successor(t *Topology, master *Node, now, lease time.Duration) *Node {
	best := w.fittest(t, master, now, lease)
	if best == nil {
		return nil
	}
	priority := w.nodes[best.ID].Priority
	for _, n := range t.Replicas(master.ID) {
		seen := w.nodes[n.ID]
		if w.IsHeard(n.ID, now, lease) && seen.Priority != 0 && seen.Priority <= priority && seen.Index >= n.Since &&
			seen.hasMore(&w.nodes[best.ID].Report) {
			best = n
		}
	}
	return best
}

// fittest returns the best of the replicas that may take over by themselves, or nil.
func (w *Watch) fittest(t *Topology, master *Node, now, lease time.Duration) *Node {
	fit := slices.DeleteFunc(t.Replicas(master.ID), func(n *Node) bool { return w.objection(t, n, now, lease) != "" })
	if len(fit) == 0 {
		return nil
	}
	return slices.MinFunc(fit, func(a, b *Node) int { return compareReplicas(&w.nodes[a.ID].Report, &w.nodes[b.ID].Report) })
}

// objection returns why a replica must not take over by itself, or "".
func (w *Watch) objection(t *Topology, replica *Node, now, lease time.Duration) string {
	const behind = "has yet to catch up with the Raft log"
	switch seen := w.nodes[replica.ID]; {
	case !w.IsHeard(replica.ID, now, lease):
		return "is down too"
	case seen.Priority == 0:
		return "has replica-priority 0 or cluster-replica-no-failover yes"
	case seen.Index < replica.Since:
		return behind
	case seen.IsCopy:
		return ""
	case seen.WasCopy && seen.Index < t.Index, seen.IsComplete && seen.Index < t.Node(replica.Master).Since:
		return behind
	case seen.WasCopy, seen.IsComplete:
		return ""
	case seen.HasSynced:
		return "had lost it for longer than cluster-replica-validity-factor allows"
	}
	return "has not synced with it since its own start or its last change of role"
}

// compareReplicas puts the replica first that should take over.
func compareReplicas(a, b *Report) int {
	// Offsets begin anew when a master restarts, and a replica may have missed that.
	later := first(a.hasMore(b), b.hasMore(a))
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), first(a.IsComplete, b.IsComplete), later, cmp.Compare(b.Offset, a.Offset),
		cmp.Compare(diskRank(a), diskRank(b)), first(!a.IsStopping, !b.IsStopping), cmp.Compare(a.Node, b.Node))
}

// diskRank is lowest for a node whose disk works.
func diskRank(r *Report) int {
	switch {
	case r.Refuses:
		return 2
	case r.DiskFails, r.IsSlow:
		return 1
	}
	return 0
}

// A Briefing is what the leader tells a node that has asked for a lease.
type Briefing struct {
	// Master is the ID of the node's master, if this leader has ever granted that a lease.
	Master      string        `json:",omitempty"`
	MasterEpoch uint64        `json:",omitempty"`
	MasterIdle  time.Duration `json:",omitempty"` // since the end of the last such lease
	MasterSaves bool          `json:",omitempty"` // its files had all that it had answered
	// MasterLeaseAge is how long ago it has asked for that lease.
	MasterLeaseAge time.Duration `json:",omitempty"`

	// Time is the cluster's, in Unix nanoseconds, by so many machines' Clocks; 0: it is not known.
	Time   int64 `json:",omitempty"`
	Clocks int   `json:",omitempty"`

	// Outages are lines for the server log. Each says which slots have no master, why, and what to do.
	Outages []string `json:",omitempty"`
	// Impasses are those of the Outages that may last until a person decides, in parts, for cellserver status.
	Impasses []Impasse `json:",omitempty"`
}

// Brief returns the briefing for a node.
func (w *Watch) Brief(t *Topology, id string, now, lease time.Duration) *Briefing {
	b := &Briefing{}
	b.Outages, b.Impasses = w.outages(t, now, lease)
	b.Time, b.Clocks = w.agreedTime(t, now)
	if n := t.Node(id); n != nil && w.nodes[n.Master] != nil && w.nodes[n.Master].trusted != "" {
		master := t.Node(n.Master)
		b.Master, b.MasterEpoch, b.MasterSaves = master.ID, master.Epoch, !w.nodes[master.ID].unsaved
		b.MasterIdle = max(0, now-w.leaseEnd(master, lease))
		b.MasterLeaseAge = max(1, now-w.nodes[master.ID].granted)
	}
	return b
}
