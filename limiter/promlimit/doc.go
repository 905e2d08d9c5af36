// Package promlimit exports the decisions and health of a [limiter.Limiter] to Prometheus.
//
//	cellserver_limiter_decisions_total{limit, result, source}   counter
//	cellserver_limiter_decision_duration_seconds{source}        histogram, one sample a call
//	cellserver_limiter_store_errors_total                       counter
//	cellserver_limiter_degraded{address}                        gauge
//	cellserver_limiter_permits_held{limit}                      gauge
//	cellserver_limiter_permits_lost_total{limit}                counter
//	cellserver_limiter_charges_dropped_total{limit}             counter
//
// An allowed call counts once for each of its limits, with the result "allowed". A refused call
// counts for the limits that refused it: as "limited" if it was over them, and as "failed" if the
// cause was an error. The middleware's shadow mode gives "shadow_allowed", "shadow_limited" and
// "shadow_failed". The source is a [limiter.Source], such as "store", "local" or "fail_open".
//
// A policy's limit is named "policy/limit". A call of a blocked or banned identity counts under the
// policy's name, as "blocked" or "shadow_blocked".
//
// A store error is a call that was decided by a failure mode, whether or not it was allowed. The
// degraded gauge appears when a master first fails: it is 1 while the Limiter does without that
// master, and 0 afterwards. It has the addresses "policy NAME" and "some calls" too; see
// [limiter.Observer].
//
// The permit metrics are the places of Concurrency limits that this process holds, and those that
// expired or that the store forgot while they were held. A dropped charge is one of Debit, Credit,
// Charge or Settle that the Limiter has given up; see [limiter.ChargeObserver].
//
// A key is never a label, and the numbers of limit names and of addresses are bounded.
package promlimit
