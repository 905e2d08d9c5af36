package store

import (
	"cmp"
	"sync"
)

// health tells the Client's owner when an address begins and ceases to fail, once for each change.
type health struct {
	changed func(addr string, cause error)

	mu      sync.Mutex
	nodes   map[*node]*causes // those in use; a closed node's last calls must not report
	failing map[string]bool
}

// causes are why a node fails: calls do not get through, or it refuses a command.
type causes struct{ outage, refusal error }

func newHealth(changed func(addr string, cause error)) *health {
	return &health{changed: changed, nodes: map[*node]*causes{}, failing: map[string]bool{}}
}

func (h *health) add(n *node) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.nodes[n] = new(causes)
}

// remove forgets a node that is no longer a master. If it was failing, that ends here.
func (h *health) remove(n *node) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.nodes, n)
	h.setLocked(n.addr, nil)
}

// close reports the end of all failures, and nothing after that.
func (h *health) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for addr := range h.failing {
		h.setLocked(addr, nil)
	}
	h.changed = func(string, error) {}
}

func (h *health) set(n *node, cause error) { h.update(n, func(c *causes) { c.outage = cause }) }

func (h *health) setRefusal(n *node, cause error) { h.update(n, func(c *causes) { c.refusal = cause }) }

func (h *health) update(n *node, change func(*causes)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if c := h.nodes[n]; c != nil {
		change(c)
		h.setLocked(n.addr, cmp.Or(c.outage, c.refusal))
	}
}

// setAddr reports on an address that has no node yet.
func (h *health) setAddr(addr string, cause error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.setLocked(addr, cause)
}

func (h *health) setLocked(addr string, cause error) {
	if h.failing[addr] == (cause != nil) {
		return
	}
	if cause != nil {
		h.failing[addr] = true
	} else {
		delete(h.failing, addr)
	}
	h.changed(addr, cause)
}
