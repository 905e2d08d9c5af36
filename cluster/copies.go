package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file tells an operator which node has the best copy of a master's keys, and keeps a forced
// failover from choosing another.

// hasMore reports whether a node is known to have a better copy than another of its shard. If their
// revisions cannot be compared, any keys are more than none.
func (r *Report) hasMore(other *Report) bool {
	// A node has a lineage of its own from its first start, until it has copied a master.
	isUnrelated := !r.Revision.IsZero() && r.Revision.Lineage != other.Revision.Lineage
	switch {
	case r.IsLoading || other.IsLoading:
		return false
	case other.Revision.IsZero(), isUnrelated:
		return other.IsEmpty && !other.IsCopy && !r.IsEmpty
	}
	return r.Revision.Weigh(other.Revision) > 0
}

// Copies are the reports of a master and its replicas, as far as those run.
type Copies struct {
	nodes   []*Node // the master first
	reports map[string]*Report
}

// CopiesOf returns those of a node's shard. reportOf returns nil for a node that is down.
func (t *Topology) CopiesOf(id string, reportOf func(id string) *Report) Copies {
	c := Copies{nodes: t.Shard(id), reports: make(map[string]*Report)}
	for _, n := range c.nodes {
		c.reports[n.ID] = reportOf(n.ID)
	}
	return c
}

// Shard returns the master that a node is or has, and then its replicas.
func (t *Topology) Shard(id string) []*Node {
	n := t.Node(id)
	if n == nil {
		return nil
	}
	master := t.Node(cmp.Or(n.Master, id))
	return append([]*Node{master}, t.Replicas(master.ID)...)
}

func (w *Watch) copies(t *Topology, master *Node, now, lease time.Duration) Copies {
	return t.CopiesOf(master.ID, func(id string) *Report {
		if !w.IsHeard(id, now, lease) {
			return nil
		}
		return &w.nodes[id].Report
	})
}

func (c Copies) running() []*Node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool { return c.reports[n.ID] == nil })
}

// best returns the running node that has the most, or nil. Among equals it prefers a replica, which a
// failover can promote, and then the usual successor.
func (c Copies) best() (best *Node) {
	running := c.running()
	slices.SortFunc(running, func(a, b *Node) int {
		x, y := c.reports[a.ID], c.reports[b.ID]
		return cmp.Or(first(!a.IsMaster(), !b.IsMaster()), first(x.Priority != 0, y.Priority != 0), compareReplicas(x, y))
	})
	for _, n := range running {
		if best == nil || c.reports[n.ID].hasMore(c.reports[best.ID]) {
			best = n
		}
	}
	return best
}

// loading returns a node that cannot tell yet what it has, or nil.
func (c Copies) loading() *Node {
	for _, n := range c.running() {
		if c.reports[n.ID].IsLoading {
			return n
		}
	}
	return nil
}

// String says what each node has. It stays the same for as long as nothing is decided.
func (c Copies) String() string {
	var parts []string
	for _, n := range c.nodes {
		parts = append(parts, n.name()+" "+describeCopy(c.reports[n.ID]))
	}
	return strings.Join(parts, "; ")
}

func describeCopy(r *Report) string {
	switch {
	case r == nil:
		return "does not answer"
	case r.IsLoading:
		return "is loading its files"
	case r.Revision.Offset == 0 && r.IsEmpty:
		return "has no keys"
	}
	return "has " + r.Revision.Describe()
}

// Advice says how to go on from the best copy.
type Advice struct {
	Copies  string // what each node has
	Step    string // a sentence without a full stop, or "". It leads up to the Command, if there is one
	Command string // for a shell, or ""
}

// String returns the advice as the end of a line of the log.
func (a Advice) String() string {
	switch {
	case a.Command != "":
		return a.Copies + ". " + a.Step + " " + a.Command
	case a.Step != "":
		return a.Copies + ". " + a.Step
	}
	return a.Copies
}

// Advice has the command that goes on from the best copy, if one can be told. The option is FORCE, or
// TAKEOVER if there is no majority.
func (c Copies) Advice(option string) Advice {
	a := Advice{Copies: c.String()}
	switch best := c.best(); {
	case best == nil: // no node runs that could take a command
	case c.loading() != nil:
		a.Step = "Wait until all have loaded"
	case best.IsMaster() && option == "FORCE":
		var commands []string
		for _, n := range c.nodes {
			if c.reports[n.ID] == nil {
				commands = append(commands, best.CommandLine("CLUSTER FORGET "+n.ID))
			}
		}
		a.Command = strings.Join(commands, "; ")
	default:
		a.Command = best.CommandLine("CLUSTER FAILOVER " + option)
	}
	if a.Command != "" {
		a.Step = "To continue from the running node with the newest data, and lose the changes that it lacks, run:"
	}
	return a
}

// CommandLine returns the line for a shell that sends the node a command.
func (n *Node) CommandLine(command string) string {
	if n.Port == 0 {
		command = "--tls " + command
	}
	host := cmp.Or(n.Hostname, n.Host)
	if strings.Trim(strings.ToLower(host), "abcdefghijklmnopqrstuvwxyz0123456789.:-_") != "" {
		host = "'" + strings.ReplaceAll(host, "'", `'\''`) + "'"
	}
	return fmt.Sprintf("redis-cli -h %s -p %d %s", host, n.PortFor(false), command)
}

// CheckForced returns the reply to CLUSTER FAILOVER with an option, if promoting that replica would
// overwrite a running node that has more, or may have.
func (c Copies) CheckForced(id, option string) error {
	own := c.reports[id]
	if own == nil { // it has just been forgotten
		return nil
	}
	master := c.reports[c.nodes[0].ID]
	masterHasAll := master != nil && !master.IsNew // a leader has accepted its keys
	switch {
	case masterHasAll && !master.hasMore(own):
		return nil
	case masterHasAll && option == "FORCE":
		return refusal("The master runs and has more than this node: %v. Wait until this node has caught up", c)
	case c.loading() != nil:
		return refusal("Node %s is loading its files, and may have more than this node: try again", c.loading().name())
	case slices.ContainsFunc(c.running(), func(n *Node) bool { return c.reports[n.ID].hasMore(own) }):
		return refusal("Another node has more than this one: %s", c.Advice(option))
	}
	return nil
}
