package info

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/nodelist"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/version"
)

// This file has the sections of INFO, with those fields of Redis 7.0 that mean something here, in Redis's order. Fields of
// features that this server lacks are present with a truthful zero, since monitoring tools ask for them. Fields about Redis's
// internals (jemalloc's arenas, its main thread, the LRU clock) are left out.

// line writes one field.
func line(b *strings.Builder, name string, value any) { fmt.Fprintf(b, "%s:%v\r\n", name, value) }

// flagLine writes a field that is 1 or 0.
func flagLine(b *strings.Builder, name string, on bool) {
	value := 0
	if on {
		value = 1
	}
	line(b, name, value)
}

// never writes fields that are always 0, because what they count never happens here.
func never(b *strings.Builder, names ...string) {
	for _, name := range names {
		line(b, name, 0)
	}
}

// bytesLine writes a field in bytes, and again in human-readable form.
func bytesLine(b *strings.Builder, name string, bytes uint64) {
	line(b, name, bytes)
	line(b, name+"_human", human(bytes))
}

// ratio writes a quotient in Redis's format.
func ratio(b *strings.Builder, name string, part, whole uint64) {
	line(b, name, fmt.Sprintf("%.2f", float64(part)/float64(max(whole, 1))))
}

// percentOf writes a percentage in Redis's format.
func percentOf(b *strings.Builder, name string, part, whole uint64) {
	line(b, name, fmt.Sprintf("%.2f%%", 100*float64(part)/float64(max(whole, 1))))
}

// excess returns how much a exceeds b; the result is negative if a is less.
func excess(a, b uint64) int64 { return int64(a) - int64(b) }

func infoServer(s *Source, _ *stats.Totals, b *strings.Builder) {
	executable, _ := os.Executable() // empty if unknown
	uptime := int64(s.Clock.Uptime().Seconds())
	revision, dirty, buildID := serverid.Build()
	line(b, "redis_version", serverid.RedisVersion)
	line(b, "redis_git_sha1", revision)
	line(b, "redis_git_dirty", dirty)
	line(b, "redis_build_id", fmt.Sprintf("%x", buildID))
	line(b, "redis_mode", serverid.Mode(s.Config()))
	line(b, "cellserver_version", version.Number)
	line(b, "os", runtime.GOOS+" "+runtime.GOARCH)
	line(b, "arch_bits", strconv.IntSize)
	line(b, "multiplexing_api", s.Config().IO)
	line(b, "go_version", runtime.Version())
	line(b, "process_id", os.Getpid())
	line(b, "process_supervised", process.Supervisor(s.Config()))
	line(b, "run_id", s.RunID)
	line(b, "tcp_port", cmp.Or(s.Config().Port, s.Config().TLSPort))
	line(b, "server_time_usec", s.Clock.Now()/1000)
	line(b, "clock_offset_ms", s.Clock.Offset().Milliseconds())
	line(b, "uptime_in_seconds", uptime)
	line(b, "uptime_in_days", uptime/(24*3600))
	line(b, "hz", int(time.Second/clock.Tick))
	line(b, "configured_hz", int(time.Second/clock.Tick))
	line(b, "shards", s.Config().Shards)
	line(b, "executable", executable)
	line(b, "config_file", s.Config().File)
	never(b, "io_threads_active")
	line(b, "availability_zone", s.Config().AvailabilityZone)
}

func infoClients(s *Source, t *stats.Totals, b *strings.Builder) {
	connections := s.Connections()
	line(b, "connected_clients", connections.Open-connections.Replicas)
	line(b, "cluster_connections", connections.Bus)
	line(b, "maxclients", s.Config().MaxClients)
	line(b, "client_recent_max_input_buffer", t.Clients.LongestInput)
	line(b, "client_recent_max_output_buffer", t.Clients.LongestOutput)
	line(b, "blocked_clients", t.Clients.Waiting)
	line(b, "tracking_clients", t.Clients.Tracking)
	line(b, "clients_in_timeout_table", t.Clients.WithTimeout)
}

func infoMemory(s *Source, t *stats.Totals, b *strings.Builder) {
	m, parts := process.ReadMemory(), s.Memory()
	earlier := s.MemoryWatch.Look(m.Allocated)
	used, data := uint64(parts.UsedBytes), uint64(parts.EntryBytes) // what maxmemory is compared with; garbage is in allocator_allocated
	peak := max(earlier.Peak, used)
	bytesLine(b, "used_memory", used)
	bytesLine(b, "used_memory_rss", m.Resident)
	bytesLine(b, "used_memory_peak", peak)
	percentOf(b, "used_memory_peak_perc", used, peak)
	line(b, "used_memory_overhead", excess(used, data))
	line(b, "used_memory_startup", earlier.Startup)
	line(b, "used_memory_dataset", data)
	percentOf(b, "used_memory_dataset_perc", data, used)
	line(b, "allocator_allocated", m.Allocated)
	line(b, "allocator_active", m.Active)
	line(b, "allocator_resident", m.Mapped)
	if total := process.SystemMemory(); total > 0 {
		bytesLine(b, "total_system_memory", total)
	}
	line(b, "number_of_cached_scripts", parts.Scripts)
	line(b, "used_memory_scripts_eval", parts.ScriptBytes)
	bytesLine(b, "used_memory_scripts", uint64(parts.ScriptBytes))
	never(b, "used_memory_lua", "used_memory_vm_eval", "number_of_functions",
		"number_of_libraries", "used_memory_vm_functions", "used_memory_vm_total", "used_memory_functions")
	bytesLine(b, "maxmemory", uint64(s.Config().MaxMemoryBytes))
	line(b, "maxmemory_policy", s.Config().MaxMemoryPolicy)
	line(b, "kept_memory", parts.Kept.Bytes)
	line(b, "kept_memory_cap", parts.Kept.CapBytes)
	line(b, "kept_largest", parts.Kept.Largest.Name)
	line(b, "kept_largest_perc", parts.Kept.Largest.Percent)
	flagLine(b, "refuses_new_keys", parts.Kept.IsFull)
	ratio(b, "allocator_frag_ratio", m.Active, m.Allocated)
	line(b, "allocator_frag_bytes", excess(m.Active, m.Allocated))
	ratio(b, "allocator_rss_ratio", m.Mapped, m.Active)
	line(b, "allocator_rss_bytes", excess(m.Mapped, m.Active))
	ratio(b, "rss_overhead_ratio", m.Resident, m.Mapped)
	line(b, "rss_overhead_bytes", excess(m.Resident, m.Mapped))
	ratio(b, "mem_fragmentation_ratio", m.Resident, m.Allocated)
	line(b, "mem_fragmentation_bytes", excess(m.Resident, m.Allocated))
	backlog := parts.BacklogBytes
	never(b, "mem_not_counted_for_evict")
	line(b, "mem_replication_backlog", backlog)
	line(b, "mem_total_replication_buffers", backlog)
	line(b, "mem_clients_slaves", t.Clients.ReplicaBytes)
	line(b, "mem_clients_normal", t.Clients.MemoryBytes-t.Clients.ReplicaBytes)
	never(b, "mem_cluster_links")
	line(b, "mem_aof_buffer", parts.AOFBufferBytes)
	line(b, "mem_allocator", "go")
	never(b, "active_defrag_running", "lazyfree_pending_objects", "lazyfreed_objects")
}

// human formats a number of bytes as Redis does: 1.50M.
func human(bytes uint64) string {
	if bytes < 1024 {
		return fmt.Sprintf("%dB", bytes)
	}
	value, unit := float64(bytes), 0
	for value >= 1024 && unit < len("BKMGT")-1 {
		value /= 1024
		unit++
	}
	return fmt.Sprintf("%.2f%c", value, "BKMGT"[unit])
}

func infoStats(s *Source, t *stats.Totals, b *strings.Builder) {
	kilobytes := func(rate float64) string { return fmt.Sprintf("%.2f", rate/1024) }
	connections, r, memory, channels := s.Connections(), s.Replication(), s.Memory(), s.Channels()
	line(b, "total_connections_received", connections.Accepted)
	line(b, "total_commands_processed", t.Commands)
	line(b, "instantaneous_ops_per_sec", int64(t.CommandRate))
	line(b, "total_net_input_bytes", t.InputBytes)
	line(b, "total_net_output_bytes", t.OutputBytes)
	line(b, "total_net_repl_input_bytes", r.InputBytes)
	line(b, "total_net_repl_output_bytes", r.OutputBytes)
	line(b, "instantaneous_input_kbps", kilobytes(t.InputRate))
	line(b, "instantaneous_output_kbps", kilobytes(t.OutputRate))
	line(b, "instantaneous_input_repl_kbps", kilobytes(r.InputRate))
	line(b, "instantaneous_output_repl_kbps", kilobytes(r.OutputRate))
	line(b, "rejected_connections", connections.Rejected)
	line(b, "sync_full", r.FullResyncs)
	line(b, "sync_partial_ok", r.PartialResyncs)
	line(b, "sync_partial_err", r.RefusedResyncs)
	line(b, "expired_keys", t.Engine.Expired)
	line(b, "expired_stale_perc", fmt.Sprintf("%.2f", 100*float64(t.Dead)/float64(max(t.Live+t.Dead, 1))))
	line(b, "expired_time_cap_reached_count", t.SweepsCutShort)
	line(b, "expire_cycle_cpu_milliseconds", t.SweepNanos/int64(time.Millisecond))
	line(b, "evicted_keys", t.Engine.Evicted)
	line(b, "evicted_tickets", t.Engine.EvictedTickets)
	line(b, "evicted_budgets", t.Engine.EvictedBudgets)
	line(b, "last_evicted_budget", memory.LastEvictedBudget.Name)
	line(b, "last_evicted_budget_perc", memory.LastEvictedBudget.Percent)
	line(b, "last_evicted_other", memory.LastEvicted.Name)
	line(b, "last_evicted_other_perc", memory.LastEvicted.Percent)
	line(b, "oom_calls", t.OutOfMemoryReplies)
	line(b, "open_tickets", t.OpenTickets)
	line(b, "evicted_clients", t.EvictedClients)
	line(b, "total_eviction_exceeded_time", memory.Exceeded.Milliseconds())
	line(b, "current_eviction_exceeded_time", memory.Exceeding.Milliseconds())
	line(b, "keyspace_hits", t.Engine.Hits)
	line(b, "keyspace_misses", t.Engine.Misses)
	line(b, "pubsub_channels", channels.Plain)
	line(b, "pubsub_patterns", channels.Patterns)
	line(b, "pubsubshard_channels", channels.Shard)
	never(b, "latest_fork_usec", "total_forks")
	line(b, "migrate_cached_sockets", connections.Migrate)
	never(b, "slave_expires_tracked_keys", "active_defrag_hits", "active_defrag_misses", "active_defrag_key_hits", "active_defrag_key_misses",
		"total_active_defrag_time", "current_active_defrag_time", "tracking_total_keys", "tracking_total_items",
		"tracking_total_prefixes", "unexpected_error_replies")
	line(b, "total_error_replies", t.ErrorReplies)
	never(b, "dump_payload_sanitizations")
	line(b, "total_reads_processed", t.Reads)
	line(b, "total_writes_processed", t.Writes)
	line(b, "shard_waits", t.ShardWaits)
	never(b, "io_threaded_reads_processed", "io_threaded_writes_processed")
	line(b, "client_query_buffer_limit_disconnections", t.QueryLimitCloses)
	line(b, "client_output_buffer_limit_disconnections", t.OutputLimitCloses)
	line(b, "throttle_allowed", t.Engine.Allowed)
	line(b, "throttle_limited", t.Engine.Limited)
	line(b, "allowed_calls", t.Engine.AllowedCalls)
	line(b, "refused_calls", t.Engine.RefusedCalls)
}

func infoCPU(_ *Source, _ *stats.Totals, b *strings.Builder) {
	user, system, known := process.CPU()
	if !known {
		return
	}
	seconds := func(name string, spent time.Duration) { line(b, name, fmt.Sprintf("%.6f", spent.Seconds())) }
	seconds("used_cpu_sys", system)
	seconds("used_cpu_user", user)
	seconds("used_cpu_sys_children", 0) // there are no child processes
	seconds("used_cpu_user_children", 0)
}

func infoModules(_ *Source, _ *stats.Totals, b *strings.Builder) {
	fmt.Fprintf(b, "module:name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]\r\n", serverid.ModuleName, serverid.ModuleVersion)
}

func infoCommandStats(_ *Source, t *stats.Totals, b *strings.Builder) {
	for i, c := range t.ByCommand {
		if c.Calls == 0 && c.Rejected == 0 && c.Failed == 0 {
			continue
		}
		micros := c.Nanos / 1000
		fmt.Fprintf(b, "cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
			command.All()[i].FullName(), c.Calls, micros, float64(c.Nanos)/1000/float64(max(c.Calls, 1)), c.Rejected, c.Failed)
	}
}

func infoErrorStats(_ *Source, t *stats.Totals, b *strings.Builder) {
	for _, kind := range slices.SortedFunc(maps.Keys(t.Errors), cmp.Compare[string]) {
		fmt.Fprintf(b, "errorstat_%s:count=%d\r\n", kind, t.Errors[kind])
	}
}

func infoLatencyStats(s *Source, _ *stats.Totals, b *strings.Builder) {
	for _, c := range command.All() {
		durations := s.Stats.DurationsOf(c)
		if durations == nil {
			continue
		}
		var parts []string
		for _, percent := range s.Config().LatencyTrackingInfoPercentiles {
			parts = append(parts, fmt.Sprintf("p%g=%.3f", percent, float64(durations.Percentile(percent))/1000))
		}
		fmt.Fprintf(b, "latency_percentiles_usec_%s:%s\r\n", c.FullName(), strings.Join(parts, ","))
	}
}

func infoCluster(s *Source, _ *stats.Totals, b *strings.Builder) {
	flagLine(b, "cluster_enabled", s.Config().ClusterEnabled)
	if s.NodeList != nil {
		line(b, nodelist.InfoField, s.NodeList.State())
	}
	if s.Config().ClusterEnabled && s.Leader != "" {
		line(b, "cluster_leader", s.Leader)
	}
}

// infoKeyspace lists the databases that hold keys. As in Redis, the average TTL is an estimate from samples.
func infoKeyspace(_ *Source, t *stats.Totals, b *strings.Builder) {
	for db, n := range t.Keys {
		if n > 0 {
			expiring := n - t.Lasting[db]
			averageMillis := int64(t.TTLNanos[db] / float64(max(1, expiring)) / clock.NanosPerMilli)
			fmt.Fprintf(b, "db%d:keys=%d,expires=%d,avg_ttl=%d\r\n", db, n, expiring, averageMillis)
		}
	}
}
