// Package metrics counts what cellgate does, for Prometheus.
//
// The names that begin with ratelimit_service_ are those of envoyproxy/ratelimit, with its labels,
// so that dashboards and alerts keep working. Those that begin with cellgate_ are new. The number
// of series is bounded by the rules, whatever the requests hold.
//
// With detailed_metric or value_to_metric, labels contain values from requests. At most 2,000 such label
// sets are kept, of up to 512 bytes each. Further hits are counted without their values.
package metrics
