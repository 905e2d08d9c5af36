package nodelist

import (
	"fmt"
	"slices"
)

// A peerRole is what the cluster needs another node for.
type peerRole struct {
	votes   bool
	hasCopy bool // of this node's keys
	isGone  bool // it is silent, and known not to run or not to be heard by the leader
}

// needs are what must be left of the cluster when this node has stopped.
type needs struct {
	votes  int // a majority of the voters
	copies int // a master, and the replicas without which it refuses writes
}

// mayLeave returns what the node with an index has to wait for. Of several nodes that wait, the first of
// the list goes first. If no other node means to stay up, the whole cluster is being stopped, and
// nothing is gained by waiting.
func mayLeave(self int, others []answer, need needs) error {
	if !slices.ContainsFunc(others, answer.mayStay) {
		return nil
	}
	var votes, copies int
	var missingVote, missingCopy error
	for _, a := range slices.Backward(others) {
		isUp := a.state == up || a.state == unlisted || a.state == waiting && a.index > self
		switch {
		case a.votes && isUp:
			votes++
		case !isUp && (a.votes || missingVote == nil): // any other node could be given a vote
			missingVote = a.obstacle()
		}
		switch {
		case a.hasCopy && isUp:
			copies++
		case a.hasCopy:
			missingCopy = a.obstacle()
		}
	}
	switch {
	case votes < need.votes && missingVote != nil:
		return fmt.Errorf("the majority needs this node while %w", missingVote)
	case copies < need.copies && missingCopy != nil:
		return fmt.Errorf("its copy of the keys is needed while %w", missingCopy)
	}
	return nil
}

// mayStay reports whether a node may be meant to go on running. Silence alone says nothing: the node
// may only be cut off from this one.
func (a answer) mayStay() bool {
	return a.state == up || a.state == unlisted || a.state == down || a.state == loading || a.state == silent && !a.isGone
}
