package cluster

import (
	"slices"

	"github.com/cellserver/cellserver/internal/replication/revision"
)

// This file decides whether a full resync would destroy changes that only the replica has. Revisions
// alone cannot tell, since a later term may have begun anywhere in an earlier one.

// maxForks is how many forks a node remembers.
const maxForks = 64

// A Fork says that a master has begun a term with the keys of an earlier one.
type Fork struct {
	From revision.Revision `json:",omitzero"` // zero: the keys were lost
	Term uint64
	// IsRoutine says that a replica which was following took over without being forced to.
	IsRoutine bool `json:",omitempty"`
}

// Forks are those that have led to a node's keys, the oldest first.
type Forks []Fork

// With returns a copy with one more. Routine ones are forgotten first.
func (forks Forks) With(f Fork) Forks {
	next := slices.Clone(forks)
	if len(next) >= maxForks {
		i := max(0, slices.IndexFunc(next, func(f Fork) bool { return f.IsRoutine }))
		next = slices.Delete(next, i, i+1)
	}
	return append(next, f)
}

// A Loss is what a full resync costs a replica.
type Loss int

// The losses, from the smallest.
const (
	LosesNothing Loss = iota // as far as is known
	LosesTail                // what the successor had not copied at a routine failover
	LosesHistory             // what a recovery has left behind, or a run outside the cluster
)

// LossOf returns what a replica loses by copying from the master that has these forks.
func (forks Forks) LossOf(replica, master *Report) Loss {
	own := replica.Revision
	switch {
	case replica.IsEmpty || own.IsZero():
		return LosesNothing
	case own.Alone > 0, own.Lineage == master.Revision.Lineage && own.Compare(master.Revision) > 0:
		return LosesHistory
	}
	loss := LosesNothing
	for _, f := range forks {
		switch isBeyond := f.From.IsZero() || own.In(f.From.Lineage).Compare(f.From) > 0; {
		case !isBeyond || own.Term >= f.Term:
		case f.IsRoutine:
			loss = LosesTail
		default:
			return LosesHistory
		}
	}
	return loss
}
