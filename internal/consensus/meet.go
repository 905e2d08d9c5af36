package consensus

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"

	"github.com/cellserver/cellserver/cluster"
)

// This file has how members get together and part.
//
// A newcomer opens an empty log and asks a member of the cluster to add it. The leader then sends it the log, from which it learns the map.
// Its own map of before is part of the entry that adds it. If the other is alone too, it founds the group first: its log begins with its map.

// Meet joins the cluster of the node at an address, or has that node, if it is alone, join this one's. If both are in the same
// cluster, they learn each other's addresses.
func (m *Member) Meet(host string, port int) error {
	ctx, cancel := context.WithTimeout(m.ctx, patience)
	defer cancel()
	return m.meet(ctx, &cluster.Node{Host: host, Port: port, TLSPort: port})
}

func (m *Member) meet(ctx context.Context, other *cluster.Node) error {
	if err := m.begins(ctx); err != nil {
		return err
	}
	defer m.ends()
	l, hello, err := m.handshake(ctx, other)
	if _, isOld := errors.AsType[OldNode](err); isOld {
		return fmt.Errorf("ERR %w", err)
	}
	if err != nil {
		return fmt.Errorf("ERR The node at %s:%d can't be reached: %w", other.Host, other.Port, err)
	}
	defer l.Close()
	current, self := m.Map()
	g := m.group.Load()
	if g != nil { // after a crash the file may lack nodes, even the cluster, that the log has
		if logged, _ := g.replayLog(current); logged.Node(self) != nil {
			current = logged
		}
	}
	belongs := g != nil && current.Index > 0
	switch {
	case hello.ID == self:
		return errors.New("ERR I can't meet myself")
	case belongs && current.Node(hello.ID) != nil && !hello.IsAlone && m.isPeer(hello.From):
		return nil // the handshake has told each where the other is
	case belongs && !hello.IsAlone && m.isPeer(hello.From) && hello.Index > current.Index:
		return nil // it has joined while this node was away
	case belongs && !hello.IsAlone:
		return errors.New("ERR Both nodes are in a cluster: reset one of them first")
	case belongs:
		return m.invite(ctx, l, current.Node(self))
	}
	return m.join(ctx, l, other.Host, hello)
}

// invite asks a node that is alone to join this one's cluster.
func (m *Member) invite(ctx context.Context, l *link, self *cluster.Node) error {
	a, err := l.ask(ctx, &request{Invite: self})
	if err != nil {
		return fmt.Errorf("ERR The other node does not say whether it has joined: %w", err)
	}
	return a.err()
}

// join has this node, which is alone, join the other's cluster. If the answer does not come, the node stays ready to be added: it can't know
// whether it is a member already.
func (m *Member) join(ctx context.Context, l *link, host string, hello *answer) error {
	before := m.current.Load()
	me := *before.Map.Node(before.ID)
	me.Lease = m.options.NodeTimeout()
	if me.Host == "" {
		me.Host = localHost(l)
	}
	g := m.group.Load()
	if g == nil {
		joining := &record{ID: before.ID, Joined: true, Map: before.Map, Cluster: hello.From.Cluster, Recovery: hello.Recovery}
		err := removeStore(m.folder())
		if err == nil {
			g, err = m.openGroup(joining)
		}
		if err != nil {
			return fmt.Errorf("ERR %w", err)
		}
		if err := m.learn(joining); err != nil {
			return errors.Join(err, g.close())
		}
		m.lease.begin(bootTime() + me.Lease) // nobody can take over from a node that is alone
		m.start(g)
	} else if before.Cluster != "" && before.Cluster != hello.From.Cluster {
		return errors.New("ERR This node is waiting to be added to another cluster: meet that again, or send CLUSTER RESET HARD")
	}
	joins := &cluster.Change{Action: cluster.Join, Joins: &me, Slots: before.Map.Slots(me.ID)}
	a, err := l.ask(ctx, &request{Join: joins, You: host})
	if err == nil && a.Unknown {
		err = a.err()
	}
	if err != nil {
		return fmt.Errorf("ERR The other node does not say whether it has added this one, which waits for that. Repeat CLUSTER MEET: %w", err)
	}
	if err := a.err(); err != nil {
		return errors.Join(err, m.leaveGroup(&record{ID: before.ID, Map: before.Map}))
	}
	if a, err := l.ask(ctx, &request{Hello: true}); err == nil && a.From != nil { // or else nameCluster learns it
		m.update(func(r *record) { r.Cluster = a.From.Cluster })
	}
	if err := g.machine.reach(ctx, a.Index); err != nil {
		return errors.New("ERR This node was added, but does not hear from the cluster's leader")
	}
	return nil
}

// found makes a node that is alone the first of a group. host is where others reach it, for the case that it does not know.
func (m *Member) found(ctx context.Context, host string) error {
	if m.group.Load() != nil {
		return nil
	}
	if err := m.begins(ctx); err != nil {
		return err
	}
	defer m.ends()
	if m.group.Load() != nil {
		return nil
	}
	r := m.current.Load()
	if me := *r.Map.Node(r.ID); me.Host == "" {
		me.Host = host
		known, err := r.Map.Apply(&cluster.Change{Action: cluster.Address, Joins: &me}, 0)
		if err != nil {
			return err
		}
		r = &record{ID: r.ID, Map: known}
	}
	if err := removeStore(m.folder()); err != nil {
		return fmt.Errorf("ERR %w", err)
	}
	founder := &record{ID: r.ID, Joined: true, Founds: true, Map: r.Map, Cluster: rand.Text()}
	if err := m.learn(founder); err != nil {
		return err
	}
	g, err := m.openGroup(founder)
	if err != nil {
		return errors.Join(fmt.Errorf("ERR %w", err), m.learn(r))
	}
	err = g.machine.await(ctx, func() bool { return len(g.machine.state.Nodes()) > 0 }) // which arrange sees to
	m.lease.begin(bootTime() + m.options.NodeTimeout())                                 // nobody can take over from a node that is alone
	m.start(g)
	return err
}

// leaveGroup ends this member's part in the log, forgets it, and goes on alone with a record. A lone
// member needs no lease, so it is one only when it no longer goes by the cluster's map.
func (m *Member) leaveGroup(alone *record) error {
	g := m.group.Load()
	if g == nil {
		return m.learn(alone)
	}
	if err := g.close(); err != nil {
		return fmt.Errorf("ERR %w", err)
	}
	if err := m.learn(alone); err != nil {
		return err
	}
	m.group.Store(nil)
	m.proposed.Store(nil)
	m.links.drop()
	m.book.prune(alone.Map, alone.Map)
	if err := os.RemoveAll(g.folder); err != nil {
		return fmt.Errorf("ERR %w", err)
	}
	return nil
}

// Reset makes the member the only node of a new cluster, without slots; if hard, under another ID. The others forget it. If they can't be
// asked, only a hard reset goes on: under its old ID the node could vote twice.
func (m *Member) Reset(hard bool) error {
	ctx, cancel := context.WithTimeout(m.ctx, patience)
	defer cancel()
	if err := m.begins(ctx); err != nil {
		return err
	}
	defer m.ends()
	r := m.current.Load()
	if m.group.Load() != nil {
		m.stepDownToLeave(ctx) // also if the others then refuse to forget it, and it leaves by a hard reset
		// The others may have forgotten this node long ago, and so tell it nothing any more.
		if err := m.askAnyone(ctx, &cluster.Change{Action: cluster.Forget, Node: r.ID}); err != nil && !hard {
			return err
		}
	}
	id := r.ID
	if hard {
		id = m.options.NewID()
	}
	return m.leaveGroup(&record{ID: id, Map: cluster.New(*m.self(id))})
}
