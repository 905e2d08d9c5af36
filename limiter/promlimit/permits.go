package promlimit

import "github.com/prometheus/client_golang/prometheus"

// permitMetrics are the metrics of Concurrency limits.
type permitMetrics struct {
	held *prometheus.GaugeVec
	lost *prometheus.CounterVec
}

func newPermitMetrics() permitMetrics {
	return permitMetrics{
		held: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: prefix + "permits_held",
			Help: "Places of a concurrency limit that this process holds.",
		}, []string{"limit"}),
		lost: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "permits_lost_total",
			Help: "Places of a concurrency limit that expired or were forgotten while they were held.",
		}, []string{"limit"}),
	}
}

// ObservePermits implements [limiter.PermitObserver].
func (o *Observer) ObservePermits(name string, change int) {
	o.permits.held.WithLabelValues(o.decisions.label(name)).Add(float64(change))
}

// ObservePermitLost implements [limiter.PermitObserver].
func (o *Observer) ObservePermitLost(name string) {
	o.permits.lost.WithLabelValues(o.decisions.label(name)).Inc()
}
