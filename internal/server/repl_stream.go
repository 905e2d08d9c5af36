package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
)

// keepStream looks after a master's stream of changes while it is on. Every repl-ping-replica-period it tells replicas that the server is
// there, and what its clock says. It ends connections to replicas that are silent, and turns the stream off when there have been no replicas
// for repl-backlog-ttl. A server that never had a replica has no stream, and pays nothing for it.
func (s *Server) keepStream() {
	var pinged time.Duration
	resting := clock.RestMost
	for s.standBy(time.Second, resting) {
		if resting = clock.RestMost; !s.replicas.isOn.Load() {
			continue
		}
		resting = time.Second
		s.dropSilentReplicas()
		if s.isReplica() {
			continue // all else is its master's
		}
		n, without := s.replicas.count(s.clock.Uptime())
		ttl := time.Duration(s.config().ReplBacklogTTLSeconds) * time.Second
		switch {
		case n > 0:
			if s.status().Failover.Deadline > 0 {
				continue // a replica has to get to the end of the stream soon
			}
			if now := s.clock.Uptime(); now-pinged >= time.Duration(s.config().ReplPingReplicaPeriodSeconds)*time.Second {
				pinged = now
				s.stream.Ping(s.clock.Now())
				s.wakeFeeders()
			}
		case ttl > 0 && without >= ttl:
			stopped := false
			s.shards.ExclusivelyAll(waitForShard, func() { stopped = s.stopStream() })
			if stopped {
				s.log.Notice("Replication backlog freed after %d seconds without connected replicas.", int(ttl.Seconds()))
			}
		}
	}
}

// dropSilentReplicas ends the connections of replicas that have neither said nor taken anything for repl-timeout.
func (s *Server) dropSilentReplicas() {
	for _, r := range s.replicas.standings(s.clock.Now()) {
		if r.silence > s.replTimeout() && !r.conn.replica.neverAcks {
			s.log.Warning("Disconnecting timedout replica (streaming sync): %s", r.conn.replica.name())
			r.conn.loop.post(&envelope{Deliver: func(l *loop) { l.close(r.conn) }})
		}
	}
}
