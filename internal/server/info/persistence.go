package info

import (
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/storage"
)

// infoPersistence reports on loading, the snapshots and the log. Redis's counts of forks for modules are always 0 here.
func infoPersistence(s *Source, t *stats.Totals, b *strings.Builder) {
	status := s.Persistence()
	flagLine(b, "loading", status.Loading.Active)
	master := s.Replication().Master
	// A replica serves its old keys while it loads those of a full resync.
	flagLine(b, "async_loading", master != nil && master.IsCopying && !master.KeysDropped)
	infoSnapshots(&status.Snapshots, b, t.Engine.Changes)
	infoLog(&status.AOF, b)
	line(b, "aof_skipped_changes", t.Engine.Skipped)
	line(b, "dir_free_bytes", status.Room.FreeBytes)
	line(b, "dir_needed_bytes", status.Room.NeededBytes)
	never(b, "module_fork_in_progress", "module_fork_last_cow_size")
	infoProgress(&status.Loading, b, time.Now())
}

// infoSnapshots writes INFO's lines on snapshots. changes is the number of changes to the keyspace since the server's start.
func infoSnapshots(p *storage.SnapshotStatus, b *strings.Builder, changes uint64) {
	status, took, current := "ok", int64(-1), int64(-1)
	if p.Failed {
		status = "err"
	}
	if p.Took >= 0 {
		took = int64(p.Took.Seconds())
	}
	if p.Running {
		current = int64(time.Since(p.Began).Seconds())
	}
	line(b, "rdb_changes_since_last_save", changes+p.ScriptChanges-p.SavedChanges)
	flagLine(b, "rdb_bgsave_in_progress", p.Running)
	line(b, "rdb_last_save_time", p.Saved.Unix())
	line(b, "rdb_last_bgsave_status", status)
	line(b, "rdb_last_bgsave_time_sec", took)
	line(b, "rdb_current_bgsave_time_sec", current)
	line(b, "rdb_saves", p.Count)
	line(b, "rdb_last_load_keys_expired", p.Found.Expired)
	line(b, "rdb_last_load_keys_loaded", p.Found.Entries)
	never(b, "rdb_last_cow_size") // nothing is copied on write
}

// infoProgress writes INFO's lines on the progress of a load. As in Redis, they appear only during one.
func infoProgress(l *storage.LoadingStatus, b *strings.Builder, now time.Time) {
	if !l.Active {
		return
	}
	done, total := l.Done, l.Total
	share := float64(done) / float64(max(total, 1))
	eta := int64(1) // as Redis says before it can estimate
	if done > 0 {
		eta = int64(now.Sub(l.Began).Seconds() * (1/share - 1))
	}
	line(b, "loading_start_time", l.Began.Unix())
	line(b, "loading_total_bytes", total)
	never(b, "loading_rdb_used_mem")
	line(b, "loading_loaded_bytes", done)
	line(b, "loading_loaded_perc", fmt.Sprintf("%.2f", 100*share))
	line(b, "loading_eta_seconds", eta)
}

// infoLog writes INFO's lines on the log. As in Redis, the sizes appear only while the log is on.
func infoLog(aof *storage.AOFStatus, b *strings.Builder) {
	line(b, "aof_last_rewrite_time_sec", aof.LastRewriteSeconds)
	line(b, "aof_current_rewrite_time_sec", aof.CurrentRewriteSeconds)
	if !aof.Enabled {
		never(b, "aof_enabled", "aof_rewrite_in_progress", "aof_rewrite_scheduled", "aof_rewrites", "aof_last_cow_size")
		line(b, "aof_last_bgrewrite_status", "ok")
		line(b, "aof_last_write_status", "ok")
		return
	}
	ok := map[bool]string{true: "ok", false: "err"}
	stats, due := aof.Stats, aof.RewriteDue
	line(b, "aof_enabled", 1)
	flagLine(b, "aof_rewrite_in_progress", stats.Rewriting)
	flagLine(b, "aof_rewrite_scheduled", due || stats.WaitingForBase && !stats.Rewriting)
	line(b, "aof_rewrites", stats.Rewrites)
	line(b, "aof_last_bgrewrite_status", ok[stats.LastRewriteFail == nil])
	line(b, "aof_last_write_status", ok[aof.Err == nil])
	line(b, "aof_current_size", stats.CurrentBytes)
	line(b, "aof_base_size", stats.BaseBytes)
	never(b, "aof_last_cow_size") // nothing is copied on write
}
