// Package service is cellgate, the rate limit service for proxies: its listeners, health and life cycle.
//
// Rules come from package watch or xds and are compiled by package rules. Packages envoy and check
// turn calls into descriptors, package gate decides on them, and package limiter counts in the store
// or in process. The manual begins at docs/start/proxy.md.
//
// A container of 256 MiB has room for the local counts of an outage, for 2,000 HTTP or 1,000 gRPC
// connections, for 2,700 ordinary requests and one of any size, and for 20,000 rules in one file or 40,000
// in ten. Package inflight says what happens to further connections and requests. Further rules are
// loaded with a warning, because a reload may then exceed the memory limit.
package service
