package server

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/maxmemory"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// This file keeps the total memory of all clients within maxmemory-clients, by closing the clients that use the most.

const (
	// leastClientsBytes is the lowest limit for all clients together, whatever the configuration says: with a lower one, no
	// client could connect to change it. Redis has the same minimum.
	leastClientsBytes = 128 << 10
	// evictEvery is how often a loop looks for clients to evict, which takes some 10 nanoseconds per client.
	evictEvery = time.Millisecond
)

// clientsLimit returns how many bytes all clients together may use, or 0 for no limit. A percentage refers to the memory that
// the server may use. If the configuration sets no limit, the one in the bounds applies.
func (s *Server) clientsLimit() int64 {
	set, bounds := s.config().MaxMemoryClients, s.bounds.Load()
	switch {
	case set.Percent > 0 && bounds.Allowed > 0:
		return max(leastClientsBytes, bounds.Allowed/100*int64(set.Percent))
	case set.Bytes > 0:
		return max(leastClientsBytes, set.Bytes)
	}
	return s.fitBesideKept(bounds.Clients)
}

// unsentLimit returns how much output all clients together may leave unread, and still be read. It shrinks with their limit, so
// that the server still stops reading a client long before it would close one.
func (s *Server) unsentLimit() int64 {
	bounds := s.bounds.Load()
	if bounds.Clients == 0 || s.config().MaxMemoryClients != (config.Share{}) {
		return bounds.Unsent
	}
	return min(bounds.Unsent, s.fitBesideKept(bounds.Clients)/2)
}

// fitBesideKept lowers the clients' bound to what the kept keys leave of maxmemory, but by half at most. Those keys do not make
// room for buffers, so both together could otherwise outgrow a container.
func (s *Server) fitBesideKept(bound int64) int64 {
	c := s.config()
	if !maxmemory.KeepsLongLimits(c) || c.MaxMemoryBytes == 0 {
		return bound
	}
	return min(bound, max(bound/2, c.MaxMemoryBytes-s.maxmemory.KeptBytes()))
}

// clientsExceedLimit reports whether all clients together use more memory than they may.
func (s *Server) clientsExceedLimit() bool {
	limit := s.clientsLimit()
	return limit > 0 && s.clientMemory() > limit
}

// clientsHaveRoom reports whether a client may get a pooled buffer that is larger than it needs. Beyond an
// eighth of their limit, such waste would cost keys, and then connections.
func (s *Server) clientsHaveRoom() bool {
	limit := s.clientsLimit()
	return limit == 0 || s.clientMemory() < limit/8
}

// evictClients closes the clients that use the most memory, until the others are within the limit. The loop calls it between
// two passes, and also while a script keeps it from its shard: a script may run for ever.
func (l *loop) evictClients() {
	s := l.server
	limit := s.clientsLimit()
	if limit == 0 || s.clientMemory() <= limit || l.now-l.evictedNs < int64(evictEvery) {
		return
	}
	l.evictedNs = l.now
	if l.refusing {
		l.evictOwnClients(limit)
		return
	}
	l.exclusively(s.shards.All(), func() {
		doomed := l.heaviestClients(s.loops, s.clientMemory()-limit)
		l.noteEvicted(doomed)
		l.kill(nil, func(c *conn) bool {
			_, isDoomed := doomed[c]
			return isDoomed
		})
	})
}

// evictOwnClients is evictClients for a loop that must not look at the connections of others. It spares clients that use less than an
// equal share of the limit: they are not the reason, and if none of its own are, those of another loop are.
func (l *loop) evictOwnClients(limit int64) {
	doomed := l.heaviestClients([]*loop{l}, l.server.clientMemory()-limit)
	share := int(limit) / max(1, l.server.clients())
	maps.DeleteFunc(doomed, func(c *conn, _ struct{}) bool { return c.memoryBytes <= share })
	l.noteEvicted(doomed)
	for c := range doomed {
		l.expel(c)
	}
}

func (l *loop) noteEvicted(doomed connSet) {
	for c := range doomed {
		l.server.log.Notice("Evicting client: %s", c.line(l.now))
	}
	l.published.Use(func(r *observe.Record) { r.EvictedClients += uint64(len(doomed)) })
}

// heaviestClients returns those clients of some loops that have to go so that all use less by excess bytes. It never returns clients
// that CLIENT NO-EVICT protects, no replicas, and none whose command is interrupted by a long script. The caller must hold all shards,
// unless the only loop is its own.
func (l *loop) heaviestClients(loops []*loop, excess int64) connSet {
	doomed := make(connSet)
	var candidates []*conn
	for _, each := range loops {
		for _, c := range each.conns {
			switch isInterrupted := l.refusing && (c.batch != nil || c.task != nil); {
			case c.life >= killed:
				excess -= int64(c.memoryBytes) // which will soon be free
			case !c.noEvict && !c.follows() && !isInterrupted:
				candidates = append(candidates, c)
			}
		}
	}
	slices.SortFunc(candidates, func(a, b *conn) int { return cmp.Compare(b.memoryBytes, a.memoryBytes) })
	for _, c := range candidates {
		if excess <= 0 {
			break
		}
		excess -= int64(c.memoryBytes)
		doomed[c] = struct{}{}
	}
	return doomed
}
