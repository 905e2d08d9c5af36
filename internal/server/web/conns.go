package web

import (
	"net"
	"net/http"
	"sync"
	"time"
)

// webConnGrace is how long a connection is spared when the port is full: time for a probe to be read
// and answered while other clients keep reconnecting. It is short because new connections wait.
const webConnGrace = 20 * time.Millisecond

// webConns keeps the metrics port within maxWebConns. It closes an old connection rather than refuse
// a new one, which may be a liveness probe.
type webConns struct {
	mu   sync.Mutex
	open map[net.Conn]webConnState
}

type webConnState struct {
	active bool // a request's headers have arrived, and its response is not complete
	since  time.Time
}

func newWebConns() *webConns { return &webConns{open: make(map[net.Conn]webConnState)} }

// track is the http.Server's ConnState hook. For a new connection it runs in the accept loop, so
// further ones stay in the kernel's backlog while it sleeps, and take no file descriptors.
func (w *webConns) track(nc net.Conn, state http.ConnState) {
	if state == http.StateNew {
		time.Sleep(w.graceLeft(time.Now()))
	}
	if evicted := w.record(nc, state, time.Now()); evicted != nil {
		evicted.Close()
	}
}

// graceLeft returns how long a new connection should wait before it replaces another.
func (w *webConns) graceLeft(now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.open) < maxWebConns {
		return 0
	}
	return max(0, webConnGrace-now.Sub(w.open[w.victim()].since))
}

// record notes a connection's state, and returns the connection to close for it, if any.
func (w *webConns) record(nc net.Conn, state http.ConnState, now time.Time) (evicted net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch state {
	case http.StateNew:
		if len(w.open) >= maxWebConns {
			evicted = w.victim()
			delete(w.open, evicted)
		}
		w.open[nc] = webConnState{since: now}
	case http.StateActive, http.StateIdle:
		if _, kept := w.open[nc]; kept {
			w.open[nc] = webConnState{active: state == http.StateActive, since: now}
		}
	default:
		delete(w.open, nc)
	}
	return evicted
}

// victim returns the oldest connection of the larger group: the active ones, or the others. So
// silent clients cannot cut off a scrape, and clients that are slow to send a body or to read cannot
// cut off a probe that has only just connected. The caller holds mu.
func (w *webConns) victim() (oldest net.Conn) {
	active := 0
	for _, state := range w.open {
		if state.active {
			active++
		}
	}
	mostAreActive := 2*active > len(w.open)
	for nc, state := range w.open {
		if state.active == mostAreActive && (oldest == nil || state.since.Before(w.open[oldest].since)) {
			oldest = nc
		}
	}
	return oldest
}
