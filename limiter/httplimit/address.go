package httplimit

import (
	"net"
	"net/http"
	"net/netip"

	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// ClientAddress finds the IP address of a request's client. The zero value uses the peer of the
// connection and ignores X-Forwarded-For, which any client can send.
//
// If TrustedProxies is nil, a request that has X-Forwarded-For from a private or
// loopback peer has come through a proxy that nobody has listed. All its clients would share one limit, so a
// limit that counts by its Key refuses it with [limiter.ErrMisconfigured], unless the limit fails open.
type ClientAddress struct {
	// TrustedProxies are the networks of your own proxies, each of which must append its peer to
	// X-Forwarded-For. If the request comes from one, that header is read from the right, and the
	// first address outside these networks is the client. At an entry that is no address, or at the
	// start of the header, the last proxy that was reached counts as the client. A range with all
	// addresses, such as 0.0.0.0/0, is logged as an error, and applies only to the peer.
	// An empty list that is not nil means that there is no proxy.
	TrustedProxies []netip.Prefix

	// TrustUnixSocket makes a peer without an IP address a trusted proxy: that of a Unix socket, or a
	// platform such as AWS Lambda. Otherwise its requests have no address.
	TrustUnixSocket bool

	// IPv6Bits, from 1 to 128, is the length of the prefix that identifies an IPv6 client. Any other
	// value means 64, since a subscriber can use every address of a /64.
	IPv6Bits int
}

// Addr returns the client's address, without a zone and with IPv4 unmapped. It returns the zero
// Addr if the request has none.
func (c ClientAddress) Addr(r *http.Request) netip.Addr {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return middleware.Addresses(c).Client(local, r.RemoteAddr, r.Header["X-Forwarded-For"])
}

// Key is a [KeyFunc]. It returns an IPv4 address such as "203.0.113.7", an IPv6 prefix such as
// "2001:db8::/64", or "unknown" for all requests without an address. A client that comes through
// NAT64, from 64:ff9b::/96, has the key of its IPv4 address. Behind a proxy that nobody has listed,
// the key has a suffix by which the Limiter knows the mistake, also within a longer key.
//
// The first request without an address, and the first whose X-Forwarded-For is ignored, are logged
// in slog.Default().
func (c ClientAddress) Key(r *http.Request) string {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return middleware.AddressKey(middleware.Addresses(c), local, r.RemoteAddr, r.Header["X-Forwarded-For"])
}
