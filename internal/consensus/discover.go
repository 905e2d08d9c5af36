package consensus

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cluster"
)

// This file greets all other nodes while this one has no lease. That tells them where it is, and tells
// it where they are, which of them are silent, and whether the cluster was recovered without it.

// lookEvery is how often a member without a lease looks who answers.
const lookEvery = time.Second

// Silent returns the IDs of nodes that did not answer just now, if this one may not decide. Those that the map says have failed are not among them.
func (m *Member) Silent() []string {
	if silent := m.silent.Load(); silent != nil {
		return *silent
	}
	return nil
}

// keepLooking works until the group ends. It calls greeted after each round.
func (m *Member) keepLooking(g *group, greeted func()) {
	pruned, _ := m.Map()
	for ; g.ctx.Err() == nil; g.wait(lookEvery) {
		r := m.current.Load()
		var silent []string
		switch {
		case !m.MayDecide():
			answers := m.askAll(g.ctx, lookEvery, &request{Hello: true, Addresses: true})
			for _, a := range answers {
				m.book.add(a.Nodes)
			}
			for _, n := range r.Map.Nodes() {
				if answers[n.ID] == nil && !n.Failed && n.ID != r.ID && !m.MayDecide() {
					silent = append(silent, n.ID)
				}
			}
		case r.Map.Index > 0:
			m.book.prune(pruned, r.Map)
			pruned = r.Map
			m.nameCluster(g, r)
		}
		m.silent.Store(&silent)
		greeted()
	}
}

// askAll asks all other nodes at once, and returns the answers that come in time, by node ID.
func (m *Member) askAll(ctx context.Context, timeout time.Duration, q *request) map[string]*answer {
	return m.askEach(ctx, m.others(), timeout, q)
}

// askEach is askAll for some nodes.
func (m *Member) askEach(ctx context.Context, nodes []cluster.Node, timeout time.Duration, q *request) map[string]*answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := make(map[string]*answer)
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, n := range nodes {
		asked.Go(func() {
			if a, err := m.ask(ctx, &n, q); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[n.ID] = a
			}
		})
	}
	asked.Wait()
	return answers
}

// others returns all other nodes that this one has heard of, as the map has them if it does.
func (m *Member) others() (nodes []cluster.Node) {
	current, self := m.Map()
	for _, n := range m.book.latest(current) {
		if n.ID != self {
			nodes = append(nodes, *cmp.Or(current.Node(n.ID), &n))
		}
	}
	return nodes
}

// nameCluster gets this node its cluster's ID, if it has none: the files of release 0.2.0 lack it. The
// first node of the map makes one up, once all others have the same map and no ID.
func (m *Member) nameCluster(g *group, r *record) {
	if r.Cluster != "" {
		return
	}
	answers := m.askAll(g.ctx, lookEvery, &request{Hello: true})
	id, agree := "", 0
	for _, n := range r.Map.Nodes() {
		if a := answers[n.ID]; a != nil && a.From != nil && a.Index == r.Map.Index {
			id, agree = cmp.Or(id, a.From.Cluster), agree+1
		}
	}
	if id == "" && agree == len(r.Map.Nodes())-1 && r.Map.Nodes()[0].ID == r.ID {
		id = rand.Text()
	}
	if id != "" {
		m.update(func(r *record) { r.Cluster = id })
	}
}
