package topology

import (
	"errors"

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
		case <-g.ctx.Done():
			return
		}
	}
}

// checkAddresses compares the addresses in a new map with what this member knows of them.
func (m *Member) checkAddresses(t *cluster.Topology, self string) {
	// A proposal that timed out can still be committed after a later one.
	if n := t.Node(self); n != nil && m.announced.Load() != nil && !n.IsAt(m.self(self)) {
		signal(m.addressChanged)
	}
	// A move that the map has overtaken must not apply again if the node returns to its old address.
	for id, noted := range m.moved.Range {
		if n := t.Node(id.(string)); n != nil && !n.IsAt(&noted.(*move).from) {
			m.moved.CompareAndDelete(id, noted)
		}
	}
}
