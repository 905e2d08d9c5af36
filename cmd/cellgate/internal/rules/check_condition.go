package rules

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/rule/httproute"
)

// A condition holds if each part that it has holds, and a part holds if one of its elements does.
type condition struct {
	parts    []partPatterns
	networks networks
}

// partPatterns are the alternatives for one part of a request.
type partPatterns struct {
	part
	globs globs
	lower globs // the same in lower case
}

// holds reports whether the condition holds in some reading of a request, and whether in all.
func (c *condition) holds(req *request) (some, all bool) {
	if c.networks != nil && !c.networks.contain(req.Address) {
		return false, false
	}
	all = true
	for i := range c.parts {
		some, every := c.parts[i].match(req.read(c.parts[i].part))
		if !some {
			return false, false
		}
		all = all && every
	}
	return true, all
}

func (p *partPatterns) match(r readings) (some, all bool) {
	all = true
	for _, text := range r.all {
		matches := (text != "" || p.header == "") && p.globs.match(text) // not even * matches an absent header
		some, all = some || matches, all && matches
	}
	return some || slices.ContainsFunc(r.lower, p.lower.match), all
}

// add adds a pattern in the forms that the readings of a usual request have.
func (p *partPatterns) add(pattern string) {
	forms := globs{newGlob(pattern), newGlob(p.fold(pattern))}
	switch p.from {
	case "method", "host":
		forms = forms[1:]
	case "path":
		forms[1] = newGlob(pattern)
		for i, text := range forms[1] {
			forms[1][i] = httproute.Decode(text)
		}
	}
	for _, g := range slices.CompactFunc(forms, slices.Equal) {
		lower := make(glob, len(g))
		for i := range g {
			lower[i] = strings.ToLower(g[i])
		}
		p.globs, p.lower = append(p.globs, g), append(p.lower, lower)
	}
}

type globs []glob

func (all globs) match(text string) bool {
	return slices.ContainsFunc(all, func(g glob) bool { return g.matches(text) })
}

type networks []netip.Prefix

func (all networks) contain(addr netip.Addr) bool {
	untranslated := caller.Untranslate(addr)
	return slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Contains(addr) || p.Contains(untranslated) })
}
