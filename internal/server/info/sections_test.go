package info

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/shard"
)

func TestServerSection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the time begins at 946684800
		f := newFixture(t, "port 0", "tls-port 7001", "shards 3", "cluster-enabled yes")
		time.Sleep(49 * time.Hour)
		f.expect(t, "server cluster", `redis_version:7.0.15 redis_mode:cluster run_id:abc tcp_port:7001
			server_time_usec:946861200000000 uptime_in_seconds:176400 uptime_in_days:2 hz:10 shards:3 cluster_enabled:1`)
	})
}

func TestClientsMemoryAndStatsSections(t *testing.T) {
	f := newFixture(t, "maxclients 99", "maxmemory 3mb")
	f.connections = Connections{Open: 12, Replicas: 2, Bus: 3, Migrate: 4, Accepted: 5, Rejected: 6}
	f.channels = Channels{Plain: 21, Patterns: 22, Shard: 23}
	f.memory = Memory{
		UsedBytes: 2048, EntryBytes: 512, BacklogBytes: 31, AOFBufferBytes: 32, Scripts: 33, ScriptBytes: 1023,
		Exceeded: 35 * time.Millisecond, Exceeding: 34 * time.Millisecond,
	}
	f.replication = Replication{
		FullResyncs: 41, PartialResyncs: 42, RefusedResyncs: 43,
		InputBytes: 44, OutputBytes: 45, InputRate: 512, OutputRate: 2048,
	}
	f.loop.SetClients(observe.Clients{
		Waiting: 51, WithTimeout: 52, Tracking: 53, LongestInput: 54, LongestOutput: 55, MemoryBytes: 113, ReplicaBytes: 56,
	})
	f.loop.Use(func(r *observe.Record) {
		r.Activity = observe.Activity{Reads: 61, Writes: 62, InputBytes: 63, OutputBytes: 64}
		r.Commands, r.ErrorReplies, r.QueryLimitCloses, r.OutputLimitCloses, r.EvictedClients = 71, 72, 73, 74, 75
	})
	for range 66 {
		f.shard.CountSweep(990*time.Microsecond, true)
	}
	f.MemoryWatch.Look(1 << 40)
	f.expect(t, "clients", `connected_clients:10 cluster_connections:3 maxclients:99
		client_recent_max_input_buffer:54 client_recent_max_output_buffer:55
		blocked_clients:51 tracking_clients:53 clients_in_timeout_table:52`)
	f.expect(t, "memory", `used_memory:2048 used_memory_human:2.00K used_memory_peak_human:1.00T
		used_memory_overhead:1536 used_memory_dataset:512 used_memory_dataset_perc:25.00%
		number_of_cached_scripts:33 used_memory_scripts_human:1023B maxmemory:3145728 maxmemory_human:3.00M
		mem_replication_backlog:31 mem_clients_slaves:56 mem_clients_normal:57 mem_aof_buffer:32`)
	f.expect(t, "stats", `total_connections_received:5 total_commands_processed:71
		total_net_input_bytes:63 total_net_output_bytes:64 total_net_repl_input_bytes:44 total_net_repl_output_bytes:45
		instantaneous_input_repl_kbps:0.50 instantaneous_output_repl_kbps:2.00 rejected_connections:6
		sync_full:41 sync_partial_ok:42 sync_partial_err:43 expired_stale_perc:0.00
		expired_time_cap_reached_count:66 expire_cycle_cpu_milliseconds:65 evicted_clients:75
		total_eviction_exceeded_time:35 current_eviction_exceeded_time:34
		pubsub_channels:21 pubsub_patterns:22 pubsubshard_channels:23 migrate_cached_sockets:4
		total_error_replies:72 total_reads_processed:61 total_writes_processed:62
		client_query_buffer_limit_disconnections:73 client_output_buffer_limit_disconnections:74`)
}

func TestSectionsByCommandAndDatabase(t *testing.T) {
	const now = 1_700_000_000e9
	f, table, shards := newFixture(t, "latency-tracking-info-percentiles 50 99.9"), command.NewTable(), shard.New(1)
	ping, get := table.Named([]byte("ping")).Index, table.Named([]byte("config|get")).Index
	e := shards.At(0).Engine()
	e.Advance(now)
	e.Store(shards.Key(2, []byte("a")), now+5e9)
	e.Store(shards.Key(2, []byte("b")), now+5e9)
	var tally observe.Tally
	tally.Count(ping, 20, 20*100, true)
	tally.Count(ping, 5, 5*200, true)
	f.loop.Settle(&tally, now)
	f.shard.Update(e, now)
	f.loop.Use(func(r *observe.Record) {
		r.Fail(ping, []byte("-WRONGTYPE x\r\n"))
		r.Fail(ping, []byte("-ERR x\r\n"))
		r.Reject(get)
	})
	f.expect(t, "commandstats", "cmdstat_ping:calls=25,usec=3,usec_per_call=0.12,rejected_calls=0,failed_calls=2 !cmdstat_del")
	f.expect(t, "commandstats", "cmdstat_config|get:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0")
	f.expect(t, "errorstats", "errorstat_ERR:count=1 errorstat_WRONGTYPE:count=1")
	f.expect(t, "latencystats", "latency_percentiles_usec_ping:p50=0.100,p99.9=0.200 !latency_percentiles_usec_config|get")
	f.expect(t, "keyspace", "db2:keys=2,expires=2,avg_ttl=5000 !db0")
	f.persistence.Snapshots.SavedChanges = 1
	f.expect(t, "persistence", "rdb_changes_since_last_save:1")
}
