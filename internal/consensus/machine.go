package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/cluster"
)

// A machine is what raft applies the log to: it has the map after each entry.
type machine struct {
	learn func(t *cluster.Topology)
	log   func(line string)

	mu      sync.Mutex
	state   *cluster.Topology
	applied uint64        // the last entry that the state includes
	moved   chan struct{} // closed when applied grows
	// isOutdated means that the log has an entry which this version of the program does not know. From there on the state is wrong.
	isOutdated bool
}

func newMachine(learn func(t *cluster.Topology), log func(line string)) *machine {
	return &machine{learn: learn, log: log, state: &cluster.Topology{}, moved: make(chan struct{})}
}

// Apply applies an entry. The response is the error for whoever asked for the change.
func (m *machine) Apply(entry *raft.Log) any {
	var change cluster.Change
	err := json.Unmarshal(entry.Data, &change)
	m.mu.Lock()
	next := m.state
	switch {
	case err != nil || m.isOutdated:
	case !change.HoldsIn(entry.Term):
		err = cluster.ErrOutdated
	default:
		next, err = m.state.Apply(&change, entry.Index)
	}
	if errors.Is(err, cluster.ErrUnknownAction) && !m.isOutdated {
		m.isOutdated = true
		m.log("the map has a change that this version does not know: this node decides on nothing until it is upgraded")
	}
	m.mu.Unlock()
	if err == nil {
		m.learn(next)
	}
	m.advance(next, entry.Index)
	return err
}

// advance says that the machine has another state, which others have learned.
func (m *machine) advance(state *cluster.Topology, index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state, m.applied = state, index
	close(m.moved)
	m.moved = make(chan struct{})
}

// reach returns when the machine has applied the entry with that index.
func (m *machine) reach(ctx context.Context, index uint64) error {
	return m.await(ctx, func() bool { return m.applied >= index })
}

// await returns when the condition holds, which may look at all that mu guards.
func (m *machine) await(ctx context.Context, holds func() bool) error {
	for {
		m.mu.Lock()
		done, moved := holds(), m.moved
		m.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// latest returns the map, and whether it can be trusted.
func (m *machine) latest() (state *cluster.Topology, trusted bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state, !m.isOutdated
}

// A snapshot stands for all entries up to the one that has led to its map.
type snapshot struct {
	Map     *cluster.Topology
	Applied uint64
}

// Snapshot returns the state, for the log to forget the entries before it.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isOutdated {
		return nil, cluster.ErrUnknownAction
	}
	return &snapshot{m.state, m.applied}, nil
}

// Persist writes the snapshot.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release has nothing to do: the map is never changed.
func (s *snapshot) Release() {}

// Restore replaces the state by that of a snapshot.
func (m *machine) Restore(from io.ReadCloser) error {
	defer from.Close()
	var s snapshot
	if err := json.NewDecoder(from).Decode(&s); err != nil {
		return err
	}
	m.learn(s.Map)
	m.advance(s.Map, s.Applied)
	return nil
}
