package middleware

import (
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/unlisted"
)

// Addresses has the fields of the transports' ClientAddress, which convert to it.
type Addresses = caller.Addresses

// Each of these is logged once in a process.
var warnedOfNoAddress, warnedOfProxy, warnedOfRange atomic.Bool

// AddressKey returns the key of a client, given what [caller.Addresses.Client] takes. Behind a proxy that
// nobody has listed, the key is marked as a mistake. It also warns of that and the other set-ups in which all
// clients share one key, or can choose theirs, since a program that hashes the key loses the mark.
func AddressKey(a Addresses, local net.Addr, remote string, forwardedFor []string) string {
	client := a.Client(local, remote, forwardedFor)
	switch {
	case !client.IsValid():
		if !warnedOfNoAddress.Swap(true) {
			slog.Warn("limiter: a request has no client address, and all such requests share one limit; " +
				"behind a proxy on a Unix socket, or a platform that gives no address, set ClientAddress.TrustUnixSocket")
		}
	case len(forwardedFor) > 0 && a.TrustsAll():
		if !warnedOfRange.Swap(true) {
			slog.Error("limiter: ClientAddress.TrustedProxies has all addresses, so a client that avoids " +
				"your proxy can choose its own; list only the proxies' networks")
		}
	case a.TrustedProxies != nil && len(a.TrustedProxies) == 0: // there is no proxy
	case len(forwardedFor) > 0 && !warnedOfProxy.Load():
		if peer := a.Client(local, remote, nil); peer.IsValid() && !a.Trusts(peer) && !warnedOfProxy.Swap(true) {
			slog.Warn("limiter: X-Forwarded-For is ignored; if it comes from your proxy, "+
				"set ClientAddress.TrustedProxies, or all clients share one limit", "peer", peer)
		}
	}
	switch {
	case !a.IsUnlistedProxy(local, remote, forwardedFor):
		return a.Key(client)
	case !client.IsValid():
		return unlisted.Mark(a.Key(client), "", "ClientAddress.TrustUnixSocket")
	}
	return unlisted.Mark(a.Key(client), client.String(), "ClientAddress.TrustedProxies")
}
