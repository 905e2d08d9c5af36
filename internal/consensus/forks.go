package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/replication/revision"
)

// This file keeps the forks that have led to a node's keys in nodes.conf. A master adds one with each term,
// and a replica copies the list whenever it connects.

// A promotion says how this node would become, or has become, the master of its next term.
type promotion = int32

const (
	notPromoted       promotion = iota // it has been no replica since its start or its last term
	promotedAsCopy                     // it was following its master
	promotedOtherwise                  // it had restarted, or lost its master long ago
)

// notePromotion takes each report of a replica.
func (m *Member) notePromotion(r *cluster.Report) {
	if r.WasCopy {
		m.promotion.Store(promotedAsCopy)
	} else {
		m.promotion.Store(promotedOtherwise)
	}
}

// NoteTerm records that this master is about to begin a term with the keys of a revision.
func (m *Member) NoteTerm(from revision.Revision, term uint64) {
	how := m.promotion.Swap(notPromoted)
	isRecovery := m.forced.Load() > 0 || from.Term>>indexBits != term>>indexBits
	m.update(func(r *record) {
		if from.IsZero() && how == notPromoted && r.Saved.IsZero() {
			r.Forks = nil // a new master, which has replaced nobody's keys
			return
		}
		r.Forks = r.Forks.With(cluster.Fork{From: from, Term: term, IsRoutine: how == promotedAsCopy && !isRecovery})
	})
}

// CompareWithMaster returns what this replica would lose in a full resync, and copies its master's forks.
func (m *Member) CompareWithMaster(ctx context.Context) (cluster.Loss, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r := m.current.Load()
	if !r.isReplica() {
		return cluster.LosesNothing, errors.New("this node is no longer a replica")
	}
	a, err := m.askHealth(ctx, r.Map.Shard(r.ID)[0])
	if err != nil {
		return cluster.LosesNothing, fmt.Errorf("cannot compare this node's keys with the master's: %w", err)
	}
	if !slices.Equal(a.Forks, r.Forks) {
		m.update(func(r *record) { r.Forks = a.Forks })
	}
	return a.Forks.LossOf(m.report(0), a.Health), nil
}
