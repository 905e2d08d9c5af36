package metrics

import (
	"net"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/badclients"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/version"
)

// This file has what /metrics tells, as rows. Names follow Prometheus's conventions: base units, _total for what only grows. CONFIG
// RESETSTAT sets counters back, which Prometheus takes for a restart.

// A metricRow is one name on /metrics, with one value or one for each value of its label.
type metricRow struct {
	name, help string
	kind       prometheus.ValueType
	label      string // "": there is none
	read       func(s *scrape, t *stats.Totals, tell tell)
}

// tell takes one value of a row, with its label's if the row has one.
type tell func(value float64, label ...string)

const (
	counter = prometheus.CounterValue
	gauge   = prometheus.GaugeValue
)

// one makes a row without a label.
func one(kind prometheus.ValueType, name, help string, read func(s *scrape, t *stats.Totals) float64) metricRow {
	return metricRow{name, help, kind, "", func(s *scrape, t *stats.Totals, tell tell) { tell(read(s, t)) }}
}

// flag is 1 or 0, as Prometheus has truth.
func flag(on bool) float64 {
	if on {
		return 1
	}
	return 0
}

// metricRows are all but the histograms.
var metricRows = slices.Concat(limitMetrics, commandMetrics, shardMetrics, clientMetrics, memoryMetricRows, storageMetrics, replicationMetrics,
	clusterMetrics, standaloneMetrics)

var limitMetrics = []metricRow{
	{"cellserver_decisions_total", "Limits that calls took tokens from (allowed); refusals by a limit, ban or block (refused); " +
		"calls of CL.PROBE and its relatives (probe); calls of CL. commands, except CL.INSPECT and CL.USAGE, that got an error (error).", counter, "outcome", func(_ *scrape, t *stats.Totals, tell tell) {
		tell(float64(t.Engine.Allowed), "allowed")
		tell(float64(t.Engine.Limited), "refused")
		probes, errors := limiterCalls(t)
		tell(float64(probes), "probe")
		tell(float64(errors), "error")
	}},
	{"cellserver_calls_total", "Calls that were allowed or refused. Each counts once, however many limits it has. Charges do not count.", counter, "outcome", func(_ *scrape, t *stats.Totals, tell tell) {
		tell(float64(t.Engine.AllowedCalls), "allowed")
		tell(float64(t.Engine.RefusedCalls), "refused")
	}},
	{"cellserver_problems", "1 for each kind of problem that this server has, as cellserver status reports it.", gauge, "kind", func(s *scrape, _ *stats.Totals, tell tell) {
		for kind := range problem.Summaries {
			tell(flag(slices.Contains(s.state.Problems, kind)), kind)
		}
	}},
	{"cellserver_keys", "Keys by database, including expired keys that have not been removed yet.", gauge, "db",
		byDatabase(func(t *stats.Totals, db int) int { return t.Keys[db] })},
	{"cellserver_string_keys", "Those of cellserver_keys that are not buckets or windows: counters, other strings, and the state of SLIDING, LOG and permits.", gauge, "db",
		byDatabase(func(t *stats.Totals, db int) int { return t.Strings[db] })},
	{"cellserver_keys_without_expiry", "Those of cellserver_keys that stay until they are deleted. A counter among them never resets.", gauge, "db",
		byDatabase(func(t *stats.Totals, db int) int { return t.Lasting[db] })},
	one(counter, "cellserver_expired_keys_total", "Keys that were reclaimed because they had expired, as a limit's key does when the limit resets.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.Engine.Expired) }),
	one(counter, "cellserver_evicted_keys_total", "Live keys that were removed because of maxmemory: their callers start with a full limit.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.Engine.Evicted) }),
	one(counter, "cellserver_evicted_tickets_total", "Tickets among the evicted keys, open or settled: their requests may be charged twice.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.Engine.EvictedTickets) }),
	one(counter, "cellserver_evicted_budgets_total", "Evicted bans, keys with over an hour left, and keys that have spent over one token and 10% of their limit: their callers' limits reset. volatile-short counts none.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.Engine.EvictedBudgets) }),
	one(gauge, "cellserver_open_tickets", "Reservations that are not settled. One counts once for each hash slot of its callers.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.OpenTickets) }),
	one(gauge, "cellserver_tickets_bytes", "Estimated memory of open and settled tickets.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.TicketBytes) }),
}

// byDatabase tells a number of keys for each database.
func byDatabase(count func(t *stats.Totals, db int) int) func(*scrape, *stats.Totals, tell) {
	return func(s *scrape, t *stats.Totals, tell tell) {
		for db := range s.config.Databases {
			tell(float64(count(t, db)), strconv.Itoa(db))
		}
	}
}

// limiterCalls returns how many calls only asked about limits, and how many calls about limits got an error.
func limiterCalls(t *stats.Totals) (probes, errors uint64) {
	for i, c := range t.ByCommand {
		cmd := command.All()[i]
		isOurs := cmd.Group == "module" && cmd.Container == ""
		// An open console gets WRONGTYPE and MOVED as it examines keys, which must not raise an alert.
		if !isOurs || cmd.Sender == command.Tools {
			continue
		}
		errors += c.Failed + c.Rejected
		if cmd.Sender == command.Limiters && cmd.Has(command.ReadOnly) {
			probes += c.Calls - c.Failed
		}
	}
	return probes, errors
}

var commandMetrics = []metricRow{
	{"cellserver_commands_total", "Calls by command.", counter, "command", byCommand(func(c *observe.CommandCounters) uint64 { return c.Calls })},
	{"cellserver_commands_rejected_total", "Calls that were refused before they began: wrong arity, no permission, loading and the like.", counter, "command",
		byCommand(func(c *observe.CommandCounters) uint64 { return c.Rejected })},
	{"cellserver_commands_failed_total", "Calls that began and got an error.", counter, "command", byCommand(func(c *observe.CommandCounters) uint64 { return c.Failed })},
	{"cellserver_error_replies_total", "Errors by their first word.", counter, "error", func(_ *scrape, t *stats.Totals, tell tell) {
		sums := make(map[string]uint64)
		for kind, n := range t.Errors {
			if !utf8.ValidString(kind) { // made up by a script; Prometheus would refuse all of /metrics
				kind = "other"
			}
			sums[kind] += n
		}
		for kind, n := range sums {
			tell(float64(n), kind)
		}
	}},
}

// byCommand tells a counter of each command that was ever sent.
func byCommand(count func(c *observe.CommandCounters) uint64) func(*scrape, *stats.Totals, tell) {
	return func(_ *scrape, t *stats.Totals, tell tell) {
		for i := range t.ByCommand {
			if c := &t.ByCommand[i]; c.Calls+c.Rejected+c.Failed > 0 {
				tell(float64(count(c)), command.All()[i].FullName())
			}
		}
	}
}

var shardMetrics = []metricRow{
	{"cellserver_shard_keys", "Keys by shard.", gauge, "shard", byShard(func(l stats.LoopTotals) float64 { return float64(l.Keys) })},
	{"cellserver_shard_decisions_total", "Limits decided, by shard. If one shard decides far more than the others, a few keys get most calls.", counter, "shard", byShard(func(l stats.LoopTotals) float64 { return float64(l.Decisions) })},
	{"cellserver_loop_commands_total", "Calls by the event loop of the client that sent them.", counter, "shard", byShard(func(l stats.LoopTotals) float64 { return float64(l.Commands) })},
	{"cellserver_foreign_calls_total", "Calls on keys of another event loop's shard. All count under way=borrowed, and way=sent stays 0.",
		counter, "way", func(_ *scrape, t *stats.Totals, tell tell) {
			tell(float64(t.Borrowed), "borrowed")
			tell(float64(t.Sent), "sent")
		}},
}

// byShard tells a figure that each loop publishes.
func byShard(read func(l stats.LoopTotals) float64) func(*scrape, *stats.Totals, tell) {
	return func(_ *scrape, t *stats.Totals, tell tell) {
		for i, l := range t.ByLoop {
			tell(read(l), strconv.Itoa(i))
		}
	}
}

var clientMetrics = []metricRow{
	one(gauge, "cellserver_connections", "Connections of clients and replicas.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.connections.Open) }),
	one(gauge, "cellserver_max_connections", "The setting maxclients.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.config.MaxClients) }),
	one(counter, "cellserver_connections_accepted_total", "Connections that clients opened.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.connections.Accepted) }),
	{"cellserver_connections_refused_total", "Connections that were closed on arrival, by the directive that caused it.", counter, "reason", func(s *scrape, _ *stats.Totals, tell tell) {
		strangers := s.connections.Protected
		tell(float64(strangers), "protected-mode")
		tell(float64(max(0, s.connections.Rejected-strangers)), "maxclients")
	}},
	{"cellserver_commands_refused_total", "Commands of misconfigured clients, by reason: database, unknown_command, permission or login.", counter, "reason", func(s *scrape, _ *stats.Totals, tell tell) {
		for reason, count := range s.state.Refusals {
			tell(float64(count), badclients.Reason(reason).String())
		}
	}},
	{"cellserver_connections_closed_total", "Connections that were closed to protect other clients, by the directive that caused it.", counter, "reason", func(_ *scrape, t *stats.Totals, tell tell) {
		tell(float64(t.QueryLimitCloses), "client-query-buffer-limit")
		tell(float64(t.OutputLimitCloses), "client-output-buffer-limit")
		tell(float64(t.EvictedClients), "maxmemory-clients")
	}},
	one(counter, "cellserver_events_lost_total", "Events of keys and refused calls that were not published because subscribers read too slowly.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.state.EventsLost) }),
	one(counter, "cellserver_received_bytes_total", "Bytes that clients sent.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.InputBytes) }),
	one(counter, "cellserver_sent_bytes_total", "Bytes that clients were sent.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.OutputBytes) }),
}

var memoryMetricRows = []metricRow{
	one(gauge, "cellserver_memory_used_bytes", "Memory in use, as maxmemory counts it.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.memory.UsedBytes) }),
	one(gauge, "cellserver_memory_max_bytes", "The setting maxmemory, or 0 for no limit.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.config.MaxMemoryBytes) }),
	one(gauge, "cellserver_memory_kept_bytes", "Memory that volatile-short never evicts: long limits, tickets, assignments and the server's own. 0 under other policies.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.memory.Kept.Bytes) }),
	one(gauge, "cellserver_memory_kept_max_bytes", "The kept memory from which callers without an assignment get no new keys of long limits, or 0 if there is no such cap.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.memory.Kept.CapBytes) }),
	{"cellserver_memory_kept_largest_ratio", "Estimated share of the limit or kind of key that takes most of the kept memory. Present only from 80% of the cap.", gauge, "keys", func(s *scrape, _ *stats.Totals, tell tell) {
		if largest := s.memory.Kept.Largest; largest.Name != "" {
			tell(float64(largest.Percent)/100, largest.Name)
		}
	}},
	one(counter, "cellserver_oom_calls_total", "Calls that got OOM and no decision, because the server had no room for them.", func(_ *scrape, t *stats.Totals) float64 { return float64(t.OutOfMemoryReplies) }),
	{"cellserver_memory_part_bytes", "Parts of the memory in use.", gauge, "part", func(s *scrape, _ *stats.Totals, tell tell) {
		tell(float64(s.memory.EntryBytes), "keys")
		tell(float64(s.memory.ClientBytes), "clients")
	}},
}

var storageMetrics = []metricRow{
	one(gauge, "cellserver_loading", "1 while the data is being loaded after a start.", func(s *scrape, _ *stats.Totals) float64 { return flag(s.persistence.Loading.Active) }),
	one(gauge, "cellserver_ready", "1 while /readyz answers 200.", func(s *scrape, _ *stats.Totals) float64 { return flag(s.state.Ready) }),
	one(gauge, "cellserver_stalled", "1 while a disk that hangs or a script that does not end keeps the server from working.", func(s *scrape, _ *stats.Totals) float64 { return flag(s.state.Stalled) }),
	one(counter, "cellserver_stalls_total", "How often the server has stalled.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.state.Stalls) }),
	one(gauge, "cellserver_clock_offset_seconds", "How far the time by which limits are decided is ahead of this machine's clock.", func(s *scrape, _ *stats.Totals) float64 { return s.state.ClockOffset.Round(time.Millisecond).Seconds() }),
	one(gauge, "cellserver_changes_refused", "1 while all writes are refused because they can't be saved.", func(s *scrape, _ *stats.Totals) float64 { return flag(s.state.ChangesRefused) }),
	one(gauge, "cellserver_snapshot_timestamp_seconds", "When the last good snapshot began, or when the server started if there is none.", func(s *scrape, _ *stats.Totals) float64 {
		return float64(s.persistence.Snapshots.Saved.UnixNano()) / clock.NanosPerSecond
	}),
	one(counter, "cellserver_snapshots_total", "Good snapshots since the server started.", func(s *scrape, _ *stats.Totals) float64 {
		return float64(s.persistence.Snapshots.Count)
	}),
	one(gauge, "cellserver_snapshot_failed", "1 if the last snapshot failed.", func(s *scrape, _ *stats.Totals) float64 { return flag(s.persistence.Snapshots.Failed) }),
	one(gauge, "cellserver_unsaved_changes", "Changes since the last good snapshot.", func(s *scrape, t *stats.Totals) float64 {
		p := &s.persistence.Snapshots
		return float64(max(0, int64(t.Engine.Changes+p.ScriptChanges)-int64(p.SavedChanges)))
	}),
	one(gauge, "cellserver_log_enabled", "1 if the AOF is on.", func(s *scrape, _ *stats.Totals) float64 { return flag(s.persistence.AOF.Enabled) }),
	one(gauge, "cellserver_log_failed", "1 while the AOF can't be written.", func(s *scrape, _ *stats.Totals) float64 {
		return flag(s.persistence.AOF.Err != nil)
	}),
	one(gauge, "cellserver_log_size_bytes", "Size of the AOF.", func(s *scrape, _ *stats.Totals) float64 {
		return float64(s.persistence.AOF.Stats.CurrentBytes)
	}),
	one(counter, "cellserver_log_skipped_changes_total", "Changes that aof-min-ttl kept out of the AOF.", func(_ *scrape, t *stats.Totals) float64 {
		return float64(t.Engine.Skipped)
	}),
	one(gauge, "cellserver_budgets_at_risk", "1 at a master that has assignments or calendar limits, and no AOF.",
		func(s *scrape, _ *stats.Totals) float64 { return flag(s.state.BudgetsAtRisk) }),
}

var replicationMetrics = []metricRow{
	{"cellserver_role", "1 for the server's role: master or replica.", gauge, "role", func(s *scrape, _ *stats.Totals, tell tell) {
		tell(flag(s.replication.Master == nil), "master")
		tell(flag(s.replication.Master != nil), "replica")
	}},
	one(gauge, "cellserver_replication_offset_bytes", "The server's offset in the replication stream.", func(s *scrape, _ *stats.Totals) float64 { return float64(s.replication.History.Offset) }),
	{"cellserver_master_link_up", "At a replica: 1 while it is receiving the master's changes.", gauge, "master", func(s *scrape, _ *stats.Totals, tell tell) {
		if k := s.replication.Master; k != nil {
			tell(flag(k.IsUp), net.JoinHostPort(k.Host, strconv.Itoa(k.Port)))
		}
	}},
	{"cellserver_replica_lag_seconds", "At a master: time since each replica last acknowledged its offset.", gauge, "replica", func(s *scrape, _ *stats.Totals, tell tell) {
		for address, r := range s.replicaStandings() {
			tell(r.Lag.Seconds(), address)
		}
	}},
	{"cellserver_replica_lag_bytes", "At a master: the part of the replication stream that each replica has not confirmed.", gauge, "replica", func(s *scrape, _ *stats.Totals, tell tell) {
		for address, r := range s.replicaStandings() {
			tell(float64(max(0, s.replication.History.Offset-r.Acked)), address)
		}
	}},
	one(gauge, "cellserver_replicas_in_step", "Replicas that follow closely enough for min-replicas-to-write.", func(s *scrape, _ *stats.Totals) float64 {
		return float64(s.replication.GoodReplicas)
	}),
	{"cellserver_build_info", "1, with the version.", gauge, "version", func(_ *scrape, _ *stats.Totals, tell tell) { tell(1, version.Number) }},
}

// replicaStandings returns how the replicas do, by address. Two connections from the same address are one replica that came back.
func (s *scrape) replicaStandings() map[string]info.Replica {
	all := make(map[string]info.Replica)
	for _, r := range s.replication.Replicas {
		all[net.JoinHostPort(r.IP, strconv.FormatInt(r.Port, 10))] = r
	}
	return all
}
