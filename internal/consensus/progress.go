package consensus

import (
	"context"
	"sync"
)

// progress is how far other nodes are known to have followed the map of one group, by their ID.
type progress struct {
	mu      sync.Mutex
	reached map[string]uint64
	asking  map[string]bool
}

// MayLag reports whether another node may still serve its clients by a map older than the one with
// that index. It does not wait: it asks the node in the background, and calls Options.Learn when the
// node has caught up. A node that fails to answer in time counts as caught up.
func (m *Member) MayLag(id string, index uint64) bool {
	g, node := m.group.Load(), m.find(id)
	if g == nil || node == nil {
		return false
	}
	p := &g.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reached == nil {
		p.reached, p.asking = make(map[string]uint64), make(map[string]bool)
	}
	if p.reached[id] >= index {
		return false
	}
	if !p.asking[id] {
		p.asking[id] = true
		go func() {
			ctx, cancel := context.WithTimeout(g.ctx, patience)
			defer cancel()
			_, _ = m.ask(ctx, node, &request{Cargo: &Cargo{Since: index}})
			p.mu.Lock()
			p.reached[id] = index
			delete(p.asking, id)
			p.mu.Unlock()
			m.options.Learn()
		}()
	}
	return true
}
