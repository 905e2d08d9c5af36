package middleware

import (
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// Addresses has the fields of the transports' ClientAddress, which convert to it.
type Addresses = caller.Addresses

// Each of these is logged once in a process.
var warnedOfNoAddress, warnedOfProxy, warnedOfRange atomic.Bool

// AddressKey returns the key of a client, given what [caller.Addresses.Client] takes. It warns of
// the set-ups in which all clients share one key, or can choose theirs.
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
	case len(forwardedFor) > 0 && !warnedOfProxy.Load():
		if peer := a.Client(local, remote, nil); peer.IsValid() && !a.Trusts(peer) && !warnedOfProxy.Swap(true) {
			slog.Warn("limiter: X-Forwarded-For is ignored; if it comes from your proxy, "+
				"set ClientAddress.TrustedProxies, or all clients share one limit", "peer", peer)
		}
	}
	return a.Key(client)
}
