package server

import "github.com/cellserver/cellserver/internal/server/clock"

// This file lets replicas leave last when the server shuts down, so that they have all its changes: one of them may take over.

// partWithReplicas closes the connections of the loop's replicas, as soon as the last client has gone and they have everything.
func (l *loop) partWithReplicas() {
	s, p := l.server, &l.parting
	if !l.stopping || len(l.replicas) == 0 {
		return
	}
	if !p.begun {
		if replicas, _ := s.replicas.count(0); s.clients() > replicas {
			return
		}
		l.sealStream()
		*p = parting{true, s.stream.Offset(), l.now + int64(s.config().ShutdownTimeoutSeconds)*clock.NanosPerSecond}
		s.replicas.asked.Store(true)
	}
	for _, r := range s.replicas.standings(l.now) {
		if r.conn.loop != l || r.phase == isOnline && r.acked < p.offset && l.now < p.byNs && !s.status().End.AtOnce {
			continue
		}
		if r.phase == isOnline && r.acked < p.offset {
			s.log.Warning("%d bytes of the stream may be lost: replica %s has not confirmed them.", p.offset-r.acked, r.conn.replica.name())
		}
		l.close(r.conn)
	}
}
