// Package metrics counts what cellgate does, for Prometheus.
//
// The names that begin with ratelimit_service_ are those of envoyproxy/ratelimit, with its labels,
// so that dashboards and alerts keep working. Those that begin with cellgate_ are new. The number
// of series is bounded by the rules, whatever the requests hold.
package metrics
