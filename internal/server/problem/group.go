package problem

import (
	"fmt"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file has the problems of a whole cluster, or of a master with its replicas. Their texts are whole
// sentences. Each node tells what it can see of them, and cellserver status what it sees by comparing all nodes.

// Group is what one node can see of the others. The zero value has no problem.
type Group struct {
	LacksLeader    bool
	UnownedSlots   int
	FailedSlots    int // whose master has failed
	DifferingNodes int // that have had another policy file for a while
}

// Judge returns at most one problem of each kind.
func (g Group) Judge() (found []Problem) {
	if g.LacksLeader {
		found = append(found, NoLeader("The nodes that this one reaches"))
	}
	if g.UnownedSlots > 0 {
		found = append(found, UnownedSlots(g.UnownedSlots))
	} else if g.FailedSlots > 0 {
		found = append(found, Problem{Kind: "slots", Text: "Calls on " + describe.Plural(int64(g.FailedSlots), "slot") + " fail, because a master is down.",
			Remedy: "If that lasts, restart the master, or have a replica take over.", Page: "docs/operate/runbooks.md#no-replica-takes-over"})
	}
	if g.DifferingNodes > 0 {
		found = append(found, PoliciesDiffer("this node's differs from that of "+describe.Plural(int64(g.DifferingNodes), "other node")))
	}
	return found
}

// NoLeader takes the nodes that lack one, as the subject of a sentence in the plural.
func NoLeader(nodes string) Problem {
	return Problem{Kind: "no_leader", Text: nodes + " have no leader, so their calls fail.",
		Remedy: "An election takes a few seconds. If this lasts, start or reconnect the missing nodes, or recover without them.",
		Page:   "docs/operate/runbooks.md#recovering-a-lost-majority"}
}

// UnownedSlots takes the number of slots that no master has.
func UnownedSlots(count int) Problem {
	if count == slot.Count {
		return Problem{Kind: "slots", Text: "No master has slots: the cluster has not formed, or this node has not joined it.",
			Remedy: "Start all nodes, and ask each of them. If this node has lost its dir, only the others know the cluster.", Page: "docs/operate/cluster.md#creating-a-cluster"}
	}
	return Problem{Kind: "slots", Text: "No master has " + describe.Number(int64(count)) + " of the slots, so calls on their keys fail.",
		Remedy: "Give them to a node.", Page: "docs/operate/runbooks.md#a-lost-master-without-a-replica"}
}

// NotJoined takes the numbers of nodes in the cluster and in cluster-nodes, and where to ask the missing one.
func NotJoined(joined, listed int, address string) Problem {
	return Problem{Kind: "not_joined", Text: fmt.Sprintf("The cluster has only %d of the %d nodes in cluster-nodes.", joined, listed),
		Remedy: "Start the missing node. If it is running, ask it why with --url for " + address + ". If it is gone for good, correct the list and restart a node.",
		Page:   "docs/operate/cluster.md#the-list-of-nodes"}
}

// PoliciesDiffer takes words on which nodes have which file.
func PoliciesDiffer(details string) Problem {
	return Problem{Kind: "policies_differ", Text: "The nodes have different policy files: " + details + ".",
		Remedy: "Give all nodes the same file. For its digest, run: cellserver check FILE", Page: policyFilePage}
}
