package rules

import (
	"net/netip"
	"net/textproto"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// MaxDescriptors is how many descriptors a request can have.
const MaxDescriptors = 1000

// headerName is a token of RFC 9110.
var headerName = regexp.MustCompile("^[-!#$%&'*+.^_`|~0-9A-Za-z]+$")

func (r *reader) check(n *yaml.Node) *CheckSection {
	var exempt, descriptors *yaml.Node
	r.read(n, "check", schema{"exempt": &exempt, "descriptors": &descriptors})
	c := &CheckSection{position: position(r.file, n.Line)}
	if exempt != nil {
		c.exempt = r.networks(oneOrMany(exempt))
	}
	for _, element := range r.list(descriptors, "descriptors") {
		c.mappings = append(c.mappings, r.mapping(element))
	}
	if len(r.faults) == 0 && (len(c.mappings) == 0 || len(c.mappings) > MaxDescriptors) {
		r.fail(n, "check needs from 1 to %d descriptors", MaxDescriptors)
	}
	c.Needs = c.needs()
	return c
}

func (c *CheckSection) needs() map[string]bool {
	needs := map[string]bool{"address": len(c.exempt) > 0}
	for _, m := range c.mappings {
		for _, e := range m.entries {
			needs[e.from] = true
		}
		for _, cond := range []*condition{m.when, m.unless} {
			if cond == nil {
				continue
			}
			needs["address"] = needs["address"] || cond.networks != nil
			for _, p := range cond.parts {
				needs[p.from] = true
			}
		}
	}
	return needs
}

// defaults returns the entries that stand in for absent headers. c may be nil.
func (c *CheckSection) defaults() map[Entry]bool {
	if c == nil {
		return nil
	}
	defaults := map[Entry]bool{}
	for _, m := range c.mappings {
		for _, e := range m.entries {
			defaults[Entry{e.key, e.fallback}] = true
		}
	}
	return defaults
}

func (r *reader) mapping(n *yaml.Node) mapping {
	var when, unless, entries, cost *yaml.Node
	faults := len(r.faults)
	r.read(n, "a descriptor of check", schema{"when": &when, "unless": &unless, "entries": &entries, "cost": &cost})
	m := mapping{position: position(r.file, n.Line), when: r.condition(when, "when"), unless: r.condition(unless, "unless")}
	m.cost = r.cost(cost)
	for _, element := range r.list(entries, "entries") {
		m.entries = append(m.entries, r.entrySource(element))
	}
	if len(r.faults) == faults && (len(m.entries) == 0 || len(m.entries) > MaxEntries) {
		r.fail(n, "a descriptor of check needs from 1 to %d entries", MaxEntries)
	}
	return m
}

func (r *reader) entrySource(n *yaml.Node) entrySource {
	s := entrySource{ipv4Bits: -1, ipv6Bits: -1}
	var hash *yaml.Node
	faults := len(r.faults)
	r.read(n, "an entry", schema{
		"key": &s.key, "value": &s.value, "from": &s.from, "header": &s.header, "default": &s.fallback,
		"hash": &hash, "exact": &s.exact, "ipv4_bits": &s.ipv4Bits, "ipv6_bits": &s.ipv6Bits,
	})
	stated := r.hash(hash)
	s.from = strings.ToLower(s.from)
	sources := slices.DeleteFunc([]string{s.value, s.from, s.header}, func(text string) bool { return text == "" })
	switch {
	case len(r.faults) > faults:
	case s.key == "" || len(sources) != 1:
		r.fail(n, "an entry needs a key, and one of value, from and header")
	case !slices.Contains([]string{"", "address", "path", "method", "host"}, s.from):
		r.fail(n, "from must be address, path, method or host, not %.60q", s.from)
	case s.header != "":
		s.header = r.headerName(n, s.header)
	case s.fallback != "":
		r.fail(n, "default is for an entry with a header")
	}
	if s.from != "address" && max(s.ipv4Bits, s.ipv6Bits) >= 0 || s.ipv4Bits > 32 || s.ipv6Bits > 128 {
		r.fail(n, "ipv4_bits, up to 32, and ipv6_bits, up to 128, are for an entry with from: address")
	}
	if s.exact && !s.hasSpellings() {
		r.warn(n, "exact has no effect in an entry without a path, method, host or Authorization header")
	}
	if s.ipv4Bits < 0 {
		s.ipv4Bits = defaultIPv4Bits
	}
	if s.ipv6Bits < 0 {
		s.ipv6Bits = defaultIPv6Bits
	}
	how := s.hashingOf(stated)
	if how == noCredentials {
		s.origin = Plain
	}
	r.hashings.add(s.key, how)
	return s
}

func (r *reader) headerName(n *yaml.Node, name string) string {
	if !headerName.MatchString(name) {
		r.fail(n, "%.60q cannot be the name of a header", name)
	} else if strings.EqualFold(name, "Host") {
		r.fail(n, "the Host header of a check is cellgate's own; use host")
	}
	return textproto.CanonicalMIMEHeaderKey(name)
}

func (r *reader) condition(n *yaml.Node, what string) *condition {
	if n == nil {
		return nil
	}
	var (
		method, host, path, address, headers *yaml.Node
		exact                                bool
	)
	faults := len(r.faults)
	r.read(n, what, schema{
		"method": &method, "host": &host, "path": &path, "address": &address, "headers": &headers, "exact": &exact,
	})
	c := &condition{}
	for i, patterns := range []*yaml.Node{method, host, path} {
		if from := []string{"method", "host", "path"}[i]; patterns != nil {
			c.parts = append(c.parts, r.patterns(patterns, from, what, part{from: from, exact: exact}))
		}
	}
	if address != nil {
		c.networks = r.networks(r.alternatives(address, "address"))
	}
	if headers != nil {
		for _, f := range r.fields(headers, "headers") {
			header := part{header: r.headerName(f.key, f.key.Value), exact: exact}
			c.parts = append(c.parts, r.patterns(f.value, f.key.Value, what, header))
		}
	}
	if len(r.faults) == faults && len(c.parts)+len(c.networks) == 0 {
		r.fail(n, "%s is empty", what)
	}
	return c
}

// alternatives returns a single value or the elements of a list, which may not be empty.
func (r *reader) alternatives(n *yaml.Node, name string) []*yaml.Node {
	elements := oneOrMany(n)
	if len(elements) == 0 || isNull(n) {
		r.fail(n, "%s needs a value, or a list of at least one", name)
	}
	return elements
}

func (r *reader) networks(elements []*yaml.Node) (all networks) {
	for _, element := range elements {
		text := r.text(element, "an address")
		prefix, err := netip.ParsePrefix(text)
		if addr, notAddr := netip.ParseAddr(text); notAddr == nil {
			prefix, err = addr.Prefix(addr.BitLen())
		}
		if err != nil {
			r.fail(element, "%.60q is neither an address nor a range such as 10.0.0.0/8", text)
		}
		if addr := prefix.Addr(); addr.Is4In6() && prefix.Bits() >= 96 { // clients' addresses are unmapped
			prefix = netip.PrefixFrom(addr.Unmap(), prefix.Bits()-96)
		}
		all = append(all, prefix)
	}
	return all
}
