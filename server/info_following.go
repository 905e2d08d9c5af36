package server

import (
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/server/internal/clock"
)

// infoFollowing writes what INFO tells about a replica's master, and about the replica for Sentinel.
func infoFollowing(s *Server, b *strings.Builder) {
	k, c, uptime := s.master.link.Load(), s.config(), s.clock.Uptime()
	if k == nil {
		return // the server has become a master a moment ago
	}
	since := func(nanos int64) int64 { return int64((uptime - time.Duration(nanos)).Seconds()) }
	state, status, silent := k.state.Load(), "down", int64(-1)
	if state == linkUp {
		status, silent = "up", since(k.heardNs.Load())
	}
	line(b, "master_host", k.host)
	line(b, "master_port", k.port)
	line(b, "master_link_status", status)
	line(b, "master_last_io_seconds_ago", silent)
	flagLine(b, "master_sync_in_progress", state == linkCopies)
	offset := s.stream.Offset()
	if k.lacksCopy.Load() || !s.isComplete() {
		offset = 0 // Sentinel promotes the replica with the highest one
	}
	line(b, "slave_read_repl_offset", offset)
	line(b, "slave_repl_offset", offset)
	if state == linkCopies {
		copied, size := k.copied.Load(), k.copySize.Load()
		line(b, "master_sync_total_bytes", max(0, size))
		line(b, "master_sync_read_bytes", copied)
		line(b, "master_sync_left_bytes", max(0, size-copied))
		percent := 0.0 // a diskless master does not tell the size
		if size > 0 {
			percent = 100 * float64(copied) / float64(size)
		}
		line(b, "master_sync_perc", fmt.Sprintf("%.2f", percent))
		line(b, "master_sync_last_io_seconds_ago", since(k.heardNs.Load()))
	}
	if state != linkUp {
		down := k.downSinceNs.Load()
		if down >= 0 {
			down = since(down)
		}
		line(b, "master_link_down_since_seconds", down)
	}
	priority := c.ReplicaPriority
	if s.stream.LeftOut() || s.master.keysDropped.Load() {
		priority = 0 // if Sentinel promoted this server, the others would lose the keys that it lacks
	}
	line(b, "slave_priority", priority)
	flagLine(b, "slave_read_only", c.ReplicaReadOnly)
	flagLine(b, "replica_announced", c.ReplicaAnnounced)
	if s.master.hasSkew.Load() {
		line(b, "master_clock_skew_ms", s.master.skewNs.Load()/clock.NanosPerMilli)
	}
}
