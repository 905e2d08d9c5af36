package consensus

import (
	"maps"
	"slices"
	"sync"

	"github.com/cellserver/cellserver/cluster"
)

// maxAddresses is how many addresses are remembered for one node, besides the one in the map.
const maxAddresses = 4

// An addressBook has addresses of nodes that the map may lack. The map cannot change without a
// majority, and nodes that have moved need these to form one. A wrong entry costs only a failed
// handshake.
type addressBook struct {
	mu    sync.Mutex
	nodes map[string][]cluster.Node // by ID, the most credible first
}

// set records what a node says of itself, which outdates all else.
func (b *addressBook) set(n cluster.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nodes[n.ID] = []cluster.Node{n}
}

// add records addresses that others have reported.
func (b *addressBook) add(nodes []cluster.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range nodes {
		known := b.nodes[n.ID]
		if hasAddress(known, &n) {
			continue
		}
		if len(known) == maxAddresses {
			known = slices.Delete(known, 1, 2)
		}
		b.nodes[n.ID] = append(known, n)
	}
}

func hasAddress(nodes []cluster.Node, at *cluster.Node) bool {
	return slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.IsAt(at) })
}

// find returns the most credible address of a node, or nil.
func (b *addressBook) find(id string) *cluster.Node {
	b.mu.Lock()
	defer b.mu.Unlock()
	if known := b.nodes[id]; len(known) > 0 {
		return new(known[0])
	}
	return nil
}

// latest returns every node of the book or the map, at its most credible address.
func (b *addressBook) latest(t *cluster.Topology) (nodes []cluster.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, known := range b.nodes {
		nodes = append(nodes, known[0])
	}
	for _, n := range t.Nodes() {
		if b.nodes[n.ID] == nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// candidates returns where to look for a node, in order. Each has an IP address or a name as its Host.
func (b *addressBook) candidates(to *cluster.Node) (all []cluster.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range append([]cluster.Node{*to}, b.nodes[to.ID]...) {
		for _, host := range []string{n.Host, n.Hostname} {
			at := cluster.Node{ID: to.ID, Host: host, Port: n.Port, TLSPort: n.TLSPort}
			if host != "" && !hasAddress(all, &at) {
				all = append(all, at)
			}
		}
	}
	return all
}

// prune forgets the nodes that a current map does not have, and the addresses that it has replaced.
func (b *addressBook) prune(before, current *cluster.Topology) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.nodes, func(id string, _ []cluster.Node) bool {
		old, n := before.Node(id), current.Node(id)
		return n == nil || old != nil && !old.IsAt(n)
	})
}
