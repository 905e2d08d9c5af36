package consensus

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cellserver/cellserver/internal/version"
)

// This file refuses nodes that are older than the last release. Both ends of a connection check, and a
// refused node is told why.

// unnamedRelease stands for that of a node whose greeting names none.
const unnamedRelease = "1.0.0 or earlier"

// An OldNode is one that this node refuses.
type OldNode struct {
	Name    string // its address, if that is known
	Release string // such as "1.1.0", or unnamedRelease

	id        string
	refusedAt time.Duration // by bootTime
}

// OldNodeRemedy says what to do about an OldNode.
const OldNodeRemedy = "Upgrade one release at a time: run " + version.Previous + " on all nodes before any gets " + version.Number +
	". If all other nodes have been upgraded, upgrade that node too."

// Error makes sense in the logs of both nodes.
func (n OldNode) Error() string {
	return fmt.Sprintf("cellserver %s works only with nodes of %s or later, but node %s runs %s. %s",
		version.Number, version.Previous, n.Name, n.Release, OldNodeRemedy)
}

// refusalLasts is how long a node counts as refused. One that runs is dialed more often, for its profile.
const refusalLasts = 15 * time.Second

// releases has the nodes that a member has refused, by ID.
type releases struct {
	mu      sync.Mutex
	refused map[string]OldNode
}

// checkRelease returns an OldNode if the peer is one.
func (m *Member) checkRelease(peer *greeting) error {
	release, id := cmp.Or(peer.Release, unnamedRelease), peer.Node.ID
	if !version.IsTooOld(release) {
		m.releases.accept(id)
		return nil
	}
	old := OldNode{Name: fmt.Sprintf("%.8s", id), Release: release, id: id, refusedAt: bootTime()}
	if at := cmp.Or(m.find(id), &peer.Node); at.Host != "" {
		old.Name = net.JoinHostPort(cmp.Or(at.Hostname, at.Host), strconv.Itoa(at.PortFor(false)))
	}
	if isNews := m.releases.refuse(old); isNews {
		m.options.Log(old.Error())
	}
	return old
}

func (r *releases) accept(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.refused, id)
}

func (r *releases) refuse(old OldNode) (isNews bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.refused, func(_ string, n OldNode) bool { return old.refusedAt-n.refusedAt > refusalLasts })
	_, isKnown := r.refused[old.id]
	r.refused[old.id] = old
	return !isKnown
}

// refusedSince returns the nodes that were refused at a time or later, by name.
func (r *releases) refusedSince(since time.Duration) []OldNode {
	r.mu.Lock()
	defer r.mu.Unlock()
	nodes := slices.SortedFunc(maps.Values(r.refused), func(a, b OldNode) int { return cmp.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(nodes, func(n OldNode) bool { return n.refusedAt < since })
}

// OldNodes returns the nodes that this one has refused lately.
func (m *Member) OldNodes() []OldNode { return m.releases.refusedSince(bootTime() - refusalLasts) }
