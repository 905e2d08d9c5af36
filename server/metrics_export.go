package server

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/cellserver/cellserver/observe"
	"github.com/cellserver/cellserver/server/internal/clock"
	"github.com/cellserver/cellserver/server/internal/logging"
)

// This file hands the server's figures to Prometheus. They are those that INFO has: the loops publish them anyway, and a scrape stops no
// loop.

// metricsHandler returns what answers /metrics.
func (s *Server) metricsHandler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(newExporter(s), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorLog: promLog{s.log}})
}

// promLog writes what goes wrong in a scrape.
type promLog struct{ log *logging.Logger }

func (p promLog) Println(parts ...any) { p.log.Warning("/metrics: %v", parts) }

// An exporter reads the server for Prometheus.
type exporter struct {
	server        *Server
	rows          []*prometheus.Desc // of metricRows
	calls, passes *prometheus.Desc
}

func newExporter(s *Server) *exporter {
	e := &exporter{
		server: s,
		calls: prometheus.NewDesc("cellserver_command_duration_seconds",
			"How long calls took in the server, by command. The calls of a batch share its time.", []string{"command"}, nil),
		passes: prometheus.NewDesc("cellserver_pass_duration_seconds",
			"How long event loops took for a pass that had work: a client may wait as long before its call is read.", nil, nil),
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
	s := e.server
	t := s.stats.Collect()
	for i, row := range metricRows {
		row.read(s, t, func(value float64, label ...string) {
			to <- prometheus.MustNewConstMetric(e.rows[i], row.kind, value, label...)
		})
	}
	for _, cmd := range s.commands.all {
		if t.ByCommand[cmd.Index].Calls == 0 {
			continue
		}
		if durations := s.stats.DurationsOf(&cmd.Command); durations != nil {
			to <- histogramOf(e.calls, durations, cmd.FullName())
		}
	}
	to <- histogramOf(e.passes, s.stats.Passes())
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
