package consensus

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file chooses the replica to which a master hands over before it ends, and finds out whether one
// has taken over.

// healthTimeout is how long a master waits to hear of a healthy replica. The rest of a handover's time
// is for the handover itself.
const healthTimeout = time.Second

var errWouldRefuse = errors.New("ERR This replica's disk is failing, and as a master it would answer calls with MISCONF. " +
	"Choose another replica, or use CLUSTER FAILOVER FORCE")

// A fitness says how well a replica would do as the master. The lowest is asked first.
type fitness int

const (
	healthy     fitness = iota
	stopping            // it has been asked to stop too
	diskFailing         // it declines if it would refuse decisions
	doubtful            // it has not answered yet, may be stalling, or lacks the keys
)

// HandOver has a replica take over from this master, which is about to end. It prefers one whose disk
// works, and returns false if none takes over.
func (m *Member) HandOver(ctx context.Context) bool {
	current, self := m.Map()
	if m.group.Load() == nil || len(current.Slots(self)) == 0 {
		return false
	}
	replicas := slices.DeleteFunc(current.Replicas(self), func(n *cluster.Node) bool { return n.Failed })
	if len(replicas) > 1 {
		m.sortByFitness(ctx, replicas)
	}
	for _, n := range replicas {
		if a, err := m.ask(ctx, n, &request{Succeed: true}); err == nil && a.err() == nil {
			return true
		}
	}
	return false
}

// sortByFitness asks all replicas at once how they are, and waits only until one is healthy.
func (m *Member) sortByFitness(ctx context.Context, replicas []*cluster.Node) {
	type result struct {
		id      string
		fitness fitness
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	results, known := make(chan result, len(replicas)), make(map[string]fitness)
	for _, n := range replicas {
		known[n.ID] = doubtful
		go func() { results <- result{n.ID, m.askFitness(ctx, n)} }()
	}
	for range replicas {
		r := <-results
		if known[r.id] = r.fitness; r.fitness == healthy {
			break
		}
	}
	slices.SortStableFunc(replicas, func(a, b *cluster.Node) int { return cmp.Compare(known[a.ID], known[b.ID]) })
}

// askHealth returns an answer with a Health, or an error.
func (m *Member) askHealth(ctx context.Context, n *cluster.Node) (*answer, error) {
	a, err := m.ask(ctx, n, &request{Health: true})
	if err == nil && a.Health == nil {
		return nil, cmp.Or(a.err(), errors.New("the node does not say how it is"))
	}
	return a, err
}

func (m *Member) askFitness(ctx context.Context, replica *cluster.Node) fitness {
	switch a, err := m.askHealth(ctx, replica); {
	case err != nil:
		return doubtful
	case !a.Health.IsCopy, a.Health.IsSlow:
		return doubtful
	case a.Health.DiskFails:
		return diskFailing
	case a.Health.IsStopping:
		return stopping
	}
	return healthy
}

// IsReplaced reports whether a replica of this master says that it has taken over. The master's own map
// does not show that if its Raft log can't be written at all.
func (m *Member) IsReplaced(ctx context.Context) bool {
	current, self := m.Map()
	return slices.ContainsFunc(current.Replicas(self), func(replica *cluster.Node) bool {
		ctx, cancel := context.WithTimeout(ctx, healthTimeout)
		defer cancel()
		a, err := m.askHealth(ctx, replica)
		return err == nil && a.Index > current.Index &&
			slices.ContainsFunc(a.Nodes, func(n cluster.Node) bool { return n.ID == self && n.Master == replica.ID })
	})
}
