package cluster

import (
	"cmp"
	"maps"
	"slices"
)

// This file has the changes of nodes.

// maxForgotten is how many former nodes are remembered: a tool tells every node to forget the same one, and all but the first ask for
// what has been done.
const maxForgotten = 100

func (t *Topology) found(first *Topology) error {
	if len(t.nodes) > 0 || first == nil {
		return refusal("The cluster exists")
	}
	index := t.Index
	*t = *first.clone()
	t.Index = index
	return nil
}

// join adds a node with the slots that it had on its own. If a slot has two owners then, it goes to the one with the greater epoch, and
// among equals to the smaller ID, as in Redis.
func (t *Topology) join(c *Change) error {
	if c.Joins == nil || c.Joins.ID == "" {
		return refusal("A node without ID can't join")
	}
	joins := *c.Joins
	joins.Master, joins.Failed = "", false
	if t.Node(joins.ID) != nil {
		return t.readdress(c)
	}
	taken := slices.ContainsFunc(t.nodes, func(n Node) bool { return n.Epoch == joins.Epoch })
	t.insert(joins)
	n := t.Node(joins.ID)
	for _, slot := range SlotsOf(c.Slots) {
		rival := t.Owner(slot)
		if rival == nil || cmp.Or(cmp.Compare(n.Epoch, rival.Epoch), cmp.Compare(rival.ID, n.ID)) > 0 {
			t.assign(slot, n)
		}
	}
	t.Epoch = max(t.Epoch, n.Epoch)
	if taken {
		n.Epoch = t.nextEpoch()
	}
	t.forgotten = slices.DeleteFunc(t.forgotten, func(id string) bool { return id == joins.ID })
	return nil
}

// insert adds a node. Those behind it get other numbers.
func (t *Topology) insert(n Node) {
	at, _ := slices.BinarySearchFunc(t.nodes, n.ID, func(n Node, id string) int { return cmp.Compare(n.ID, id) })
	t.nodes = slices.Insert(t.nodes, at, n)
	for slot, owner := range &t.owners {
		if int(owner) > at {
			t.owners[slot]++
		}
	}
}

// remove removes a node without slots.
func (t *Topology) remove(n *Node) {
	number := t.number(n.ID)
	t.nodes = slices.Delete(t.nodes, int(number-1), int(number))
	for slot, owner := range &t.owners {
		if owner > number {
			t.owners[slot]--
		}
	}
}

func (t *Topology) nextEpoch() uint64 {
	t.Epoch++
	return t.Epoch
}

func (t *Topology) readdress(c *Change) error {
	if c.Joins == nil || t.Node(c.Joins.ID) == nil {
		return refusal("Unknown node")
	}
	n := t.Node(c.Joins.ID)
	n.Host, n.Port, n.TLSPort, n.Hostname = c.Joins.Host, c.Joins.Port, c.Joins.TLSPort, c.Joins.Hostname
	return nil
}

func (t *Topology) forget(c *Change) error {
	n, by := t.Node(c.Node), t.Node(c.By)
	switch {
	case n == nil && (slices.Contains(t.forgotten, c.Node) || c.By == ""): // whom it has asked itself need not have known it
		return nil
	case n == nil:
		return refusal("Unknown node %s", c.Node)
	case c.By == c.Node:
		return refusal("I tried hard but I can't forget myself...")
	case by != nil && by.Master == c.Node:
		return refusal("Can't forget my master!")
	case len(t.Replicas(c.Node)) > 0:
		return refusal("Node %s has replicas: have them follow another master first", c.Node)
	}
	maps.DeleteFunc(t.moves, func(slot int, move Move) bool { return t.Owner(slot) == n || move.To == n.ID })
	for slot := range &t.owners {
		if t.Owner(slot) == n {
			t.owners[slot] = 0
		}
	}
	t.endJobsOf(c, "was removed from the cluster")
	t.remove(n)
	t.forgotten = append(t.forgotten, c.Node)
	t.forgotten = t.forgotten[max(0, len(t.forgotten)-maxForgotten):]
	return nil
}

// replicate makes a node follow a master. Whether it has keys only the node itself knows.
func (t *Topology) replicate(c *Change) error {
	n, master := t.Node(c.By), t.Node(c.Node)
	switch {
	case n == nil || master == nil:
		return refusal("Unknown node %s", c.Node)
	case n == master:
		return refusal("Can't replicate myself")
	case !master.IsMaster():
		return refusal("I can only replicate a master, not a replica.")
	case n.IsMaster() && (len(t.Slots(n.ID)) > 0 || len(t.Replicas(n.ID)) > 0 || t.isTarget(n.ID)):
		return refusal("To set a master the node must be empty and without assigned slots.")
	}
	n.Master, n.Epoch, n.Since = master.ID, 0, t.Index
	return nil
}

// isTarget reports whether any slot is on its way to a node, which may have some of its keys.
func (t *Topology) isTarget(id string) bool {
	for _, move := range t.moves {
		if move.To == id {
			return true
		}
	}
	return slices.ContainsFunc(t.jobs, func(job Job) bool { return job.State == Running && job.To == id })
}

// promote gives a replica everything that its master has, replicas included, and makes the master one of these.
func (t *Topology) promote(c *Change) error {
	n := t.Node(c.By)
	switch {
	case n == nil:
		return refusal("Unknown node %s", c.By)
	case n.IsMaster():
		return nil
	}
	old := t.Node(n.Master)
	if c.AsOf < max(n.Since, old.Since) {
		return refusal("Node %s or its replica has gone on in the meantime: try again", old.ID)
	}
	before, after := t.number(old.ID), t.number(n.ID)
	for slot, owner := range &t.owners {
		if owner == before {
			t.owners[slot] = after
		}
	}
	for slot, move := range t.moves {
		if move.To == old.ID {
			t.moves[slot] = Move{n.ID, move.Migrating}
		}
	}
	t.replaceInJobs(old.ID, n.ID)
	for _, follower := range t.Replicas(old.ID) {
		follower.Master = n.ID
	}
	n.Master, n.Epoch, n.Since = "", t.nextEpoch(), t.Index
	old.Master, old.Epoch, old.Lost = n.ID, 0, t.Index
	old.Failed = old.Failed || c.Node == old.ID
	return nil
}

// resume has a node go on: as a master that did not stop for its replica after all, or as a new process, which may have lost its keys.
func (t *Topology) resume(c *Change) error {
	if n := t.Node(c.By); n != nil {
		n.Since = t.Index
		t.replaceInJobs(n.ID, n.ID)
	}
	return nil
}

func (t *Topology) setFailed(c *Change, failed bool) error {
	n := t.Node(c.Node)
	if n == nil {
		return refusal("Unknown node %s", c.Node)
	}
	n.Lease = cmp.Or(c.Lease, n.Lease)
	if n.Failed = failed; failed {
		t.endJobsOf(c, "has failed")
	}
	return nil
}

func (t *Topology) setEpoch(c *Change) error {
	switch {
	case len(t.nodes) != 1:
		return refusal("The user can assign a config epoch only when the node does not know any other node.")
	case t.nodes[0].Epoch != 0:
		return refusal("Node config epoch is already non-zero")
	}
	t.nodes[0].Epoch, t.Epoch = c.Epoch, max(t.Epoch, c.Epoch)
	return nil
}

func (t *Topology) bumpEpoch(c *Change) error {
	n := t.Node(c.By)
	if n == nil {
		return refusal("Unknown node %s", c.By)
	}
	if n.Epoch == 0 || n.Epoch != t.Epoch {
		n.Epoch = t.nextEpoch()
	}
	return nil
}
