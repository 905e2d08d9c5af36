package consensus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file has the map changed.

// Change changes the map. It returns when Map has the change, or with the reason why it can't be, which is Redis's reply.
func (m *Member) Change(c *cluster.Change) error {
	if c != nil && (c.Action == cluster.Import || c.Action == cluster.Migrate || c.Action == cluster.Begin) {
		if err := m.checkMove(); err != nil {
			return err
		}
	}
	return m.changeWithin(m.timeoutOf(c), c)
}

func (m *Member) checkMove() error {
	if m.options.CheckMove == nil {
		return nil
	}
	if err := m.options.CheckMove(); err != nil {
		return fmt.Errorf("%s%w", moveRefused, err)
	}
	return nil
}

// moveRefused begins each error of checkMove, so that another node can recognize it too.
const moveRefused = "ERR Slots cannot move: "

func isMoveRefused(err error) bool { return err != nil && strings.HasPrefix(err.Error(), moveRefused) }

// timeoutOf returns how long a change, which may be nil, can take. A forced failover has to wait for
// the master's lease to run out.
func (m *Member) timeoutOf(c *cluster.Change) time.Duration {
	if c == nil || c.Action != cluster.Promote || c.Yielded {
		return patience
	}
	current, _ := m.Map()
	longest := m.options.NodeTimeout()
	for _, n := range current.Nodes() {
		longest = max(longest, n.Lease)
	}
	return patience + cluster.WaitFor(longest)
}

// changeWithin is Change for whoever would rather ask again soon: a leader that was cut off does not answer, and may have been replaced.
func (m *Member) changeWithin(patience time.Duration, c *cluster.Change) error {
	ctx, cancel := context.WithTimeout(m.ctx, patience)
	defer cancel()
	g := m.group.Load()
	if g == nil {
		return m.changeAlone(ctx, c)
	}
	defer context.AfterFunc(g.ctx, cancel)()
	index, err := m.propose(ctx, c, false)
	if err == nil && g.machine.reach(ctx, index) != nil {
		return errors.New("ERR The change was made, but this node does not hear from the cluster's leader")
	}
	return err
}

// changeAlone is Change for a member that is alone.
func (m *Member) changeAlone(ctx context.Context, c *cluster.Change) error {
	if err := m.begins(ctx); err != nil {
		return err
	}
	defer m.ends()
	r := m.current.Load()
	if r.Joined {
		return errNoLeader // it was alone a moment ago
	}
	next, err := r.Map.Apply(c, 0)
	if err != nil || next.Equal(r.Map) { // so a start needs no room on the disk
		return err
	}
	return m.learn(&record{ID: r.ID, Map: next})
}

// askLeaderEvery is how often a member that has no leader looks for one.
const askLeaderEvery = 50 * time.Millisecond

// propose has the group agree on a change, which the leader has to write into the log. A relayed change is not passed on again.
func (m *Member) propose(ctx context.Context, c *cluster.Change, relayed bool) (index uint64, err error) {
	for {
		index, err = m.tryPropose(ctx, c, relayed)
		again := errors.Is(err, errNoLeader) || errors.Is(err, errUnknown) && c.IsRepeatable()
		if !again || relayed {
			return index, err
		}
		select {
		case <-time.After(askLeaderEvery):
		case <-ctx.Done():
			return 0, err
		}
	}
}

func (m *Member) tryPropose(ctx context.Context, c *cluster.Change, relayed bool) (index uint64, err error) {
	g := m.group.Load()
	if g == nil {
		return 0, errors.New("ERR This node is in no cluster")
	}
	leader := g.leader()
	to := m.find(leader)
	switch {
	case leader == g.self:
		if c.Action == cluster.Join && c.Joins != nil {
			g.expect(c.Joins.ID)
		}
		switch {
		case c.Action == cluster.Promote && !c.Yielded:
			index, err = g.depose(ctx, c.By)
		case c.Action == cluster.Forget:
			index, err = m.forget(ctx, g, c)
		default:
			index, err = g.apply(c)
		}
		signal(g.stir)
		return index, err
	case to == nil, relayed:
		return 0, errNoLeader
	}
	a, err := m.ask(ctx, to, &request{Change: c, Relayed: true})
	switch {
	case errors.Is(err, errUnreachable):
		return 0, errNoLeader
	case err != nil:
		return 0, errUnknown
	}
	return a.Index, a.err()
}

// nextNodeAfter is how long askAnyone waits for one node before it asks the next as well.
const nextNodeAfter = 250 * time.Millisecond

// askAnyone has the map changed by any other node that answers, for a member that may not hear from the leader.
func (m *Member) askAnyone(ctx context.Context, c *cluster.Change) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	a, err := firstOf(ctx, m.others, nextNodeAfter, func(ctx context.Context, n *cluster.Node) (*answer, error) {
		ctx, cancel := context.WithTimeout(ctx, patience/4)
		defer cancel()
		a, err := m.ask(ctx, n, &request{Change: c})
		if err == nil && a.NoLeader {
			err = errNoLeader
		}
		return a, err
	})
	if err != nil {
		return errNoLeader
	}
	return a.err()
}
