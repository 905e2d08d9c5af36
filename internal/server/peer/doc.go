// Package peer connects to other servers: a master, a node of the same cluster, a target of MIGRATE,
// or this machine's own server for a health check. It dials from bind-source-addr, shakes hands and
// authenticates. It also turns the tls- directives into configurations, for both directions.
//
// The package has no state. Certificates for outgoing connections are read anew for each one.
package peer
