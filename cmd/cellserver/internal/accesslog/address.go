package accesslog

import (
	"bytes"
	"net"
	"net/netip"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// privateProxies are trusted unless the user names others. Clusters often give 100.64/10 to their pods.
var privateProxies = networks("10.0.0.0/8 127.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10 169.254.0.0/16 ::1/128 fc00::/7")

func networks(list string) (a caller.Addresses) {
	for _, text := range strings.Fields(list) {
		a.TrustedProxies = append(a.TrustedProxies, netip.MustParsePrefix(text))
	}
	return a
}

// parseIPv4 spares the usual line the allocations of a full parse.
func parseIPv4(text []byte) (parts [4]byte, ok bool) {
	dots, digits, part := 0, 0, 0
	for _, c := range text {
		switch {
		case '0' <= c && c <= '9' && digits < 3:
			digits, part = digits+1, part*10+int(c-'0')
		case c == '.' && digits > 0 && part <= 255 && dots < 3:
			parts[dots] = byte(part)
			dots, digits, part = dots+1, 0, 0
		default:
			return parts, false
		}
	}
	parts[3] = byte(part)
	return parts, dots == 3 && digits > 0 && part <= 255
}

func isIPv4(text []byte) bool {
	_, ok := parseIPv4(text)
	return ok
}

// parseAddress reads an address with or without a port, or the last of a list. It returns the zero
// Addr for any other text.
func parseAddress(text []byte) netip.Addr {
	if parts, ok := parseIPv4(text); ok {
		return netip.AddrFrom4(parts)
	}
	if len(text) == 0 || text[len(text)-1] > 'f' && bytes.IndexByte(text, '%') < 0 {
		return netip.Addr{}
	}
	last := bytes.TrimSpace(text[bytes.LastIndexByte(text, ',')+1:])
	host, port, hasColon := bytes.Cut(last, []byte(":"))
	if parts, ok := parseIPv4(host); ok && (!hasColon || isDigits(port)) { // not a key such as 203.0.113.7:login
		return netip.AddrFrom4(parts)
	}
	if _, port, ok := bytes.Cut(last, []byte("]:")); ok && !isDigits(port) || bytes.Count(last, []byte(":")) < 2 {
		return netip.Addr{}
	}
	return caller.Addresses{}.Client(nil, string(last), nil)
}

func isAddress(text []byte) bool { return isIPv4(text) || parseAddress(text).IsValid() }

func hasPort(address []byte) bool {
	last := address[bytes.LastIndexByte(address, ',')+1:]
	return bytes.Count(last, []byte(":")) == 1 || bytes.Contains(last, []byte("]:"))
}

// CallerAddress returns the address for which a caller's name stands, or the zero Addr for a key.
func CallerAddress(name string) netip.Addr {
	address, _ := netip.ParseAddr(strings.TrimSuffix(strings.TrimSuffix(name, "/64"), "/128"))
	return address
}

// isTrusted reports whether a peer may name the client. One that is not logged may, and so may one on
// a Unix socket.
func isTrusted(proxies caller.Addresses, peer []byte) bool {
	return proxies.Trusts(parseAddress(peer)) || isAbsent(peer) || string(peer) == "unix:" || string(peer) == "unix"
}

var unixSocket = &net.UnixAddr{}

// forwardedClient returns the client that a trusted peer names in X-Forwarded-For, or the zero Addr.
func forwardedClient(proxies caller.Addresses, hops string) netip.Addr {
	proxies.TrustUnixSocket = true
	return proxies.Client(unixSocket, "", []string{hops})
}

// encodedSpaces undoes what IIS and CloudFront make of a list.
var encodedSpaces = strings.NewReplacer(",+", ",", ",%20", ",", `,\x20`, ",")

// hopsOf returns a logged X-Forwarded-For or Forwarded in the form of the first.
func hopsOf(value []byte) string {
	for _, c := range value {
		switch c {
		case '=':
			return strings.Join(caller.ForwardedFor([]string{string(unescape(value))}), ",")
		case '+', '%', '\\':
			return encodedSpaces.Replace(string(value))
		}
	}
	return string(value)
}

// appendCaller appends the name under which our libraries would count a value.
func appendCaller(to, value []byte, proxies caller.Addresses) []byte {
	if len(value) <= 64 && bytes.IndexByte(value, ':') < 0 && bytes.IndexByte(value, ',') < 0 { // the usual case
		return append(to, value...)
	}
	address := parseAddress(value)
	if !address.IsValid() {
		return append(to, caller.Identity(string(value))...)
	}
	if bytes.IndexByte(value, ',') >= 0 {
		address = forwardedClient(proxies, string(value))
	}
	return appendAddress(to, address)
}

func appendAddress(to []byte, address netip.Addr) []byte {
	if address.Is4() {
		return address.AppendTo(to)
	}
	return append(to, caller.Addresses{}.Key(address)...)
}

// maxTrustedTexts bounds a trustCache, which clients can fill with made-up lists.
const maxTrustedTexts = 1000

// A trustCache has addresses and lists of them that are all trusted. A log repeats a few of those.
type trustCache map[string]bool

func (c trustCache) hasPeer(proxies caller.Addresses, peer []byte) bool {
	return c[string(peer)] || isTrusted(proxies, peer) && (!isIPv4(peer) || c.hasAll(proxies, peer))
}

func (c trustCache) hasAll(proxies caller.Addresses, list []byte) bool {
	if c[string(list)] {
		return true
	}
	for hop := range bytes.SplitSeq(list, []byte(",")) {
		if !proxies.Trusts(parseAddress(hop)) {
			return false
		}
	}
	if len(c) < maxTrustedTexts && len(list) < maxListBytes {
		c[string(list)] = true
	}
	return true
}
