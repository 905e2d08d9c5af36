package server

import (
	"fmt"
	"strings"
	"time"
)

// infoPersistence reports on loading, the snapshots and the log. Redis's counts of forks for modules are always 0 here.
func infoPersistence(s *Server, t *totals, b *strings.Builder) {
	s.loading.info(b)
	link := s.master.link.Load()
	// A replica serves its old keys while it loads those of a full resync.
	flagLine(b, "async_loading", link != nil && link.state.Load() == linkCopies && !s.master.keysDropped.Load())
	s.snapshots.info(b, t.engine.Changes)
	s.infoLog(b)
	never(b, "module_fork_in_progress", "module_fork_last_cow_size")
	s.loading.infoProgress(b, time.Now())
}

// info writes INFO's lines on snapshots. changes is the number of changes to the keyspace since the server's start.
func (p *snapshots) info(b *strings.Builder, changes uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	status, took, current := "ok", int64(-1), int64(-1)
	if p.failed.Load() {
		status = "err"
	}
	if p.took >= 0 {
		took = int64(p.took.Seconds())
	}
	if p.running {
		current = int64(time.Since(p.began).Seconds())
	}
	line(b, "rdb_changes_since_last_save", changes-p.savedChanges)
	flagLine(b, "rdb_bgsave_in_progress", p.running)
	line(b, "rdb_last_save_time", p.saved.Unix())
	line(b, "rdb_last_bgsave_status", status)
	line(b, "rdb_last_bgsave_time_sec", took)
	line(b, "rdb_current_bgsave_time_sec", current)
	line(b, "rdb_saves", p.count)
	line(b, "rdb_last_load_keys_expired", p.found.Expired)
	line(b, "rdb_last_load_keys_loaded", p.found.Entries)
	never(b, "rdb_last_cow_size") // nothing is copied on write
}

// info writes INFO's lines on whether data is being loaded.
func (l *loading) info(b *strings.Builder) {
	flagLine(b, "loading", l.active.Load())
}

// infoProgress writes INFO's lines on the progress of a load. As in Redis, they appear only during one.
func (l *loading) infoProgress(b *strings.Builder, now time.Time) {
	if !l.active.Load() {
		return
	}
	done, total := l.done.Load(), l.total.Load()
	share := float64(done) / float64(max(total, 1))
	eta := int64(1) // as Redis says before it can estimate
	if done > 0 {
		eta = int64(now.Sub(l.began).Seconds() * (1/share - 1))
	}
	line(b, "loading_start_time", l.began.Unix())
	line(b, "loading_total_bytes", total)
	never(b, "loading_rdb_used_mem")
	line(b, "loading_loaded_bytes", done)
	line(b, "loading_loaded_perc", fmt.Sprintf("%.2f", 100*share))
	line(b, "loading_eta_seconds", eta)
}

// infoLog writes INFO's lines on the log. As in Redis, the sizes appear only while the log is on.
func (s *Server) infoLog(b *strings.Builder) {
	aof := s.aof.Load()
	last, current := s.rewriting.seconds(s.clock.Uptime())
	line(b, "aof_last_rewrite_time_sec", last)
	line(b, "aof_current_rewrite_time_sec", current)
	if aof == nil {
		never(b, "aof_enabled", "aof_rewrite_in_progress", "aof_rewrite_scheduled", "aof_rewrites", "aof_last_cow_size")
		line(b, "aof_last_bgrewrite_status", "ok")
		line(b, "aof_last_write_status", "ok")
		return
	}
	ok := map[bool]string{true: "ok", false: "err"}
	stats, due := aof.Stats(), aof.RewriteDue(s.clock.Now())
	line(b, "aof_enabled", 1)
	flagLine(b, "aof_rewrite_in_progress", stats.Rewriting)
	flagLine(b, "aof_rewrite_scheduled", due || stats.WaitingForBase && !stats.Rewriting)
	line(b, "aof_rewrites", stats.Rewrites)
	line(b, "aof_last_bgrewrite_status", ok[stats.LastRewriteFail == nil])
	line(b, "aof_last_write_status", ok[aof.Err() == nil])
	line(b, "aof_current_size", stats.CurrentBytes)
	line(b, "aof_base_size", stats.BaseBytes)
	never(b, "aof_last_cow_size") // nothing is copied on write
}

// seconds returns how long the last rewrite took and how long the current one has been running; -1 stands for none.
func (r *rewriteTimes) seconds(uptime time.Duration) (last, current int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, current = -1, -1
	if r.count > 0 {
		last = int64(r.took.Seconds())
	}
	if r.running {
		current = int64((uptime - r.began).Seconds())
	}
	return last, current
}
