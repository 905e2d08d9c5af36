// Package envoy serves Envoy's rate limit protocol: envoy.service.ratelimit.v3 over gRPC, and the
// same messages as JSON.
//
// Its answers are those of envoyproxy/ratelimit. Requests over gRPC are decoded here rather than by
// generated code, for two reasons. The bounds on descriptors and entries then apply before memory is
// spent. And a value may hold any bytes: Envoy passes on headers that are not UTF-8, and by default
// lets a request pass if the service rejects it, so a client could avoid its limits with one byte.
package envoy
