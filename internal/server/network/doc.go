// Package network is a server's access to TCP and to names.
//
// Listeners and connections to other servers all come from it, so that tests can replace it with
// package fakenet. Unix sockets do not.
package network

import (
	"context"
	"net"
	"net/netip"
)

// A Network is the network as one server sees it. Its errors are those of package net.
type Network interface {
	// Listen listens on a host, as the directive bind names it.
	Listen(host string, port, backlog int) (net.Listener, error)
	// Dial connects to host:port, from the IP address source if that can be used.
	Dial(ctx context.Context, source, address string) (net.Conn, error)
	// LookUp returns the addresses of a name: at least one, or an error.
	LookUp(ctx context.Context, host string) ([]netip.Addr, error)
}
