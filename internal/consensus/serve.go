package consensus

import (
	"cmp"
	"context"
	"io"
	"net"

	"github.com/cellserver/cellserver/cluster"
)

// Serve talks to another member that has connected to this server, until the connection ends.
func (m *Member) Serve(from net.Conn) {
	conn := m.conns.add(from, true)
	var head [1 + idBytes]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil || head[0] != firstByte {
		_ = conn.Close()
		return
	}
	peer := &greeting{Node: cluster.Node{ID: string(head[1:])}}
	conn.identify(peer.Node.ID, "")
	g := m.serveRequests(conn, peer)
	if g == nil {
		_ = conn.Close()
		return
	}
	g.stream.take(conn)
}

// groupFor returns the group with which a peer may speak Raft, or nil.
func (m *Member) groupFor(peer *greeting) *group {
	if g := m.group.Load(); g != nil && g.generation == peer.Generation && m.accepts(peer) && !g.stream.suspended.Load() {
		return g
	}
	return nil
}

// serveRequests answers requests until the connection ends or is to be handed to the group returned.
// The peer is checked for each, since this node may have been reset or recovered since the handshake.
func (m *Member) serveRequests(conn *knownConn, peer *greeting) (handTo *group) {
	l := newLink(conn)
	for handTo == nil {
		q, err := l.receive()
		if err != nil {
			return nil
		}
		peer = cmp.Or(q.From, peer)
		tooOld := m.checkRelease(peer)
		a := &answer{}
		switch {
		case tooOld != nil:
			a = m.answerHello(conn, peer, &request{}) // or it would report a wrong node instead of the reason
			a.Refused = "ERR " + tooOld.Error()
		case q.From != nil:
			if m.isPeer(peer) {
				m.notePeer(conn, peer)
			}
			if a = m.answerHello(conn, peer, q); !q.Raft {
				break
			}
			if handTo = m.groupFor(peer); handTo == nil {
				a.Refused = "the node takes no part in this Raft group now"
			}
		case q.Hello && (peer.Expects == "" || m.accepts(peer)):
			a = m.answerHello(conn, peer, q)
		case q.Profile != "" && m.accepts(peer):
			if m.hearProfile(peer.Node.ID, q.Profile) {
				a.Profile = m.options.Profile()
			}
		case q.Recovery != nil && m.isPeer(peer):
			m.supersede(q.Recovery)
		case q.Join != nil, q.Invite != nil, q.isLeaving(peer.Node.ID), m.accepts(peer):
			a = m.answer(q)
		default:
			return nil
		}
		if l.reply(a) != nil {
			return nil
		}
	}
	return handTo
}

// answer answers a request of another member.
func (m *Member) answer(q *request) *answer {
	ctx, cancel := context.WithTimeout(m.ctx, m.timeoutOf(q.Change))
	defer cancel()
	switch {
	case q.Survey:
		g := m.group.Load()
		if g == nil || g.ctx.Err() != nil {
			return answerOf(0, errNoLeader)
		}
		return &answer{Survivor: m.describeSurvivor(g)}
	case q.Recover != "":
		return answerOf(0, m.restoreMajority(ctx, q.Recover))
	case q.Report != nil:
		received := bootTime()
		g := m.group.Load()
		if g == nil {
			return answerOf(0, errNoLeader)
		}
		return g.hear(q.Report, received)
	case q.Message != nil:
		m.options.Deliver(q.Message)
		return &answer{}
	case q.Vacate != nil:
		return answerOf(0, m.vacate(ctx, q.Vacate))
	case q.Cargo != nil:
		return answerOf(0, m.takeIn(ctx, q.Cargo))
	case q.Yield:
		if g := m.group.Load(); g != nil && g.machine.reach(ctx, q.Index) != nil {
			return answerOf(0, errNoLeader)
		}
		return m.yield(ctx)
	case q.Health:
		current, _ := m.Map()
		health := m.report(m.options.NodeTimeout()) // first, so that the forks have its term
		return &answer{Health: health, Index: current.Index, Nodes: current.Nodes(), Forks: m.current.Load().Forks}
	case q.Succeed:
		return answerOf(0, m.options.Succeed())
	case q.Resume != 0:
		if g := m.group.Load(); g == nil || g.machine.reach(ctx, q.Resume) == nil {
			m.options.Resume()
		}
		return &answer{}
	case q.Invite != nil:
		return answerOf(0, m.meet(ctx, q.Invite))
	case q.Join != nil:
		if err := m.found(ctx, q.You); err != nil {
			return answerOf(0, err)
		}
		q.Change = q.Join
		fallthrough
	case q.Change != nil:
		if m.group.Load() == nil { // it was reset, so the asker is to try another node
			return answerOf(0, errNoLeader)
		}
		return answerOf(m.propose(ctx, q.Change, q.Relayed))
	}
	return &answer{Refused: "ERR This node does not know what it is asked: it has an older version"}
}
