// Package service is cellgate, the rate limit service for proxies: its listeners, health and life cycle.
//
// Rules come from package watch or xds and are compiled by package rules. Packages envoy and check
// turn calls into descriptors, package gate decides on them, and package limiter counts in the store
// or in process. The manual begins at docs/start/proxy.md.
package service
