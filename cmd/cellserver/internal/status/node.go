package status

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
)

// A node is what was read from one server.
type node struct {
	address string        // at which it is read
	hasTLS  bool          // at that address
	name    string        // for people
	member  remote.Member // as the cluster lists it; zero outside a cluster

	err              error       // why it has no info
	info, before     remote.Info // the last reading, and the one before that
	readAt, beforeAt time.Time

	view    []remote.Member // its own, of its cluster
	viewErr error
}

func (n *node) read(session *remote.Session) {
	n.before, n.beforeAt = n.info, n.readAt
	n.info, n.err = session.Info(n.address)
	n.readAt = time.Now()
	if n.info.InCluster() && n.before == nil {
		n.view, n.viewErr = session.Members(n.address)
	}
}

func (n *node) answers() bool  { return n.err == nil }
func (n *node) isMember() bool { return n.member.ID != "" }
func (n *node) isReplica() bool {
	return n.info.Master() != "" || !n.answers() && n.member.MasterID != ""
}
func (n *node) isCellserver() bool { return n.info["cellserver_version"] != "" }

// role returns what the node does for the group. A node that is in no cluster, or in another, has none,
// although its INFO calls it a master.
func (n *node) role() string {
	isReplaced := n.answers() && !n.survives()
	hasNotJoined := len(n.view) == 1 && n.self().Slots == 0
	switch {
	case isReplaced, hasNotJoined:
		return "none"
	case n.isReplica():
		return "replica"
	case n.answers(), n.isMember():
		return "master"
	}
	return "unknown"
}

// isLoneMaster reports whether the node answers as a master outside a cluster.
func (n *node) isLoneMaster() bool { return n.answers() && !n.isMember() && !n.isReplica() }

// isFlagged reports whether the cluster misses the node.
func (n *node) isFlagged() bool { return n.member.Is("fail") || n.member.Is("fail?") }

// tellsHealth reports whether the node has INFO health, which a Redis lacks.
func (n *node) tellsHealth() bool { return n.info["ready"] != "" }

// self returns the node's line in its own view.
func (n *node) self() remote.Member {
	for _, m := range n.view {
		if m.Is("myself") {
			return m
		}
	}
	return remote.Member{}
}

// growth returns by how much a counter has grown between the readings.
func (n *node) growth(field string) int64 { return max(0, n.info.Int(field)-n.before.Int(field)) }

// rate returns the growth of a counter in a second.
func (n *node) rate(field string) int64 {
	return int64(math.Round(float64(n.growth(field)) / n.readAt.Sub(n.beforeAt).Seconds()))
}

// A group is all nodes of a cluster, or a master with its replicas.
type group []*node

func (g group) where(is func(*node) bool) group {
	return slices.DeleteFunc(slices.Clone(g), func(n *node) bool { return !is(n) })
}

func (g group) names() string {
	var names []string
	for _, n := range g {
		names = append(names, n.name)
	}
	return strings.Join(names, ", ")
}

func (g group) has(is func(*node) bool) bool { return slices.ContainsFunc(g, is) }

// first returns the first such node, or nil.
func (g group) first(is func(*node) bool) *node {
	if i := slices.IndexFunc(g, is); i >= 0 {
		return g[i]
	}
	return nil
}

// leader returns the node that most nodes name as the cluster's leader, or nil.
func (g group) leader() (leader *node) {
	most := 0
	for _, candidate := range g.where((*node).isMember) {
		if votes := len(g.where(func(n *node) bool { return n.info["leader_id"] == candidate.member.ID })); votes > most {
			leader, most = candidate, votes
		}
	}
	return leader
}

// lag returns how many bytes a replica lacks of what its master had at the reading before. Two
// simultaneous offsets would differ under any load.
func (g group) lag(replica *node) (lagBytes int64, ok bool) {
	master := g.first(func(n *node) bool {
		return n.before["role"] == "master" && n.before["master_replid"] == replica.info["master_replid"]
	})
	if master == nil || replica.info["master_link_status"] != "up" {
		return 0, false
	}
	return max(0, master.before.Int("master_repl_offset")-replica.info.Int("slave_repl_offset")), true
}
