package caller

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

const (
	defaultIPv6Bits = 64 // the smallest network that a subscriber is normally given
	ipv4Bits        = 32
	ipv6Bits        = 128
	mappedBits      = 96 // the length of ::ffff:0:0/96
)

// Addresses finds clients' addresses. httplimit.ClientAddress explains the fields.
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
	if _, unix := local.(*net.UnixAddr); !unix {
		client = parseAddr(remote)
	}
	if isProxy := a.Trusts(client) || (!client.IsValid() && a.TrustUnixSocket); !isProxy {
		return client
	}
	for _, line := range slices.Backward(forwardedFor) {
		for end := len(line); end >= 0; {
			comma := strings.LastIndexByte(line[:end], ',')
			hop := parseAddr(line[comma+1 : end])
			if !hop.IsValid() {
				return client
			}
			// A range with all addresses would let the walk reach what the client has made up.
			if client = hop; !a.trustsWithin(client, 1) {
				return client
			}
			end = comma
		}
	}
	return client
}

// sharedSpace is for carriers' and clouds' own networks (RFC 6598).
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// IsUnlistedProxy reports whether a request has come through a proxy although the program has said nothing
// about proxies, given what Client takes. That is so if its peer is not public, and the header has entries, of
// which none is the peer. A peer that the header names was taken from it, by a server or middleware in front.
func (a Addresses) IsUnlistedProxy(local net.Addr, remote string, forwardedFor []string) bool {
	if len(forwardedFor) == 0 || a.TrustedProxies != nil {
		return false
	}
	peer := a.Client(local, remote, nil)
	isPublic := peer.IsGlobalUnicast() && !peer.IsPrivate() && !sharedSpace.Contains(peer)
	if isPublic || (!peer.IsValid() && a.TrustUnixSocket) {
		return false
	}
	hasEntries := false
	for _, line := range forwardedFor {
		for entry := range strings.SplitSeq(line, ",") {
			if peer.IsValid() && parseAddr(entry) == peer {
				return false
			}
			hasEntries = hasEntries || strings.TrimSpace(entry) != ""
		}
	}
	return hasEntries
}

// Trusts reports whether an address is that of a trusted proxy.
func (a Addresses) Trusts(addr netip.Addr) bool { return a.trustsWithin(addr, 0) }

// trustsWithin is Trusts by the ranges whose prefix has at least so many bits.
func (a Addresses) trustsWithin(addr netip.Addr, bits int) bool {
	return slices.ContainsFunc(a.TrustedProxies, func(p netip.Prefix) bool {
		p = unmapped(p)
		return p.Bits() >= bits && p.Contains(addr)
	})
}

// TrustsAll reports whether a trusted range has all addresses of IPv4 or IPv6, so that any client can pass
// for a proxy.
func (a Addresses) TrustsAll() bool {
	return slices.ContainsFunc(a.TrustedProxies, func(p netip.Prefix) bool { return unmapped(p).Bits() == 0 })
}

func unmapped(p netip.Prefix) netip.Prefix {
	if p.Addr().Is4In6() && p.Bits() >= mappedBits {
		return netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappedBits)
	}
	return p
}

// parseAddr reads an address with or without a port, and returns the zero Addr if it cannot. Each
// host has one result: zones are dropped, and IPv4-mapped addresses become IPv4.
func parseAddr(text string) netip.Addr {
	text = strings.Trim(text, " \t")
	if strings.Contains(text, ",") { // a list, whose first entry would pass for a host with a port
		return netip.Addr{}
	}
	if strings.IndexByte(text, ':') < 0 && !strings.HasPrefix(text, "[") { // SplitHostPort would allocate an error
		addr, _ := netip.ParseAddr(text)
		return addr
	}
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
	if !client.IsValid() {
		return "unknown"
	}
	bits := a.IPv6Bits
	if bits < 1 || bits > ipv6Bits {
		bits = defaultIPv6Bits
	}
	network := Network(client, ipv4Bits, bits)
	if network.Addr().Is4() {
		return network.Addr().String()
	}
	return network.String()
}

var (
	nat64WellKnown = netip.MustParsePrefix("64:ff9b::/96") // RFC 6052
	nat64          = netip.MustParsePrefix("64:ff9b::/47") // with the range for local use of RFC 8215
)

// Untranslate returns the IPv4 address of a client that comes through NAT64's well-known prefix, and
// any other address as it is. That prefix is for public addresses only, so it is no way to pass for a
// private one.
func Untranslate(addr netip.Addr) netip.Addr {
	if nat64WellKnown.Contains(addr) {
		bytes := addr.As16()
		if ipv4 := netip.AddrFrom4([4]byte(bytes[12:])); ipv4.IsGlobalUnicast() && !ipv4.IsPrivate() {
			return ipv4
		}
	}
	return addr
}

// Network returns the addresses that count as one client with a valid address, given the length of
// that prefix for IPv4 and for IPv6.
func Network(client netip.Addr, bits4, bits6 int) netip.Prefix {
	bits := bits6
	switch client = Untranslate(client); {
	case client.Is4():
		bits = bits4
	case nat64.Contains(client):
		bits = ipv6Bits // an IPv4 address is in there, at a place that only the translator knows
	}
	return netip.PrefixFrom(client, bits).Masked()
}
