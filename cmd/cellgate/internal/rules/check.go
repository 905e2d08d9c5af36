package rules

import (
	"net/netip"
	"net/textproto"
	"slices"
	"strings"
	"sync"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// A CheckSection makes descriptors from HTTP requests.
type CheckSection struct {
	// Needs has each of "method", "host", "path" and "address" that the section looks at.
	Needs map[string]bool

	position string
	exempt   networks
	mappings []mapping
	folded   sync.Map // see fold
}

// An HTTPRequest is what a proxy has said about a request, as the client spelled it.
type HTTPRequest struct {
	Method  string
	Host    string
	URI     string // the request target
	Address netip.Addr
	Header  textproto.MIMEHeader
}

// A mapping makes one descriptor.
type mapping struct {
	position     string
	when, unless *condition // nil if absent
	entries      []entrySource
	cost         Cost
}

// A Descriptor is what a mapping makes of a request.
type Descriptor struct {
	Entries []Entry  // as they are sent
	Origins []Origin // of each entry
	Cost    Cost
}

// An entrySource says where the value of an entry comes from: a part of the request, or else value.
type entrySource struct {
	part
	key, value         string
	origin             Origin // of a header's value: Sent or Plain
	fallback           string // for an absent header; without one, the client's address stands in
	ipv4Bits, ipv6Bits int64
}

// Exempts reports whether a client is never limited.
func (c *CheckSection) Exempts(addr netip.Addr) bool { return c.exempt.contain(addr) }

// Descriptors returns the descriptors that the domain's check section makes of a request, at most
// MaxDescriptors. The certain ones apply however the application reads the request. The possible ones
// apply in some reading, or have a Missing value, which a client can bring about too. None of them repeats
// the counter and cost of another descriptor.
func (d *Domain) Descriptors(sent *HTTPRequest) (certain, possible []Descriptor) {
	c, req := d.Check, &request{sent, map[part]readings{}}
	if c.Exempts(req.Address) {
		return nil, nil
	}
	var others []Descriptor
	for i := range c.mappings {
		m := &c.mappings[i]
		some, all := m.applies(req)
		if !some {
			continue
		}
		entries, origins := m.apply(req)
		lacksHeader := slices.Contains(origins, Missing)
		if slices.ContainsFunc(m.entries, entrySource.hasSpellings) {
			rule := d.Match(entries)
			d.vary(m.entries, &d.top, req, slices.Clone(entries), func(varied []Entry, met *Rule) {
				if all = all && met == rule; met != nil && !slices.Equal(varied, entries) && len(others) < MaxDescriptors {
					others = append(others, Descriptor{slices.Clone(varied), origins, m.cost})
				}
			})
		}
		switch made := (Descriptor{entries, origins, m.cost}); {
		case lacksHeader && !d.limits(entries): // so the request needs no address
		case lacksHeader || !all:
			possible = append(possible, made)
		default:
			certain = append(certain, made)
		}
	}
	if possible = append(possible, others...); len(possible) > 0 {
		possible = d.withoutRepeats(possible, certain)
	}
	return certain, possible[:min(len(possible), MaxDescriptors-len(certain))]
}

// limits reports whether a descriptor meets a rule that counts it.
func (d *Domain) limits(entries []Entry) bool {
	rule := d.Match(entries)
	return rule != nil && !rule.Unlimited
}

// applies is like condition.holds. A client gains nothing by a spelling: when needs to hold in only
// one reading, and unless must hold in all.
func (m *mapping) applies(req *request) (some, all bool) {
	if m.unless != nil {
		if _, exempt := m.unless.holds(req); exempt {
			return false, false
		}
	}
	if m.when == nil {
		return true, true
	}
	return m.when.holds(req)
}

func (m *mapping) apply(req *request) ([]Entry, []Origin) {
	entries, origins := make([]Entry, len(m.entries)), make([]Origin, len(m.entries))
	for i := range m.entries {
		source := &m.entries[i]
		entries[i].Key = source.key
		entries[i].Value, origins[i] = source.valueOf(req)
	}
	return entries, origins
}

// vary gives the last entries, those of sources, each combination of their values. It yields each with
// the rule that it meets from this level down, or nil.
func (d *Domain) vary(sources []entrySource, l *level, req *request, entries []Entry, yield func([]Entry, *Rule)) {
	e := &entries[len(entries)-len(sources)]
	own := e.Value
	for _, e.Value = range append(d.otherValues(&sources[0], l, req), own) {
		switch n := d.hashed.find(l, *e); {
		case n == nil:
			yield(entries, nil)
		case len(sources) == 1:
			yield(entries, n.rule)
		default:
			d.vary(sources[1:], &n.children, req, entries, yield)
		}
	}
}

// withoutRepeats removes the descriptors that would charge a rule's counter the same cost a second
// time. One with another cost stays, or a spelling would avoid the higher one.
func (d *Domain) withoutRepeats(descriptors, earlier []Descriptor) []Descriptor {
	type counter struct {
		rule *Rule
		key  string
		cost Cost
	}
	seen := map[counter]bool{}
	repeats := func(descriptor Descriptor) bool {
		rule := d.Match(descriptor.Entries)
		stored := d.hashed.storedEntries(descriptor.Entries, descriptor.Origins, rule)
		c := counter{rule, string(AppendKey(nil, d.Name, stored, rule, &Limit{})), descriptor.Cost}
		again := seen[c]
		seen[c] = true
		return again
	}
	for _, descriptor := range earlier {
		repeats(descriptor)
	}
	return slices.DeleteFunc(descriptors, repeats)
}

// hasSpellings reports whether different values of the entry can mean the same.
func (s entrySource) hasSpellings() bool {
	return s.from != "" && s.from != "address" || caller.HasCredentials(s.header)
}

func (s *entrySource) valueOf(req *request) (string, Origin) {
	switch {
	case s.from == "address":
		return s.addressOf(req.Address), Address
	case s.from != "":
		return req.read(s.part).decoded[0], Derived
	case s.header == "":
		return s.value, Derived
	}
	switch value := req.Header.Get(s.header); {
	case value != "":
		return value, s.origin
	case s.fallback != "":
		return s.fallback, Default
	}
	return s.addressOf(req.Address), Missing
}

func (s *entrySource) addressOf(addr netip.Addr) string {
	return addressValue(addr, s.ipv4Bits, s.ipv6Bits)
}

// canMeet reports whether some request could make these entries meet a rule at or below the level.
func (d *Domain) canMeet(l *level, entries []entrySource) bool {
	e := &entries[0]
	candidates := l.nodes
	if e.from == "" && e.header == "" {
		candidates = []*node{d.hashed.find(l, Entry{e.key, e.value})}
	}
	return slices.ContainsFunc(candidates, func(n *node) bool {
		if n == nil {
			return false
		}
		mayBeHash := d.hashed.hashes(Entry{e.key, n.value}, Sent) && len(n.value) == caller.CredentialHashBytes
		switch {
		case n.key != e.key && !strings.Contains(n.key, "*"):
			return false
		case n.key == e.key && !mayBeHash && !e.canGive(n.value):
			return false
		case len(entries) == 1:
			return n.rule != nil
		}
		return d.canMeet(&n.children, entries[1:])
	})
}

// canGive reports whether the entry of some request could match a rule's value.
func (s *entrySource) canGive(value string) bool {
	switch {
	case value == "" || value == s.fallback || strings.Contains(value, "*"):
		return true
	case s.from == "path":
		return value[0] == '/'
	case s.from == "host":
		return s.faultOf(value, "when") == ""
	case s.from == "address":
		text, _, _ := strings.Cut(value, "/")
		addr, _ := netip.ParseAddr(text)
		return value == s.addressOf(addr)
	}
	return true
}
