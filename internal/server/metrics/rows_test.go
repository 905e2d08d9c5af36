package metrics

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/masterlink"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// A fixture is a handler on fixed values, with two loops.
type fixture struct {
	handler     http.Handler
	loops       [2]stats.Published
	shards      [2]stats.Shard
	connections info.Connections
	memory      info.Memory
	persistence storage.Status
	replication info.Replication
	state       State
	calls       []string // of the functions that return these
}

func newFixture(t *testing.T, lines ...string) *fixture {
	f, c, registry := new(fixture), unittest.Config(t, lines...), new(stats.Registry)
	for i := range f.loops {
		f.loops[i].Init(len(command.All()))
		registry.Loops = append(registry.Loops, &f.loops[i])
		registry.Shards = append(registry.Shards, &f.shards[i])
	}
	note := func(name string) { f.calls = append(f.calls, name) }
	log, _ := unittest.Log(t)
	f.handler = Handler(&info.Source{
		Config:      func() *config.Config { return c },
		Stats:       registry,
		Connections: func() info.Connections { note("Connections"); return f.connections },
		Memory:      func() info.Memory { note("Memory"); return f.memory },
		Persistence: func() storage.Status { note("Persistence"); return f.persistence },
		Replication: func() info.Replication { note("Replication"); return f.replication },
	}, func() State { note("State"); return f.state }, log)
	return f
}

// expect scrapes, and looks for samples. They are separated by a comma and a space, and
// lack the prefix cellserver_. No sample may begin with what follows a "!".
func (f *fixture) expect(t *testing.T, samples string) {
	t.Helper()
	response := httptest.NewRecorder()
	f.handler.ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
	body := response.Body.String()
	if response.Code != http.StatusOK {
		t.Fatalf("status %d: %s", response.Code, body)
	}
	for sample := range strings.SplitSeq(strings.Join(strings.Fields(samples), " "), ", ") {
		if prefix, absent := strings.CutPrefix(sample, "!"); absent {
			if strings.Contains(body, "\ncellserver_"+prefix) {
				t.Errorf("there is %s", prefix)
			}
		} else if !strings.Contains(body, "\ncellserver_"+sample+"\n") {
			t.Errorf("there is no %s", sample)
		}
	}
}

func TestAScrapeReadsEachSourceOnce(t *testing.T) {
	f := newFixture(t)
	f.expect(t, "ready 0")
	slices.Sort(f.calls)
	if got := strings.Join(f.calls, " "); got != "Connections Memory Persistence Replication State" {
		t.Errorf("calls: %s", got)
	}
}

func TestStandalone(t *testing.T) {
	f := newFixture(t, "maxclients 99", "maxmemory 5000")
	f.connections = info.Connections{Open: 11, Accepted: 12, Rejected: 27, Protected: 13}
	f.memory = info.Memory{UsedBytes: 21, EntryBytes: 22, ClientBytes: 23}
	f.persistence.Snapshots = storage.SnapshotStatus{Saved: time.Unix(31, 5e8), Count: 32, SavedChanges: 33}
	f.persistence.AOF = storage.AOFStatus{Enabled: true, Stats: persistence.Stats{CurrentBytes: 34}}
	f.state = State{Ready: true, EventsLost: 41}
	f.loops[0].Use(func(r *observe.Record) {
		r.Activity = observe.Activity{InputBytes: 51, OutputBytes: 52, Borrowed: 53, Sent: 54}
		r.QueryLimitCloses, r.OutputLimitCloses, r.EvictedClients = 55, 56, 57
	})
	f.expect(t, `connections 11, max_connections 99, connections_accepted_total 12,
		connections_refused_total{reason="protected-mode"} 13, connections_refused_total{reason="maxclients"} 14,
		memory_used_bytes 21, memory_max_bytes 5000, memory_part_bytes{part="keys"} 22, memory_part_bytes{part="clients"} 23,
		snapshot_timestamp_seconds 31.5, snapshots_total 32, unsaved_changes 0, log_enabled 1, log_size_bytes 34,
		events_lost_total 41, received_bytes_total 51, sent_bytes_total 52,
		foreign_calls_total{way="borrowed"} 53, foreign_calls_total{way="sent"} 54,
		connections_closed_total{reason="client-query-buffer-limit"} 55,
		connections_closed_total{reason="client-output-buffer-limit"} 56,
		connections_closed_total{reason="maxmemory-clients"} 57,
		ready 1, loading 0, changes_refused 0, snapshot_failed 0, log_failed 0, !cluster_`)

	f.persistence.Loading.Active = true
	f.expect(t, "loading 1, snapshot_failed 0")
	f.persistence.Snapshots.Failed = true
	f.expect(t, "snapshot_failed 1, log_failed 0")
	f.persistence.AOF.Err = errors.New("the disk is full")
	f.expect(t, "log_failed 1, changes_refused 0")
	f.state.ChangesRefused = true
	f.expect(t, "changes_refused 1, budgets_at_risk 0")
	f.state.BudgetsAtRisk = true
	f.expect(t, "budgets_at_risk 1")
}

func TestCommandsAndKeys(t *testing.T) {
	const now = 1_700_000_000e9
	f, table, shards := newFixture(t, "databases 2"), command.NewTable(), shard.New(1)
	index := func(name string) int { return table.Named([]byte(name)).Index }
	e, key := shards.At(0).Engine(), shards.Key(1, []byte("a"))
	e.Advance(now)
	for range 5 { // two are allowed
		if err := e.Throttle(&key, &gcra.Limit{MaxBurst: 1, Count: 1, Period: 60}, 1, new(gcra.Decision)); err != nil {
			t.Fatal(err)
		}
	}
	var tally observe.Tally
	tally.Count(index("cl.probe"), 10, 10*2*time.Microsecond, true)
	tally.Count(index("cl.throttle"), 5, time.Millisecond, false)
	f.loops[1].Settle(&tally, now)
	f.shards[1].Update(e, now)
	f.loops[0].Use(func(r *observe.Record) {
		r.ByCommand[index("cl.probe")].Failed = 1
		r.ByCommand[index("cl.take")].Rejected = 6
		r.ByCommand[index("ping")].Rejected = 8
		r.Errors = map[string]uint64{"ERR": 4, "\xff": 1, "other": 2} // a label must be UTF-8
		r.Passes.Record(int64(300*time.Millisecond), 1)
	})
	f.expect(t, `decisions_total{outcome="allowed"} 2, decisions_total{outcome="refused"} 3,
		decisions_total{outcome="probe"} 9, decisions_total{outcome="error"} 7,
		keys{db="0"} 0, keys{db="1"} 1, !keys{db="2"}, unsaved_changes 2,
		shard_keys{shard="0"} 0, shard_keys{shard="1"} 1, shard_decisions_total{shard="1"} 5, loop_commands_total{shard="1"} 15,
		commands_total{command="cl.probe"} 10, commands_failed_total{command="cl.probe"} 1,
		commands_rejected_total{command="ping"} 8, !commands_total{command="del"},
		error_replies_total{error="ERR"} 4, error_replies_total{error="other"} 3,
		command_duration_seconds_bucket{command="cl.probe",le="1e-06"} 0,
		command_duration_seconds_bucket{command="cl.probe",le="2.5e-06"} 10,
		command_duration_seconds_sum{command="cl.probe"} 2e-05, !command_duration_seconds_sum{command="cl.throttle"},
		pass_duration_seconds_bucket{le="0.25"} 0, pass_duration_seconds_bucket{le="0.5"} 1, pass_duration_seconds_count 1`)
}

func TestReplication(t *testing.T) {
	f := newFixture(t)
	f.replication = info.Replication{History: replication.History{Offset: 500}, GoodReplicas: 2, Replicas: []info.Replica{
		{IP: "::1", Port: 7001, Acked: 100, Lag: time.Minute},
		{IP: "127.0.0.1", Port: 7002, Acked: 501},
		{IP: "::1", Port: 7001, Acked: 480, Lag: 1500 * time.Millisecond}, // the first one has reconnected
	}}
	f.expect(t, `role{role="master"} 1, role{role="replica"} 0, replication_offset_bytes 500, replicas_in_step 2,
		replica_lag_seconds{replica="[::1]:7001"} 1.5, replica_lag_bytes{replica="[::1]:7001"} 20,
		replica_lag_bytes{replica="127.0.0.1:7002"} 0, !master_link_up`)
	f.replication = info.Replication{Master: &masterlink.Status{Host: "::1", Port: 7000}}
	f.expect(t, `role{role="master"} 0, role{role="replica"} 1, master_link_up{master="[::1]:7000"} 0, !replica_lag`)
	f.replication.Master.IsUp = true
	f.expect(t, `master_link_up{master="[::1]:7000"} 1`)
}

func TestCluster(t *testing.T) {
	f := newFixture(t)
	f.state = State{MayDecide: true, SilentNodes: 1, View: &cluster.View{
		Census: cluster.Census{Masters: 5, Replicas: 6, Failed: 2, Owners: 4, Served: 16000, Own: 1000, Moving: 7},
	}}
	f.expect(t, `cluster_ok 1, cluster_may_decide 1, cluster_leader_known 0,
		cluster_slots{served_by="this"} 1000, cluster_slots{served_by="others"} 15000, cluster_slots{served_by="nobody"} 384,
		cluster_nodes{role="master"} 5, cluster_nodes{role="replica"} 6,
		cluster_failed_nodes 3, cluster_size 4, cluster_moving_slots 7`)
	f.state.MayDecide, f.state.KnowsLeader = false, true
	f.expect(t, "cluster_ok 0, cluster_may_decide 0, cluster_leader_known 1")
	f.state.MayDecide, f.state.View.IsDown = true, true
	f.expect(t, "cluster_ok 0, cluster_may_decide 1")
}
