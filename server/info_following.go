package server

import (
	"fmt"
	"strings"
)

// infoFollowing writes what INFO tells about a replica's master, and about the replica for Sentinel.
func infoFollowing(s *Server, b *strings.Builder) {
	link, c := s.link.Load(), s.config()
	if link == nil {
		return // the server has become a master a moment ago
	}
	k := s.follower.Status(link)
	status, silent := "down", int64(-1)
	if k.IsUp {
		status, silent = "up", int64(k.SilentFor.Seconds())
	}
	line(b, "master_host", k.Host)
	line(b, "master_port", k.Port)
	line(b, "master_link_status", status)
	line(b, "master_last_io_seconds_ago", silent)
	flagLine(b, "master_sync_in_progress", k.IsCopying)
	offset := s.stream.Offset()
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
	if s.stream.LeftOut() || k.KeysDropped {
		priority = 0 // if Sentinel promoted this server, the others would lose the keys that it lacks
	}
	line(b, "slave_priority", priority)
	flagLine(b, "slave_read_only", c.ReplicaReadOnly)
	flagLine(b, "replica_announced", c.ReplicaAnnounced)
	if k.HasSkew {
		line(b, "master_clock_skew_ms", k.Skew.Milliseconds())
	}
}
