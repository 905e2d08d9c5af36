package middleware

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

const (
	defaultIPv6Bits = 64 // the smallest network that a subscriber is normally given
	ipv6Bits        = 128
	mappedBits      = 96 // the length of ::ffff:0:0/96
)

// Addresses has the fields of the transports' ClientAddress, which convert to it.
type Addresses struct {
	TrustedProxies  []netip.Prefix
	TrustUnixSocket bool
	IPv6Bits        int
}

// Client returns the client's address, or the zero Addr, given the two ends of the connection and
// the lines of X-Forwarded-For. local may be nil.
//
// Each proxy appends the address of its peer, so an entry is reliable only if all to its right are
// trusted proxies. The walk never passes an entry that it cannot read: what lies to the left of
// that one may come from the client.
func (a Addresses) Client(local net.Addr, remote string, forwardedFor []string) netip.Addr {
	var client netip.Addr
	// The peer of a Unix socket chooses its own name, which may look like an IP address.
	if _, unix := local.(*net.UnixAddr); unix {
		if !a.TrustUnixSocket {
			return client
		}
	} else if client = parseAddr(remote); !a.trusts(client) {
		return client
	}
	for _, line := range slices.Backward(forwardedFor) {
		for end := len(line); end >= 0; {
			comma := strings.LastIndexByte(line[:end], ',')
			hop := parseAddr(line[comma+1 : end])
			if !hop.IsValid() {
				return client
			}
			if client = hop; !a.trusts(client) {
				return client
			}
			end = comma
		}
	}
	return client
}

func (a Addresses) trusts(addr netip.Addr) bool {
	return slices.ContainsFunc(a.TrustedProxies, func(p netip.Prefix) bool {
		if p.Addr().Is4In6() && p.Bits() >= mappedBits {
			p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappedBits)
		}
		return p.Contains(addr)
	})
}

// parseAddr reads an address with or without a port, and returns the zero Addr if it cannot. Each
// host has one result: zones are dropped, and IPv4-mapped addresses become IPv4.
func parseAddr(text string) netip.Addr {
	text = strings.Trim(text, " \t")
	if host, _, err := net.SplitHostPort(text); err == nil {
		text = host
	} else if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		text = text[1 : len(text)-1]
	}
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Addr{}
	}
	return addr.WithZone("").Unmap()
}

// Key returns the key for a result of Client: "203.0.113.7", "2001:db8::/64" or "unknown".
func (a Addresses) Key(client netip.Addr) string {
	switch {
	case !client.IsValid():
		return "unknown"
	case client.Is4():
		return client.String()
	}
	bits := a.IPv6Bits
	if bits < 1 || bits > ipv6Bits {
		bits = defaultIPv6Bits
	}
	return netip.PrefixFrom(client, bits).Masked().String()
}
