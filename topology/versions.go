package topology

import "github.com/cellserver/cellserver/cluster"

// NodeWithOneDatabase returns a node of the map whose release has only database 0, or nil.
//
// It goes by each node's last greeting. Nodes greet all others when they start, and a replica greets
// its master before it copies anything. A node that has been down since this one started does not
// count, because clients must not have to wait for it.
func (m *Member) NodeWithOneDatabase() *cluster.Node {
	current, _ := m.Map()
	for _, n := range current.Nodes() {
		if version, isKnown := m.versions.Load(n.ID); isKnown && version.(int) < databasesVersion {
			return current.Node(n.ID)
		}
	}
	return nil
}
