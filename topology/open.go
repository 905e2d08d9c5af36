package topology

import (
	"context"
	"net"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// Open continues as the member that the file says, or begins as the only node of a new cluster.
func Open(o Options) (*Member, error) {
	m := &Member{options: o, turn: make(chan struct{}, 1), messages: make(chan *Message, maxUnsentMessages)}
	m.addressChanged = make(chan struct{}, 1)
	m.ctx, m.end = context.WithCancel(context.Background())
	known, err := load(o.Disk, o.Path)
	if err != nil {
		return nil, err
	}
	if known == nil {
		return m, m.begin(o.NewID())
	}
	m.current.Store(known)
	if !known.Joined {
		return m, m.Change(m.addresses())
	}
	var founds *cluster.Topology
	if known.Founds {
		founds = known.Map
	}
	m.lease.rules = cluster.NewLease()
	g, err := m.openGroup(known.ID, founds)
	if err != nil {
		return nil, err
	}
	m.group.Store(g)
	signal(m.addressChanged)
	return m, nil
}

// Close ends the member's work. Whoever waits for a change gets an error.
func (m *Member) Close() error {
	defer m.conns.end()
	m.end()
	m.links.close()
	if g := m.group.Load(); g != nil {
		return g.close()
	}
	return nil
}

// addresses is the change that tells others where this server is.
func (m *Member) addresses() *cluster.Change {
	return &cluster.Change{Action: cluster.Address, Joins: m.self(m.current.Load().ID)}
}

// readdress tells the cluster this node's addresses, if they have changed. It asks any other node: the leader does not get in
// touch with it before it knows where. There may be none without this node, so those that can't change the map note where it is.
func (m *Member) readdress(g *group) {
	for g.ctx.Err() == nil {
		current, id := m.Map()
		known, self := current.Node(id), m.self(id)
		if known == nil {
			return
		}
		if m.configuredAddress().Host == "" {
			self.Host = m.findHost(known.Host)
		}
		// After Announce the local map may be stale: a node that announced a wrong address does not
		// hear from the leader.
		if known.IsAt(self) && m.announced.Load() == nil {
			return
		}
		change := &cluster.Change{Action: cluster.Address, Joins: self}
		if g.leader() != id && m.askAnyone(g.ctx, change) == nil { // others would only relay it back to this leader
			return
		}
		ctx, cancel := context.WithTimeout(g.ctx, patience)
		_, err := m.propose(ctx, change, false)
		cancel()
		if err == nil {
			return
		}
		select {
		case <-time.After(askAgain):
		case <-g.ctx.Done():
		}
	}
}

// findHost returns the address from which this server reaches others of the cluster, or the one that they know if it reaches none.
func (m *Member) findHost(known string) string {
	current, id := m.Map()
	for _, n := range current.Nodes() {
		if n.ID == id {
			continue
		}
		ctx, cancel := context.WithTimeout(m.ctx, patience/10)
		conn, err := m.open(ctx, &n, forRequests)
		cancel()
		if err != nil {
			continue
		}
		host, _, err := net.SplitHostPort(conn.LocalAddr().String())
		_ = conn.Close()
		if err == nil {
			return host
		}
	}
	return known
}
