package rules

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// An Origin says where the value of an entry comes from, and so what is stored for it.
type Origin uint8

// The values of Origin.
const (
	Sent    Origin = iota // from a credential header or from Envoy: it may be a credential or an IPv6 address
	Plain                 // from another header: it may be an IPv6 address
	Derived               // from the request's path, method or host, or a fixed value: it may be hashed
	Address               // the client's address, which is stored like a Derived value
	Default               // it stands in for an absent header, and is stored as it is
	Missing               // the header is absent and has no default, so the value is the client's address
)

// stored returns what is stored for the value of an entry. isNamed says that a rule has this very value.
func (h hashedKeys) stored(e Entry, origin Origin, isNamed bool) string {
	if e.Value == "" || origin == Default || origin == Missing {
		return e.Value
	}
	if origin != Derived && origin != Address && !isNamed {
		e.Value = networkOf(e.Value)
	}
	if h.hashes(e, origin) {
		return caller.CredentialHash(e.Value)
	}
	return e.Value
}

// find returns the node that an entry meets at a level, or nil. A rule can name a value as it is sent or
// as it is stored, such as an address or its /64. Either beats a pattern, which sees the value as it is sent.
func (h hashedKeys) find(l *level, e Entry) *node {
	n := l.find(e)
	if n != nil && n.value == e.Value {
		return n
	}
	for _, origin := range [...]Origin{Sent, Plain} {
		stored := h.stored(e, origin, false)
		if stored == e.Value {
			break // what is not changed as Sent is not changed as Plain
		}
		if named := l.written(Entry{e.Key, stored}); named != nil {
			return named
		}
	}
	return n
}

// Stored returns a descriptor's entries as they may be stored and shown: credentials as hashes, and IPv6
// addresses as their /64. rule is the one that the entries have met, or nil. origins is nil if all values
// are Sent. The result may be entries itself, and must not be passed to Match or Stored again.
func (s *Set) Stored(domain string, entries []Entry, origins []Origin, rule *Rule) []Entry {
	hashed := hashedKeys{everywhere: s.hashedEverywhere}
	if d := s.domains[domain]; d != nil {
		hashed = d.hashed
	}
	return hashed.storedEntries(entries, origins, rule)
}

func (h hashedKeys) storedEntries(entries []Entry, origins []Origin, rule *Rule) []Entry {
	var changed []Entry
	for i, e := range entries {
		origin := Sent
		if origins != nil {
			origin = origins[i]
		}
		isNamed := rule != nil && rule.levels[i].value == e.Value
		if value := h.stored(e, origin, isNamed); value != e.Value {
			if changed == nil {
				changed = slices.Clone(entries)
			}
			changed[i].Value = value
		}
	}
	if changed == nil {
		return entries
	}
	return changed
}

// hideValues replaces the credentials that rules name by their hashes in the rules' paths, which are in
// metrics and logs. path is that of the level's parent. A header's default is no credential.
func (h hashedKeys) hideValues(l *level, path string, defaults map[Entry]bool) {
	for _, n := range l.nodes {
		isExact := n.value != "" && !strings.Contains(n.value, "*")
		n.hidden = isExact && h.hashes(Entry{n.key, n.value}, Sent) && !defaults[Entry{n.key, n.value}]
		own := path + "." + n.shown().label()
		if n.rule != nil && n.rule.Path != own {
			n.rule.Path = own
		}
		h.hideValues(&n.children, own, defaults)
	}
}

// clientRanges are where IPv6 addresses of clients lie. An ID such as 12::34 is outside of them.
var clientRanges = networks{
	netip.MustParsePrefix("2000::/3"),     // global
	netip.MustParsePrefix("fc00::/6"),     // unique local, and link-local
	netip.MustParsePrefix("64:ff9b::/47"), // NAT64
	netip.MustParsePrefix("::1/128"),
}

// networkOf returns an IPv6 address as the network that counts as one client, and any other text as it is.
func networkOf(text string) string {
	if strings.Count(text, ":") < 2 { // which spares most values a parse, whose error would be allocated
		return text
	}
	addr, err := netip.ParseAddr(text)
	if addr = addr.WithZone(""); err != nil || !addr.Is4In6() && !clientRanges.contain(addr) {
		return text
	}
	return addressValue(addr.Unmap(), defaultIPv4Bits, defaultIPv6Bits)
}

const (
	defaultIPv4Bits = 32
	defaultIPv6Bits = 64 // a subscriber can use every address of a /64
)

// addressValue returns the value under which an address counts, given the prefixes that count as one client.
func addressValue(addr netip.Addr, ipv4Bits, ipv6Bits int64) string {
	if !addr.IsValid() {
		return "unknown"
	}
	network := caller.Network(addr, int(ipv4Bits), int(ipv6Bits))
	if network.IsSingleIP() {
		return network.Addr().String()
	}
	return network.String()
}
