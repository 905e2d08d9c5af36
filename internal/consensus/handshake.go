package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/version"
)

// This file has the handshake with which every bus connection begins. An address says nothing about
// who answers at it, so both ends state who they are, and each checks the other.

// busVersion is what 0.8.0 and all later releases state. They use the whole bus only with a peer that does.
// A change of the protocol can go by greeting.Release instead.
const busVersion = 4

// A greeting says who is at one end of a connection. Release 0.2.0 sends none, and tells only its ID.
type greeting struct {
	Version    int
	Release    string       `json:",omitempty"` // see releases.go
	Node       cluster.Node // its ID and current address
	Process    string       // differs after each start
	Cluster    string       // empty while the node does not know its cluster's ID
	Generation uint64       // of its Raft group: see recovery
	Expects    string       // the ID that the dialer wants to reach; empty for CLUSTER MEET
}

// greeting describes this node to the other end of conn.
func (m *Member) greeting(conn net.Conn, expects string) *greeting {
	r, self := m.current.Load(), m.configuredAddress()
	self.ID, self.Host = r.ID, cmp.Or(self.Host, localHost(conn), m.self(r.ID).Host)
	return &greeting{
		Version: busVersion, Release: version.Number, Node: self, Process: m.process,
		Cluster: r.Cluster, Generation: r.generation(), Expects: expects,
	}
}

func localHost(conn net.Conn) string {
	host, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	return host
}

// handshake connects to an address and exchanges greetings with whoever answers there. The caller
// checks the answer, whose From is never nil. The error is an OldNode if the peer is one.
func (m *Member) handshake(ctx context.Context, at *cluster.Node) (*link, *answer, error) {
	conn, err := m.open(ctx, at)
	if err != nil {
		return nil, nil, err
	}
	l := newLink(conn)
	a, err := l.ask(ctx, &request{Hello: true, From: m.greeting(conn, at.ID)})
	if err == nil {
		a.From = cmp.Or(a.From, &greeting{Node: cluster.Node{ID: a.ID, Host: at.Host, Port: at.Port}})
		err = m.checkRelease(a.From)
	}
	if err != nil {
		_ = l.Close()
		return nil, nil, err
	}
	if a.IsAlone || !m.isPeer(a.From) {
		return l, a, nil
	}
	m.notePeer(conn, a.From)
	if host := localHost(conn); host != "" {
		m.localHost.Store(&host)
	}
	r := m.current.Load()
	if a.From.Generation != r.generation() {
		m.otherGenerations.Add(1)
	}
	switch {
	case a.Recovery != nil:
		m.supersede(a.Recovery)
	case a.From.Generation < r.generation():
		_, _ = l.ask(ctx, &request{Recovery: r.Recovery}) // or else at the next handshake
	}
	return l, a, nil
}

// answerHello answers a greeting, or a later question who this node is.
func (m *Member) answerHello(conn net.Conn, peer *greeting, q *request) *answer {
	r := m.current.Load()
	a := &answer{ID: r.ID, IsAlone: m.group.Load() == nil, Index: r.Map.Index, From: m.greeting(conn, "")}
	if peer.Generation < r.generation() {
		a.Recovery = r.Recovery
	}
	if q.Addresses && m.isPeer(peer) {
		a.Nodes = m.book.latest(r.Map)
	}
	return a
}

// notePeer records where a node of this cluster is, and closes connections to its earlier processes,
// which would otherwise each have to time out if the old address drops packets.
func (m *Member) notePeer(conn *knownConn, peer *greeting) {
	m.book.set(peer.Node)
	for _, stale := range conn.identify(peer.Node.ID, peer.Process) {
		_ = stale.Close()
	}
}

// isPeer reports whether a node is of this cluster, in any generation. If either side does not know
// its cluster's ID, it has to suffice that one of the two nodes knows the other.
func (m *Member) isPeer(peer *greeting) bool {
	r := m.current.Load()
	switch {
	case m.group.Load() == nil:
		return false
	case r.Cluster != "" && peer.Cluster != "":
		return r.Cluster == peer.Cluster
	}
	return peer.Expects == r.ID || m.find(peer.Node.ID) != nil
}

// accepts reports whether a node that has dialed this one may use the connection for anything but
// getting to know it.
func (m *Member) accepts(peer *greeting) bool {
	r := m.current.Load()
	return peer.Expects == r.ID && m.isPeer(peer) && peer.Generation == r.generation()
}

// ErrWrongNode means that an address leads to another node than the one that was wanted, or to one
// that is no longer in this cluster.
var ErrWrongNode = errors.New("wrong node")

// checkReached returns an error unless a handshake has reached the wanted node, in this Raft group.
func (m *Member) checkReached(at *cluster.Node, a *answer) error {
	var found string
	switch {
	case a.ID != at.ID:
		found = fmt.Sprintf("node %.8q", a.ID)
	case a.IsAlone || !m.isPeer(a.From):
		found = "it outside this cluster"
	case a.From.Generation != m.current.Load().generation():
		found = "it on the other side of a recovery"
	default:
		return nil
	}
	address := net.JoinHostPort(at.Host, strconv.Itoa(at.PortFor(false)))
	return fmt.Errorf("%w at %s: wanted node %.8q, found %s", ErrWrongNode, address, at.ID, found)
}
