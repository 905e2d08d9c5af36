package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/badclients"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/info"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/relay"
	"github.com/cellserver/cellserver/internal/server/storage"
)

// This file hands the server's figures to Prometheus. They are those that INFO has: the loops publish them anyway, and a scrape stops no
// loop.

// State has the figures that /metrics tells and INFO does not.
type State struct {
	Ready          bool // as /readyz says
	ClockOffset    time.Duration
	Stalled        bool // see package watchdog
	ChangesRefused bool // because they can't be saved
	BudgetsAtRisk  bool // see package durability
	Stalls         int64
	EventsLost     int64
	Refusals       badclients.Counts
	Problems       []string // their kinds

	View        *cluster.View // by which the loops go; nil outside a cluster, where the rest has no meaning
	MayDecide   bool
	KnowsLeader bool
	SilentNodes int // that the map does not show as failed yet

	StandaloneServed int64 // connections of standalone-port that the loops have
	Relay            relay.Stats
}

// A scrape holds a server's figures, read once for one request.
type scrape struct {
	config      *config.Config
	connections info.Connections
	memory      info.Memory
	persistence storage.Status
	replication info.Replication
	state       State
}

// Handler returns what answers /metrics. It calls state once for each request.
func Handler(source *info.Source, state func() State, log *logging.Logger) http.Handler {
	return promhttp.HandlerFor(newRegistry(source, state), promhttp.HandlerOpts{ErrorLog: promLog{log}})
}

func newRegistry(source *info.Source, state func() State) *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(newExporter(source, state), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(differingNodes(source))
	if source.Policies != nil {
		registry.MustRegister(ticketMetrics{source.Policies})
	}
	if source.HasPolicies() {
		registry.MustRegister(policyMetrics{source.Policies})
	}
	return registry
}

// promLog writes what goes wrong in a scrape.
type promLog struct{ log *logging.Logger }

func (p promLog) Println(parts ...any) { p.log.Warning("/metrics: %v", parts) }

// An exporter reads the server for Prometheus.
type exporter struct {
	source        *info.Source
	state         func() State
	rows          []*prometheus.Desc // of metricRows
	calls, passes *prometheus.Desc
}

func newExporter(source *info.Source, state func() State) *exporter {
	e := &exporter{
		source: source,
		state:  state,
		calls: prometheus.NewDesc("cellserver_command_duration_seconds",
			"How long calls took in the server, by command. The calls of a batch share its time.", []string{"command"}, nil),
		passes: prometheus.NewDesc("cellserver_pass_duration_seconds",
			"How long each busy iteration of an event loop took. A client may wait this long before its call is read.", nil, nil),
	}
	for _, row := range metricRows {
		var labels []string
		if row.label != "" {
			labels = []string{row.label}
		}
		e.rows = append(e.rows, prometheus.NewDesc(row.name, row.help, labels, nil))
	}
	return e
}

// Describe is for Prometheus's registry.
func (e *exporter) Describe(to chan<- *prometheus.Desc) {
	for _, row := range e.rows {
		to <- row
	}
	to <- e.calls
	to <- e.passes
}

// Collect reads everything.
func (e *exporter) Collect(to chan<- prometheus.Metric) {
	source := e.source
	t := source.Stats.Collect()
	s := &scrape{source.Config(), source.Connections(), source.Memory(), source.Persistence(), source.Replication(), e.state()}
	for i, row := range metricRows {
		row.read(s, t, func(value float64, label ...string) {
			to <- prometheus.MustNewConstMetric(e.rows[i], row.kind, value, label...)
		})
	}
	for _, cmd := range command.All() {
		if t.ByCommand[cmd.Index].Calls == 0 {
			continue
		}
		if durations := source.Stats.DurationsOf(cmd); durations != nil {
			to <- histogramOf(e.calls, durations, cmd.FullName())
		}
	}
	to <- histogramOf(e.passes, source.Stats.Passes())
}

// durationLimits are the buckets of the histograms, in nanoseconds. Calls take from a fraction of a microsecond on.
var durationLimits = []int64{250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
	1_000_000, 2_500_000, 5_000_000, 10_000_000, 25_000_000, 50_000_000, 100_000_000, 250_000_000, 500_000_000, 1_000_000_000}

func histogramOf(desc *prometheus.Desc, durations *observe.Histogram, labels ...string) prometheus.Metric {
	buckets := make(map[float64]uint64, len(durationLimits))
	for i, count := range durations.UpTo(durationLimits) {
		buckets[float64(durationLimits[i])/clock.NanosPerSecond] = count
	}
	return prometheus.MustNewConstHistogram(desc, durations.Total(), float64(durations.Sum())/clock.NanosPerSecond, buckets, labels...)
}
