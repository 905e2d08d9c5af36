package server

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/replication"
	"github.com/cellserver/cellserver/server/internal/stats"
)

// infoReplicas writes about the replicas that follow this server.
func infoReplicas(s *Server, b *strings.Builder) {
	standings := s.replicas.standings(s.clock.Now())
	line(b, "connected_slaves", len(standings))
	if c := s.config(); c.MinReplicasToWrite > 0 && c.MinReplicasMaxLagSeconds > 0 {
		line(b, "min_slaves_good_slaves", s.replicas.good(s.clock.Now(), s.replicaPatience()))
	}
	for i, r := range standings {
		fmt.Fprintf(b, "slave%d:ip=%s,port=%d,state=%s,offset=%d,lag=%d\r\n", i, r.ip, r.port, r.phase, r.acked, int(r.lag/time.Second))
	}
}

func infoReplication(s *Server, _ *stats.Totals, b *strings.Builder) {
	history := s.stream.History()
	begin, length := s.stream.Backlog()
	if s.isReplica() {
		line(b, "role", "slave")
		infoFollowing(s, b)
	} else {
		line(b, "role", "master")
	}
	infoReplicas(s, b)
	line(b, "master_failover_state", s.failoverState())
	line(b, "master_replid", history.ID)
	line(b, "master_replid2", cmp.Or(history.PreviousID, strings.Repeat("0", len(history.ID))))
	line(b, "master_repl_offset", history.Offset)
	line(b, "second_repl_offset", secondOffset(history))
	flagLine(b, "repl_backlog_active", s.replicas.isOn.Load())
	line(b, "repl_backlog_size", s.config().ReplBacklogSize)
	line(b, "repl_backlog_first_byte_offset", begin+1)
	line(b, "repl_backlog_histlen", length)
}

func (s *Server) failoverState() string {
	switch {
	case s.failover.Load() == nil:
		return "no-failover"
	case s.isReplica():
		return "failover-in-progress"
	}
	return "waiting-for-sync"
}

// secondOffset returns what Redis calls second_repl_offset: the number of the first byte that the previous history does not have, or -1.
func secondOffset(history replication.History) int64 {
	if history.PreviousID == "" {
		return -1
	}
	return history.PreviousEnd + 1
}
