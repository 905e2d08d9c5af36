package info

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/persistence"
)

func TestPersistenceSection(t *testing.T) {
	ago := func(seconds int64) time.Time { return time.Unix(946684800-seconds, 0) } // in synctest's time
	full := errors.New("the disk is full")
	for _, row := range []struct {
		name   string
		status storage.Status
		want   string
	}{
		{"idle", storage.Status{Snapshots: storage.SnapshotStatus{Took: -1}},
			`loading:0 async_loading:0 rdb_bgsave_in_progress:0 rdb_last_bgsave_status:ok rdb_last_bgsave_time_sec:-1
			rdb_current_bgsave_time_sec:-1 aof_enabled:0 aof_last_write_status:ok !aof_current_size !loading_start_time`},
		{"a snapshot after a failed one", storage.Status{Snapshots: storage.SnapshotStatus{
			Running: true, Failed: true, Began: ago(3), Took: 4 * time.Second, Saved: ago(100), Count: 5,
			Found: persistence.Found{Expired: 6, Entries: 7},
		}}, `rdb_bgsave_in_progress:1 rdb_last_save_time:946684700 rdb_last_bgsave_status:err rdb_last_bgsave_time_sec:4
			rdb_current_bgsave_time_sec:3 rdb_saves:5 rdb_last_load_keys_expired:6 rdb_last_load_keys_loaded:7`},
		{"loading begins", storage.Status{Loading: storage.LoadingStatus{Active: true, Began: ago(0)}},
			"loading:1 loading_loaded_perc:0.00 loading_eta_seconds:1"},
		{"loading", storage.Status{Loading: storage.LoadingStatus{Active: true, Began: ago(10), Done: 100, Total: 400}},
			`loading:1 loading_start_time:946684790 loading_total_bytes:400 loading_loaded_bytes:100
			loading_loaded_perc:25.00 loading_eta_seconds:30`},
		{"an AOF rewrite after a failed write", storage.Status{AOF: storage.AOFStatus{
			Enabled: true, Err: full, LastRewriteSeconds: 8, CurrentRewriteSeconds: 9,
			Stats: persistence.Stats{Rewriting: true, WaitingForBase: true, Rewrites: 11, CurrentBytes: 13, BaseBytes: 12},
		}}, `aof_last_rewrite_time_sec:8 aof_current_rewrite_time_sec:9 aof_enabled:1 aof_rewrite_in_progress:1
			aof_rewrite_scheduled:0 aof_rewrites:11 aof_last_bgrewrite_status:ok aof_last_write_status:err
			aof_current_size:13 aof_base_size:12`},
		{"the first AOF rewrite has failed", storage.Status{AOF: storage.AOFStatus{
			Enabled: true, Stats: persistence.Stats{WaitingForBase: true, LastRewriteFail: full},
		}}, "aof_rewrite_in_progress:0 aof_rewrite_scheduled:1 aof_last_bgrewrite_status:err aof_last_write_status:ok"},
		{"an AOF rewrite is due", storage.Status{AOF: storage.AOFStatus{Enabled: true, RewriteDue: true}},
			"aof_rewrite_scheduled:1"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				f.persistence = row.status
				f.expect(t, "persistence", row.want)
			})
		})
	}
}
