// Package envoy serves Envoy's rate limit protocol: envoy.service.ratelimit.v3 over gRPC, and the
// same messages as JSON.
//
// Its answers are those of envoyproxy/ratelimit. Requests over gRPC are decoded here rather than by
// generated code, for two reasons. The bounds on descriptors and entries then apply before memory is
// spent. And a value may hold any bytes: Envoy passes on headers that are not UTF-8, and by default
// lets a request pass if the service rejects it, so a client could avoid its limits with one byte.
//
// # Small differences from envoyproxy/ratelimit
//
// Its commit f2fb157 answers Unknown, or 400 over HTTP, both to a faulty request and before any
// rules are loaded. cellgate answers InvalidArgument or 400 to the first, and Unavailable or 503 to
// the second.
//
// cellgate first charges the descriptors that have their own hits_addend, instead of keeping the
// request's order. If they overdraw a limit, the metrics count all their hits as over the limit.
//
// The dynamic metadata has a rule's metadata even if the rule puts values in its metric labels.
package envoy
