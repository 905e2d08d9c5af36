package info

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/masterlink"
)

func TestReplicationSectionOfAMaster(t *testing.T) {
	f := newFixture(t, "repl-backlog-size 20000")
	f.replication = Replication{
		Replicas: []Replica{
			{IP: "127.0.0.1", Port: 7001, State: "online", Acked: 480, Lag: 2900 * time.Millisecond},
			{IP: "::1", Port: 7002, State: "wait_bgsave"},
		},
		GoodReplicas: 1, FailoverState: "no-failover", History: replication.History{ID: "abcd", Offset: 500},
		BacklogActive: true, BacklogBegin: 200, BacklogLength: 300,
	}
	f.expect(t, "replication", `role:master !master_host connected_slaves:2 !min_slaves_good_slaves
		slave0:ip=127.0.0.1,port=7001,state=online,offset=480,lag=2 slave1:ip=::1,port=7002,state=wait_bgsave,offset=0,lag=0
		master_failover_state:no-failover master_replid:abcd master_replid2:0000 master_repl_offset:500 second_repl_offset:-1
		repl_backlog_active:1 repl_backlog_size:20000 repl_backlog_first_byte_offset:201 repl_backlog_histlen:300`)

	f.Config().MinReplicasToWrite = 2
	f.replication.History.PreviousID, f.replication.History.PreviousEnd = "ef01", 400
	f.expect(t, "replication", "min_slaves_good_slaves:1 master_replid2:ef01 second_repl_offset:401")
}

func TestReplicationSectionOfAReplica(t *testing.T) {
	for _, row := range []struct {
		name    string
		link    masterlink.Status
		leftOut bool
		want    string
	}{
		{"up", masterlink.Status{
			Host: "127.0.0.1", Port: 7000, IsUp: true, SilentFor: 3 * time.Second, HasHistory: true,
			HasSkew: true, Skew: -4 * time.Millisecond,
		}, false, `async_loading:0 role:slave master_host:127.0.0.1 master_port:7000 master_link_status:up
			master_last_io_seconds_ago:3 master_sync_in_progress:0 slave_read_repl_offset:500 slave_repl_offset:500
			slave_priority:42 slave_read_only:0 replica_announced:1 master_clock_skew_ms:-4
			!master_sync_perc !master_link_down_since_seconds`},
		{"never up", masterlink.Status{DownFor: -1}, false, `master_link_status:down master_last_io_seconds_ago:-1
			slave_repl_offset:0 master_link_down_since_seconds:-1 master_repl_offset:500 !master_clock_skew_ms`},
		{"a full resync beside the old keys", masterlink.Status{
			IsCopying: true, Copied: 50, CopySize: 200, SilentFor: 5 * time.Second, DownFor: 6 * time.Second,
		}, false, `async_loading:1 master_sync_in_progress:1 master_sync_total_bytes:200 master_sync_read_bytes:50
			master_sync_left_bytes:150 master_sync_perc:25.00 master_sync_last_io_seconds_ago:5
			master_link_down_since_seconds:6 slave_priority:42`},
		{"a diskless resync with the keys dropped", masterlink.Status{IsCopying: true, Copied: 50, CopySize: -1, KeysDropped: true},
			false, "async_loading:0 master_sync_total_bytes:0 master_sync_left_bytes:0 master_sync_perc:0.00 slave_priority:0"},
		{"without some of the master's data", masterlink.Status{IsUp: true}, true, "slave_priority:0"},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := newFixture(t, "replica-priority 42", "replica-read-only no")
			f.replication = Replication{Master: &row.link, LeftOut: row.leftOut, History: replication.History{Offset: 500}}
			f.expect(t, "persistence replication", row.want)
		})
	}
}
