package promlimit

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/shadow"
)

const (
	prefix          = "cellserver_limiter_"
	defaultMaxNames = 100

	// maxAddresses is the number of masters above which those that have recovered are forgotten.
	// Where addresses change with every restart, they would otherwise pile up.
	maxAddresses = 256
)

// buckets reach from a decision in process to the default timeout of 100 ms and beyond, in seconds.
var buckets = []float64{
	1e-6, 5e-6, 25e-6, 100e-6, 250e-6, 500e-6, 1e-3, 2.5e-3, 5e-3, 10e-3, 25e-3, 100e-3, 1,
}

// Config configures an Observer. The zero Config is ready to use.
type Config struct {
	// MaxNames is the number of limit names that get a label value of their own. Later names, and
	// those longer than 256 bytes, count as "_other". A value below 1 means 100.
	MaxNames int
}

// An Observer is a [limiter.PermitObserver], a [limiter.ChargeObserver] and a [prometheus.Collector].
// Set it in [limiter.Config] and register it. Once it has seen a combination of labels, it counts that
// without allocating.
//
// Give each Limiter its own. To register several, or to add labels, use
// [prometheus.WrapRegistererWith].
type Observer struct {
	decisions   *decisionCounters
	duration    *prometheus.HistogramVec
	bySource    [limiter.SourceFailClosed + 1]func() prometheus.Observer
	storeErrors prometheus.Counter
	degraded    *prometheus.Desc
	permits     permitMetrics

	droppedCharges *prometheus.CounterVec

	mu      sync.Mutex
	masters map[string]float64 // the gauge's values, by address
}

// New returns an Observer.
func New(config Config) *Observer {
	if config.MaxNames < 1 {
		config.MaxNames = defaultMaxNames
	}
	o := &Observer{
		decisions: newDecisionCounters(config.MaxNames),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    prefix + "decision_duration_seconds",
			Help:    "Time taken to decide a call, by what decided it.",
			Buckets: buckets,
		}, []string{"source"}),
		storeErrors: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "store_errors_total",
			Help: "Calls that a failure mode decided because the store did not.",
		}),
		degraded: prometheus.NewDesc(prefix+"degraded",
			"1 while the limiter does without the master at this address, or the store leaves a policy or some calls undecided.", []string{"address"}, nil),
		permits:        newPermitMetrics(),
		droppedCharges: newDroppedCharges(),
		masters:        map[string]float64{},
	}
	for source := range o.bySource {
		o.bySource[source] = sync.OnceValue(func() prometheus.Observer {
			return o.duration.WithLabelValues(limiter.Source(source).String())
		})
	}
	return o
}

// ObserveDecision implements [limiter.Observer].
func (o *Observer) ObserveDecision(ctx context.Context, d limiter.Decision, elapsed time.Duration) {
	if int(d.Source) < len(o.bySource) {
		o.bySource[d.Source]().Observe(elapsed.Seconds())
	} else {
		o.duration.WithLabelValues(d.Source.String()).Observe(elapsed.Seconds())
	}
	if storeFailed(d) {
		o.storeErrors.Inc()
	}
	o.decisions.count(d, shadow.Marked(ctx))
}

// storeFailed tells the store's errors from the caller's, which no failure mode handles.
func storeFailed(d limiter.Decision) bool {
	switch d.Err {
	case nil, context.Canceled, context.DeadlineExceeded, limiter.ErrClosed:
		return false
	}
	if d.Source == limiter.SourceLocal { // an identity that is exempt from its policies has no limits
		return true
	}
	for i := range d.Limits {
		switch d.Limits[i].Source {
		case limiter.SourceLocal, limiter.SourceFailOpen, limiter.SourceFailClosed:
			return true
		}
	}
	return false
}

// ObserveHealth implements [limiter.Observer].
func (o *Observer) ObserveHealth(addr string, err error) {
	value := 0.0
	if err != nil {
		value = 1
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.masters[labelValue(addr)] = value
	if len(o.masters) > maxAddresses {
		maps.DeleteFunc(o.masters, func(_ string, degraded float64) bool { return degraded == 0 })
	}
}

// Describe implements [prometheus.Collector].
func (o *Observer) Describe(ch chan<- *prometheus.Desc) {
	o.decisions.vec.Describe(ch)
	o.duration.Describe(ch)
	o.storeErrors.Describe(ch)
	o.permits.held.Describe(ch)
	o.permits.lost.Describe(ch)
	o.droppedCharges.Describe(ch)
	ch <- o.degraded
}

// Collect implements [prometheus.Collector].
func (o *Observer) Collect(ch chan<- prometheus.Metric) {
	o.decisions.vec.Collect(ch)
	o.duration.Collect(ch)
	o.storeErrors.Collect(ch)
	o.permits.held.Collect(ch)
	o.permits.lost.Collect(ch)
	o.droppedCharges.Collect(ch)

	o.mu.Lock()
	masters := maps.Clone(o.masters) // a slow scrape must not hold up the Limiter
	o.mu.Unlock()
	for addr, value := range masters {
		ch <- prometheus.MustNewConstMetric(o.degraded, prometheus.GaugeValue, value, addr)
	}
}

// labelValue replaces invalid UTF-8, on which the Prometheus client panics.
func labelValue(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }
