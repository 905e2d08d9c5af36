package accesslog

import (
	"bytes"
	"net"
	"net/netip"

	"github.com/cellserver/cellserver/internal/caller"
)

// addresses takes the private addresses in an X-Forwarded-For for the user's own proxies.
var addresses = caller.Addresses{TrustedProxies: []netip.Prefix{
	netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("172.16.0.0/12"),
	netip.MustParsePrefix("192.168.0.0/16"), netip.MustParsePrefix("::1/128"), netip.MustParsePrefix("fc00::/7"),
}}

// isIPv4 spares the usual line the allocations of a full parse.
func isIPv4(text []byte) bool {
	dots, digits, part := 0, 0, 0
	for _, c := range text {
		switch {
		case '0' <= c && c <= '9' && digits < 3:
			digits, part = digits+1, part*10+int(c-'0')
		case c == '.' && digits > 0 && part <= 255:
			dots, digits, part = dots+1, 0, 0
		default:
			return false
		}
	}
	return dots == 3 && digits > 0 && part <= 255
}

// isAddress reports whether a text is an address, with or without a port, or a list that ends in one.
func isAddress(text []byte) bool {
	if isIPv4(text) {
		return true
	}
	last := bytes.TrimSpace(text[bytes.LastIndexByte(text, ',')+1:])
	if _, port, err := net.SplitHostPort(string(last)); err == nil && !isDigits([]byte(port)) {
		return false // a key such as 203.0.113.7:login
	}
	return bytes.ContainsAny(last, ".:") && addresses.Client(nil, string(last), nil).IsValid()
}

// appendCaller appends the name under which our libraries would count a value.
func appendCaller(to, value []byte) []byte {
	switch {
	case len(value) <= len("255.255.255.255") && bytes.IndexByte(value, ':') < 0 && bytes.IndexByte(value, ',') < 0: // the usual case
		return append(to, value...)
	case isAddress(value):
		return append(to, addresses.Key(addresses.Client(nil, "127.0.0.1:0", []string{string(value)}))...)
	}
	return append(to, caller.Identity(string(value))...)
}
