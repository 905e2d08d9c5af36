package cluster

import (
	"cmp"
	"slices"
)

// Recover returns the map with which the nodes that have reported go on without all others. It is the
// entry with that index, and no node gets a lease before it goes by it.
//
// The others are marked as failed. Each master among them is replaced by a surviving replica that has
// had its keys, however long ago: by preferred if that is one of its replicas, and otherwise by the
// usual order.
func (t *Topology) Recover(survivors []Report, preferred string, index uint64) *Topology {
	next := t.clone()
	next.Index = index
	isLost := func(id string) bool {
		return !slices.ContainsFunc(survivors, func(r Report) bool { return r.Node == id })
	}
	ranked := slices.SortedFunc(slices.Values(survivors), func(a, b Report) int {
		return cmp.Or(first(a.Node == preferred, b.Node == preferred), compareReplicas(&a, &b))
	})
	for _, r := range ranked {
		isFit := r.Node == preferred || r.Priority != 0 && (r.IsCopy || r.Offset > 0 || !r.Revision.IsZero())
		if n := next.Node(r.Node); n != nil && !n.IsMaster() && isLost(n.Master) && isFit {
			_ = next.promote(&Change{By: n.ID, AsOf: index}) // fails only for an unknown node or an old AsOf
		}
	}
	for i := range next.nodes {
		n := &next.nodes[i]
		n.Lost = index
		if n.Failed = isLost(n.ID); n.Failed {
			next.endJobsOf(&Change{Node: n.ID}, "has failed")
		}
	}
	return next
}
