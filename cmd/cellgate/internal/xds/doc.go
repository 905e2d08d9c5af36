// Package xds receives rules from a management server, such as Envoy Gateway.
//
// It is a client of the aggregated discovery service, in the state-of-the-world variant, with a
// wildcard subscription to ratelimit.config.ratelimit.v3.RateLimitConfig. Each response has all the
// rules, and each of its resources stands for one rule file. A response is accepted or rejected as
// a whole, and the server is told which. While the server is away, the last rules stay.
package xds
