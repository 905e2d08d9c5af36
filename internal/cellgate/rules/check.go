package rules

import (
	"net/netip"
	"net/textproto"
	"slices"
	"strings"
)

// A Check makes descriptors from HTTP requests.
type Check struct {
	position string
	exempt   networks
	mappings []mapping
}

// An HTTPRequest is what a proxy has said about a request.
type HTTPRequest struct {
	Method  string // in upper case
	Host    string // in lower case, without a port
	Path    string // decoded and cleaned, without the query
	Address netip.Addr
	Header  textproto.MIMEHeader
}

// A mapping makes one descriptor.
type mapping struct {
	position     string
	when, unless *condition // nil if absent
	entries      []entrySource
}

// A condition holds if each part that it has holds, and a part holds if one of its elements does.
type condition struct {
	methods, hosts, paths globs
	networks              networks
	headers               map[string]globs
}

// An entrySource says where the value of an entry comes from: from, header, or else value.
type entrySource struct {
	key, value         string
	from, header       string
	fallback           string // for an absent header; without one, there is no descriptor
	hash               bool
	ipv4Bits, ipv6Bits int64
}

// Exempts reports whether a client is never limited.
func (c *Check) Exempts(addr netip.Addr) bool { return c.exempt.contain(addr) }

// Descriptors returns the entries of each descriptor that applies to a request.
func (c *Check) Descriptors(req *HTTPRequest) [][]Entry {
	if c.Exempts(req.Address) {
		return nil
	}
	var descriptors [][]Entry
	for i := range c.mappings {
		m := &c.mappings[i]
		if m.when != nil && !m.when.holds(req) || m.unless != nil && m.unless.holds(req) {
			continue
		}
		if entries := m.apply(req); entries != nil {
			descriptors = append(descriptors, entries)
		}
	}
	return descriptors
}

func (m *mapping) apply(req *HTTPRequest) []Entry {
	entries := make([]Entry, len(m.entries))
	for i := range m.entries {
		source := &m.entries[i]
		value := source.valueOf(req)
		if value != "" && source.hash {
			value = string(appendHash(nil, value))
		}
		if value == "" && source.header != "" {
			if value = source.fallback; value == "" {
				return nil
			}
		}
		entries[i] = Entry{source.key, value}
	}
	return entries
}

func (s *entrySource) valueOf(req *HTTPRequest) string {
	switch {
	case s.header != "":
		return req.Header.Get(s.header)
	case s.from == "method":
		return req.Method
	case s.from == "host":
		return req.Host
	case s.from == "path":
		return req.Path
	case s.from == "address":
		return s.addressOf(req.Address)
	}
	return s.value
}

func (s *entrySource) addressOf(addr netip.Addr) string {
	bits := int(s.ipv6Bits)
	if addr.Is4() {
		bits = int(s.ipv4Bits)
	}
	switch {
	case !addr.IsValid():
		return "unknown"
	case bits == addr.BitLen():
		return addr.String()
	}
	return netip.PrefixFrom(addr, bits).Masked().String()
}

func (c *condition) holds(req *HTTPRequest) bool {
	for name, values := range c.headers {
		if value := req.Header.Get(name); value == "" || !values.match(value) {
			return false
		}
	}
	// Many applications serve /login/ as they do /login.
	return (c.paths == nil || c.paths.match(req.Path) || c.paths.match(strings.TrimSuffix(req.Path, "/"))) &&
		(c.methods == nil || c.methods.match(req.Method)) &&
		(c.hosts == nil || c.hosts.match(req.Host)) &&
		(c.networks == nil || c.networks.contain(req.Address))
}

type globs []glob

func (all globs) match(text string) bool {
	return slices.ContainsFunc(all, func(g glob) bool { return g.matches(text) })
}

type networks []netip.Prefix

func (all networks) contain(addr netip.Addr) bool {
	return slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// canMeet reports whether some request could make these entries meet a rule at or below the level.
func (l *level) canMeet(entries []entrySource) bool {
	e := &entries[0]
	candidates := l.nodes
	if e.from == "" && e.header == "" {
		candidates = []*node{l.find(Entry{e.key, e.value})}
	}
	return slices.ContainsFunc(candidates, func(n *node) bool {
		switch {
		case n == nil || n.key != e.key && !strings.Contains(n.key, "*"):
			return false
		case len(entries) == 1:
			return n.rule != nil
		}
		return n.children.canMeet(entries[1:])
	})
}
