package status

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
)

// maxNodes ends the search among servers that name ever more replicas.
const maxNodes = 1000

// discover reads the seeds, their masters and replicas, and theirs in turn. As soon as one of them is in
// a cluster, it reads that cluster instead. That is also the way from standalone-port to the nodes.
// outsiders are the servers that it has read on the way, and that are not in that cluster.
func discover(session *remote.Session, seeds []string) (found, outsiders group) {
	tried := map[string]bool{}
	for next := seeds; len(next) > 0 && len(tried) < maxNodes; {
		var fresh []string
		for _, address := range next {
			if !tried[address] {
				tried[address], fresh = true, append(fresh, address)
			}
		}
		nodes := group(remote.Each(fresh, func(address string) *node { return readNode(session, address) }))
		if nodes.has(func(n *node) bool { return n.view != nil }) {
			members := discoverCluster(session, nodes.bestView())
			return members, slices.Concat(found, nodes).where(members.excludes)
		}
		next = nil
		for _, n := range nodes {
			isSame := func(other *node) bool { return n.info["run_id"] != "" && other.info["run_id"] == n.info["run_id"] }
			if same := found.first(isSame); same != nil {
				same.viewErr = cmp.Or(same.viewErr, n.viewErr)
			} else {
				found, next = append(found, n), append(next, neighbours(n.info, session.TLS)...)
			}
		}
	}
	return slices.Concat(found.where(func(n *node) bool { return !n.isReplica() }), found.where((*node).isReplica)), nil
}

// excludes reports whether a server is certainly none of a cluster's members. Through standalone-port, a
// member shows neither its view nor its ID.
func (g group) excludes(n *node) bool {
	if n.view == nil {
		return n.tellsHealth() && !n.info.InCluster() && n.info["node_address"] == ""
	}
	return !g.has(func(m *node) bool { return m.member.ID == n.self().ID })
}

func readNode(session *remote.Session, address string) *node {
	n := &node{address: address, hasTLS: session.TLS, name: address}
	n.read(session)
	return n
}

func neighbours(info remote.Info, hasTLS bool) []string {
	ordinary := info["node_address"]
	if hasTLS {
		ordinary = info["node_tls_address"]
	}
	return slices.DeleteFunc(append([]string{ordinary, info.Master()}, info.Replicas()...), func(address string) bool { return address == "" })
}

// bestView returns the node whose view to go by. One that is cut off flags all the others with "fail?",
// and one that has yet to join lists only itself.
func (g group) bestView() *node {
	heard := func(n *node) (count int) {
		for _, m := range n.view {
			if !m.Is("fail?") {
				count++
			}
		}
		return count
	}
	return slices.MaxFunc(g, func(a, b *node) int { return cmp.Compare(heard(a), heard(b)) })
}

func discoverCluster(session *remote.Session, entry *node) group {
	nodes := readMembers(session, entry.view, group{entry})
	// Another cluster may have come to one of the addresses.
	own := nodes.where(func(n *node) bool { return n != entry && n.self().ID == n.member.ID })
	if best := append(group{entry}, own...).bestView(); best != entry {
		nodes = readMembers(session, best.view, nodes)
	}
	shortenNames(nodes)
	masterOf := func(n *node) *node {
		return cmp.Or(nodes.first(func(other *node) bool { return other.member.ID == n.member.MasterID }), n)
	}
	return slices.SortedFunc(slices.Values(nodes), func(a, b *node) int { // each master, and then its replicas
		return cmp.Or(cmp.Compare(masterOf(a).name, masterOf(b).name), cmp.Compare(a.member.MasterID, b.member.MasterID), cmp.Compare(a.name, b.name))
	})
}

// readMembers keeps the nodes that are read already, whose addresses may be a tunnel's.
func readMembers(session *remote.Session, view []remote.Member, known group) group {
	return remote.Each(view, func(m remote.Member) *node {
		n := known.first(func(n *node) bool { return n.self().ID == m.ID })
		if n == nil {
			n = readNode(session, m.Address)
		}
		n.member, n.name = m, m.Address
		return n
	})
}

// shortenNames drops a domain and port that all nodes share, as pods do.
func shortenNames(nodes group) {
	host, _, _ := net.SplitHostPort(nodes[0].name)
	_, domain, _ := strings.Cut(nodes[0].name, ".")
	if net.ParseIP(host) != nil || nodes.has(func(n *node) bool { return !strings.HasSuffix(n.name, "."+domain) }) {
		return
	}
	for _, n := range nodes {
		n.name = strings.TrimSuffix(n.name, "."+domain)
	}
}
