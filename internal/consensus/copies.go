package consensus

import (
	"context"
	"slices"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file compares a node's keys with those of the others in its shard, without a leader.

// catchUpTimeout is how long a forced failover waits for changes that are on their way.
const catchUpTimeout = 2 * time.Second

// askShard returns a function that compares this node, as it is then, with what the others say now.
func (m *Member) askShard(ctx context.Context) func() cluster.Copies {
	current, self := m.Map()
	others := slices.DeleteFunc(m.others(), func(n cluster.Node) bool { return !current.SameShard(n.ID, self) })
	reports := make(map[string]*cluster.Report)
	for id, a := range m.askEach(ctx, others, healthTimeout, &request{Health: true}) {
		reports[id] = a.Health
	}
	return func() cluster.Copies {
		reports[self] = m.report(0)
		return current.CopiesOf(self, func(id string) *cluster.Report { return reports[id] })
	}
}

// checkForced returns why this replica must not obey CLUSTER FAILOVER with that option.
func (m *Member) checkForced(ctx context.Context, option string) error {
	r := m.current.Load()
	if !r.isReplica() || m.group.Load() == nil {
		return nil
	}
	copies := m.askShard(ctx)
	for began := bootTime(); ; time.Sleep(askAgain) {
		if err := copies().CheckForced(r.ID, option); err == nil || ctx.Err() != nil || bootTime()-began >= catchUpTimeout {
			return err
		}
	}
}

// logNoMajority says how to recover from the best copy of this node's keys. A node that has yet to join
// or to get a role has no copy, and cannot tell who has.
func (m *Member) logNoMajority(ctx context.Context) {
	if len(m.OldNodes()) > 0 {
		return // the log has the real reason, and a recovery is no remedy for that
	}
	current, self := m.Map()
	if shard := current.Shard(self); shard == nil || len(current.Slots(shard[0].ID)) == 0 {
		m.options.Log(noMajority + "This node has none of the cluster's keys, so run cellserver status at the others")
		return
	}
	m.options.Log(noMajority + m.askShard(ctx)().Advice("TAKEOVER").String())
}
