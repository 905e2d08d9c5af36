package info

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/stats"
)

// infoReplicas writes about the replicas that follow this server.
func infoReplicas(s *Source, all *Replication, b *strings.Builder) {
	line(b, "connected_slaves", len(all.Replicas))
	if c := s.Config(); c.MinReplicasToWrite > 0 && c.MinReplicasMaxLagSeconds > 0 {
		line(b, "min_slaves_good_slaves", all.GoodReplicas)
	}
	for i, r := range all.Replicas {
		fmt.Fprintf(b, "slave%d:ip=%s,port=%d,state=%s,offset=%d,lag=%d\r\n", i, r.IP, r.Port, r.State, r.Acked, int(r.Lag/time.Second))
	}
}

func infoReplication(s *Source, _ *stats.Totals, b *strings.Builder) {
	r := s.Replication()
	history := r.History
	if r.Master != nil {
		line(b, "role", "slave")
		infoFollowing(s, &r, b)
	} else {
		line(b, "role", "master")
	}
	infoReplicas(s, &r, b)
	line(b, "master_failover_state", r.FailoverState)
	line(b, "master_replid", history.ID)
	line(b, "master_replid2", cmp.Or(history.PreviousID, strings.Repeat("0", len(history.ID))))
	line(b, "master_repl_offset", history.Offset)
	line(b, "second_repl_offset", secondOffset(history))
	flagLine(b, "repl_backlog_active", r.BacklogActive)
	line(b, "repl_backlog_size", s.Config().ReplBacklogSize)
	line(b, "repl_backlog_first_byte_offset", r.BacklogBegin+1)
	line(b, "repl_backlog_histlen", r.BacklogLength)
}

// secondOffset returns what Redis calls second_repl_offset: the number of the first byte that the previous history does not have, or -1.
func secondOffset(history replication.History) int64 {
	if history.PreviousID == "" {
		return -1
	}
	return history.PreviousEnd + 1
}

// infoFollowing writes what INFO tells about a replica's master, and about the replica for Sentinel.
func infoFollowing(s *Source, r *Replication, b *strings.Builder) {
	k, c := r.Master, s.Config()
	status, silent := "down", int64(-1)
	if k.IsUp {
		status, silent = "up", int64(k.SilentFor.Seconds())
	}
	line(b, "master_host", k.Host)
	line(b, "master_port", k.Port)
	line(b, "master_link_status", status)
	line(b, "master_last_io_seconds_ago", silent)
	flagLine(b, "master_sync_in_progress", k.IsCopying)
	offset := r.History.Offset
	if !k.HasHistory {
		offset = 0 // Sentinel promotes the replica with the highest one
	}
	line(b, "slave_read_repl_offset", offset)
	line(b, "slave_repl_offset", offset)
	if k.IsCopying {
		copied, size := k.Copied, k.CopySize
		line(b, "master_sync_total_bytes", max(0, size))
		line(b, "master_sync_read_bytes", copied)
		line(b, "master_sync_left_bytes", max(0, size-copied))
		percent := 0.0 // a diskless master does not tell the size
		if size > 0 {
			percent = 100 * float64(copied) / float64(size)
		}
		line(b, "master_sync_perc", fmt.Sprintf("%.2f", percent))
		line(b, "master_sync_last_io_seconds_ago", int64(k.SilentFor.Seconds()))
	}
	if !k.IsUp {
		down := int64(-1)
		if k.DownFor >= 0 {
			down = int64(k.DownFor.Seconds())
		}
		line(b, "master_link_down_since_seconds", down)
	}
	priority := c.ReplicaPriority
	if r.LeftOut || k.KeysDropped {
		priority = 0 // if Sentinel promoted this server, the others would lose the keys that it lacks
	}
	line(b, "slave_priority", priority)
	flagLine(b, "slave_read_only", c.ReplicaReadOnly)
	flagLine(b, "replica_announced", c.ReplicaAnnounced)
	if k.HasSkew {
		line(b, "master_clock_skew_ms", k.Skew.Milliseconds())
	}
}
