package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cellserver/cellserver/internal/server/relay"
	"github.com/cellserver/cellserver/internal/server/stats"
)

// This file has the part of /metrics that a node with standalone-port has.

var standaloneMetrics = []metricRow{
	ofStandalone("cellserver_standalone_connections", "Connections of standalone-port by state: served by this master, relayed to the master, or waiting for one.",
		gauge, "state", func(s *State, tell tell) {
			tell(float64(s.StandaloneServed), "served")
			tell(float64(s.Relay.Relaying), "relayed")
			tell(float64(s.Relay.Waiting), "waiting")
		}),
	ofStandalone("cellserver_relay_connections_total", "Connections that this node has relayed to a master.",
		counter, "", func(s *State, tell tell) { tell(float64(s.Relay.Relayed)) }),
	ofStandalone("cellserver_relay_timeouts_total", "Relayed connections that were closed while their master was silent. Their last calls may have counted.",
		counter, "", func(s *State, tell tell) { tell(float64(s.Relay.TimedOut)) }),
	ofStandalone("cellserver_relay_refused_total", "Connections of standalone-port that this node could not take to a master, by reason.",
		counter, "reason", func(s *State, tell tell) {
			for reason, count := range s.Relay.Refused {
				tell(float64(count), relay.Reason(reason).String())
			}
		}),
	ofStandalone("cellserver_relay_memory_bytes", "Memory that is set aside for relayed and waiting connections.",
		gauge, "", func(s *State, tell tell) { tell(float64(s.Relay.MemoryBytes)) }),
}

func ofStandalone(name, help string, kind prometheus.ValueType, label string, read func(s *State, tell tell)) metricRow {
	return metricRow{name, help, kind, label, func(s *scrape, _ *stats.Totals, tell tell) {
		if s.config.HasStandalonePort() {
			read(&s.state, tell)
		}
	}}
}
