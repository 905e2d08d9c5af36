package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/limiter"
)

const standard = "ratelimit_service_"

// Metrics holds all series. It is safe for concurrent use.
type Metrics struct {
	// StoreErrors counts requests in which the store failed, BadRequests those that got an error in
	// place of a decision, and Shadowed those that only the global shadow mode let pass.
	StoreErrors, BadRequests, Shadowed prometheus.Counter

	// DroppedCharges counts costs known afterwards, and refunds, that the Limiter has given up.
	DroppedCharges prometheus.Counter

	// DegradedMasters is the number of masters of the store that are not in use.
	DegradedMasters prometheus.Gauge

	registry          *prometheus.Registry
	hits              *hitTable
	calls             prometheus.Counter
	responseTime      prometheus.Observer
	responseUnit      time.Duration
	loads, loadErrors prometheus.Counter
	stale, ruleCount  prometheus.Gauge
	misconfigured     [len(reasonLabels)]prometheus.Counter
	decisions         [limiter.SourceFailClosed + 1][2]prometheus.Counter // allowed, refused
}

// New returns Metrics with a registry of their own.
func New(config settings.Metrics) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry(), responseUnit: time.Second}
	with := promauto.With(m.registry)
	counter := func(name, help string, labels prometheus.Labels) prometheus.Counter {
		return with.NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return with.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}

	method := prometheus.Labels{"grpc_method": "ShouldRateLimit"}
	m.calls = counter(standard+"total_requests", "Calls over gRPC.", method)
	buckets := append([]float64{0.00025, 0.0005, 0.001, 0.0025}, prometheus.DefBuckets...)
	if config.Milliseconds {
		m.responseUnit, buckets = time.Millisecond, prometheus.DefBuckets
	}
	m.responseTime = with.NewHistogram(prometheus.HistogramOpts{
		Name: standard + "response_time_seconds", Help: "Time to answer a call over gRPC.", ConstLabels: method, Buckets: buckets,
	})
	const errorHelp = "Requests in which the store failed (redis_error) or that were invalid (service_error)."
	m.StoreErrors = counter(standard+"should_rate_limit_error", errorHelp, prometheus.Labels{"err_type": "redis_error"})
	m.BadRequests = counter(standard+"should_rate_limit_error", errorHelp, prometheus.Labels{"err_type": "service_error"})
	m.Shadowed = counter(standard+"global_shadow_mode", "Requests that passed only because of the global shadow mode.", nil)
	m.loads = counter(standard+"config_load_success", "Times that rules were loaded.", nil)
	m.loadErrors = counter(standard+"config_load_error", "Times that invalid rules were rejected.", nil)

	m.DroppedCharges = counter("cellgate_charges_dropped_total", "Costs and refunds that may never have reached the store.", nil)
	m.stale = gauge("cellgate_rules_stale", "1 if the latest rules were rejected, so that older ones apply.")
	m.ruleCount = gauge("cellgate_rules", "Rules that apply.")
	m.DegradedMasters = gauge("cellgate_store_degraded", "Masters of the store that have failed or refuse a command, and policies that it rejects.")
	for source := range m.decisions {
		for i, result := range []string{"allowed", "refused"} {
			m.decisions[source][i] = counter("cellgate_decisions_total", "Requests, by result (allowed or refused) and by the source of the decision, such as store or local.",
				prometheus.Labels{"source": limiter.Source(source).String(), "result": result})
		}
	}

	for reason, label := range reasonLabels {
		m.misconfigured[reason] = counter("cellgate_misconfigured_requests_total",
			"Requests that the rules could not limit as they are meant to.", prometheus.Labels{"reason": label})
	}

	m.hits = newHitTable(config.NearLimitRatio,
		counter("cellgate_metric_labels_dropped_total", "Descriptors counted without their values, to bound the series.", nil))
	m.registry.MustRegister(m.hits, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// Handler serves the metrics.
func (m *Metrics) Handler() http.Handler {
	// Scrapes that overlap share one copy of the series, which is large if there are many rules.
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{CoalesceGather: true})
}

// Call counts a call over gRPC.
func (m *Metrics) Call(elapsed time.Duration) {
	m.calls.Inc()
	m.responseTime.Observe(float64(elapsed) / float64(m.responseUnit))
}

// Decision counts a request.
func (m *Metrics) Decision(source limiter.Source, refused bool) {
	if refused {
		m.decisions[source][1].Inc()
	} else {
		m.decisions[source][0].Inc()
	}
}

// Loaded notes that these rules apply now, and drops the series of those that are gone.
func (m *Metrics) Loaded(set *rules.Set) {
	paths, domains := map[string]bool{}, set.Domains()
	for rule := range set.Rules() {
		paths[rule.Path] = true
	}
	m.ruleCount.Set(float64(len(paths)))
	for _, domain := range domains {
		paths[WithoutRule(domain)] = true
	}
	m.hits.retain(paths)
	m.stale.Set(0)
	m.loads.Inc()
}

// Rejected notes that new rules were faulty.
func (m *Metrics) Rejected() {
	m.stale.Set(1)
	m.loadErrors.Inc()
}
