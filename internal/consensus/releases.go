package consensus

import (
	"cmp"
	"context"
	"encoding/json"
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
//
// A greeting names its release only after 1.0.0, and those of 0.8.0, 0.9.0 and 1.0.0 are the same. Such a
// node tells its release in its profile, but only to the nodes in its map. So it is asked whenever this
// node dials it, and is accepted until it has told. This node thus gets no lease and no keys from an older
// member of its cluster. An older node that joins, or that dials first, is cut off a moment later.

// An OldNode is one that this node refuses.
type OldNode struct {
	Name    string // its address, if that is known
	Release string // such as "0.9.0" or "0.7.0 or earlier"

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

// releases is what a member knows of other nodes' releases, by node ID.
type releases struct {
	mu      sync.Mutex
	told    map[string]toldRelease
	refused map[string]OldNode
}

// A toldRelease is that of a process whose greeting names none.
type toldRelease struct{ process, release string }

// of returns a peer's release, or "" if it has not told.
func (r *releases) of(peer *greeting) string {
	switch {
	case peer.Release != "":
		return peer.Release
	case peer.Version < busVersion:
		return "0.7.0 or earlier"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if told := r.told[peer.Node.ID]; told.process == peer.Process {
		return told.release
	}
	return ""
}

func (r *releases) tell(peer *greeting, release string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.told[peer.Node.ID] = toldRelease{peer.Process, release}
}

// readProfile notes the release in a peer's profile, unless it is known.
func (r *releases) readProfile(peer *greeting, profile string) {
	var read struct{ Version string }
	if profile != "" && r.of(peer) == "" && json.Unmarshal([]byte(profile), &read) == nil {
		r.tell(peer, read.Version)
	}
}

// askRelease asks a node of this cluster for its release, unless that is known.
func (m *Member) askRelease(ctx context.Context, l *link, peer *greeting) error {
	if m.releases.of(peer) != "" {
		return nil
	}
	a, err := l.ask(ctx, &request{Profile: "?"}) // it answers any text, and keeps none that is no JSON
	switch {
	case err != nil:
		return err
	case a.Refused != "":
		m.releases.tell(peer, "0.8.0") // the only release with this bus version and without profiles
	default:
		m.releases.readProfile(peer, a.Profile)
	}
	return nil
}

// checkRelease returns an OldNode if the peer at the other end of conn is known to be one. It then closes
// the other connections that the peer has got before that was known.
func (m *Member) checkRelease(conn *knownConn, peer *greeting) error {
	release, id := m.releases.of(peer), peer.Node.ID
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
		for _, other := range conn.othersTo(peer.Process) {
			_ = other.Close()
		}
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
