package nodelist

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
)

// next returns the next change that a member of a cluster needs to get its role, or else what it
// has to wait for. Both are nil once it has one. A role is never changed, so failovers and slot
// moves stay as they are.
func (l *layout) next(t *cluster.Topology, self string) (*cluster.Change, error) {
	me := t.Node(self)
	if me == nil {
		return nil, errors.New("the cluster has forgotten this node: empty its dir")
	}
	if !me.IsMaster() || len(t.Slots(self)) > 0 {
		return nil, nil
	}
	if lost := nodesAt(t, self, l.nodes[l.self]); len(lost) > 0 {
		return replace(t, lost[0])
	}
	master := l.masterOfGroup(t, me)
	switch {
	case master == nil:
		return nil, fmt.Errorf("its master %s has not joined yet", l.group()[0])
	case master != me:
		return &cluster.Change{Action: cluster.Replicate, Node: master.ID}, nil
	}
	// In a cluster that has grown, the share has owners, and the operator moves the slots.
	share := cluster.SlotsOf([]cluster.Range{l.share()})
	if free := slices.DeleteFunc(share, func(s int) bool { return t.Owner(s) != nil }); len(free) > 0 {
		return &cluster.Change{Action: cluster.AddSlots, Slots: cluster.RangesOf(free)}, nil
	}
	return nil, nil
}

// replace removes the node that had this node's address before its disk was lost. As long as that
// is a master with slots or replicas, only an operator may give up its keys.
func replace(t *cluster.Topology, lost *cluster.Node) (*cluster.Change, error) {
	switch {
	case !lost.Failed:
		return nil, fmt.Errorf("node %s has this node's address, and has not failed yet", lost.ID)
	case len(t.Replicas(lost.ID)) > 0:
		return nil, fmt.Errorf("the lost master %s had this node's address: if no replica takes over, "+
			"send CLUSTER FAILOVER FORCE to the one that cellserver status names", lost.ID)
	case len(t.Slots(lost.ID)) > 0:
		return nil, fmt.Errorf("the lost master %s had this node's address, and has no replica: "+
			"CLUSTER FORGET gives up its keys", lost.ID)
	}
	return &cluster.Change{Action: cluster.Forget, Node: lost.ID}, nil
}

// masterOfGroup returns the master that the group of a node without a role has, or else the group's
// first node. It returns nil if that has not joined yet.
func (l *layout) masterOfGroup(t *cluster.Topology, me *cluster.Node) *cluster.Node {
	if len(t.Replicas(me.ID)) > 0 {
		return me
	}
	group := l.group()
	for _, n := range nodesAt(t, me.ID, group...) {
		if !n.IsMaster() {
			return t.Node(n.Master)
		}
		if len(t.Slots(n.ID)) > 0 || len(t.Replicas(n.ID)) > 0 {
			return n
		}
	}
	if l.self%len(group) == 0 {
		return me
	}
	for _, n := range nodesAt(t, me.ID, group[0]) {
		if !n.Failed {
			return n
		}
	}
	return nil
}

// nodesAt returns the nodes of the map that are at any of the addresses, except self.
func nodesAt(t *cluster.Topology, self string, addresses ...address) (found []*cluster.Node) {
	nodes := t.Nodes()
	for i := range nodes {
		if n := &nodes[i]; n.ID != self && slices.ContainsFunc(addresses, func(a address) bool { return a.names(n) }) {
			found = append(found, n)
		}
	}
	return found
}

// group returns the nodes that are meant to have the same keys as this one, itself included.
func (l *layout) group() []address {
	size := len(l.nodes) / l.masters
	return l.nodes[l.self/size*size:][:size]
}

// share returns the slots of this node's group in a new cluster.
func (l *layout) share() cluster.Range {
	group := l.self / len(l.group())
	return cluster.Range{First: slot.Count * group / l.masters, Last: slot.Count*(group+1)/l.masters - 1}
}
