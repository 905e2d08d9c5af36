package consensus

import (
	"errors"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// Announce replaces Options.Self, the address at which others reach this server.
//
// A member that is alone has the address in its map when Announce returns. Any other tells the
// cluster in the background and retries until a majority agrees, because the new address may be
// what the cluster needs to have a majority again. After an error nothing has changed.
func (m *Member) Announce(self cluster.Node) error {
	select {
	case m.turn <- struct{}{}:
		defer m.ends()
	default:
		return errors.New("ERR This node is joining or leaving a cluster: try again later")
	}
	if m.group.Load() != nil {
		m.announced.Store(&self)
		signal(m.addressChanged)
		return nil
	}
	r := m.current.Load()
	self.ID = r.ID
	next, err := r.Map.Apply(&cluster.Change{Action: cluster.Address, Joins: &self}, 0)
	if err != nil {
		return err
	}
	if err := m.learn(&record{ID: r.ID, Map: next}); err != nil {
		return err
	}
	m.announced.Store(&self)
	return nil
}

// configuredAddress returns the address last given to Announce, or else to Open.
func (m *Member) configuredAddress() cluster.Node {
	if self := m.announced.Load(); self != nil {
		return *self
	}
	return m.options.Self
}

// keepAddress tells the cluster of each new address of this node, until the group ends.
func (m *Member) keepAddress(g *group) {
	for {
		select {
		case <-m.addressChanged:
			m.readdress(g)
			g.wait(readdressEvery)
		case <-g.ctx.Done():
			return
		}
	}
}

// readdressEvery limits how often a node proposes its address.
const readdressEvery = 100 * time.Millisecond

// readdress tells the cluster this node's address. It does so even if the local map has it, since that
// may be stale. A node with no configured host goes on until it has reached another node, which shows
// it the host.
func (m *Member) readdress(g *group) {
	var told *cluster.Node
	for ; g.ctx.Err() == nil; g.wait(readdressEvery) {
		self, isCertain := m.self(g.self), m.configuredAddress().Host != ""
		if host := m.localHost.Load(); !isCertain && host != nil {
			self.Host, isCertain = *host, true
		}
		leads := g.leader() == g.self
		if self.Host != "" && (isCertain || leads) && (told == nil || !told.IsAt(self)) {
			change := &cluster.Change{Action: cluster.Address, Joins: self}
			m.proposed.Store(self)
			var err error
			if leads {
				_, err = g.apply(change)
			} else {
				err = m.askAnyone(g.ctx, change) // the leader may not find this node before
			}
			if errors.Is(err, errNoLeader) || errors.Is(err, errUnknown) {
				continue
			}
			told = self
		}
		if isCertain {
			return
		}
	}
}

// checkAddress proposes this node's address again if a new map has another. A proposal that timed out,
// perhaps one of an earlier process, can still be committed after a later one.
func (m *Member) checkAddress(t *cluster.Topology, self string) {
	if n, proposed := t.Node(self), m.proposed.Load(); n != nil && proposed != nil && !n.IsAt(proposed) {
		signal(m.addressChanged)
	}
}
