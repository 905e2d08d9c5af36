package promlimit

import "github.com/prometheus/client_golang/prometheus"

func newDroppedCharges() *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: prefix + "charges_dropped_total",
		Help: "Costs known afterwards, and refunds, that may never have reached the store.",
	}, []string{"limit"})
}

// ObserveChargeDropped implements [limiter.ChargeObserver].
func (o *Observer) ObserveChargeDropped(name string, _ int64) {
	o.droppedCharges.WithLabelValues(o.decisions.label(name)).Inc()
}
