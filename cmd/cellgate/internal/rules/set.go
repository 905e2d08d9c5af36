package rules

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/limiter"
)

// A Set is the rules of all domains. It is safe for concurrent use.
type Set struct {
	domains map[string]*Domain
	checked []*Domain // those with a check section

	hashedEverywhere hashings

	keptBytes, parseBytes int64 // of all files, and of the largest

	calendarMonths bool                // see UseCalendarMonths
	failureMode    limiter.FailureMode // see UseFailureMode

	// Warnings has a line "name:line: cause" for each part of a file that is accepted, as
	// envoyproxy/ratelimit accepts it, but probably does not do what its author meant.
	Warnings []string
}

// A Domain is the rules that a request can name.
type Domain struct {
	Name  string
	Check *CheckSection // nil without a check section

	file     string // the first that has the domain
	position string // of the domain in that file
	top      level
	hashed   hashedKeys
}

// Compile joins files. Several may have the same domain only if mergeDomains is set.
func Compile(files []*File, mergeDomains bool) (*Set, error) {
	s := &Set{domains: map[string]*Domain{}, hashedEverywhere: hashings{}}
	var faults []error
	for _, f := range files {
		d := s.domains[f.domain]
		switch {
		case d == nil:
			d = &Domain{Name: f.domain, file: f.name, position: f.position, hashed: hashedKeys{hashings{}, s.hashedEverywhere}}
			s.domains[f.domain] = d
		case !mergeDomains:
			faults = append(faults, fmt.Errorf("%s: the domain %q is in %s too; --merge-domains allows that", f.position, f.domain, d.file))
			continue
		}
		for _, n := range f.nodes {
			if err := d.top.add(n); err != nil {
				faults = append(faults, err)
			}
		}
		if f.check != nil && d.Check != nil {
			faults = append(faults, fmt.Errorf("%s: the domain has a check section at %s too", f.check.position, d.Check.position))
		} else if f.check != nil {
			d.Check, s.checked = f.check, append(s.checked, d)
		}
		d.hashed.addFile(f)
		s.Warnings = append(s.Warnings, f.warnings...)
		s.keptBytes, s.parseBytes = s.keptBytes+f.keptBytes, max(s.parseBytes, f.parseBytes)
	}
	if len(faults) > 0 {
		return nil, errors.Join(faults[:min(len(faults), maxFaults)]...)
	}
	for _, name := range s.Domains() {
		d := s.domains[name]
		d.hashed.hideValues(&d.top, name, d.Check.defaults())
		s.Warnings = append(s.Warnings, d.warnings()...)
	}
	for _, d := range s.checked {
		for _, m := range d.Check.mappings {
			if !d.canMeet(&d.top, m.entries) {
				s.Warnings = append(s.Warnings, m.position+": no rule matches these entries, so they limit nothing")
			}
		}
	}
	return s, nil
}

// UseFailureMode sets the failure mode of each rule that has no on_failure, and of the limits that
// [Set.Override] returns. It changes the rules of the Set's files, so call it before the Set is in use.
func (s *Set) UseFailureMode(mode limiter.FailureMode) {
	s.failureMode = mode
	for rule := range s.Rules() {
		if rule.ownFailureMode {
			continue
		}
		if rule.Named != nil {
			rule.Named.onFailure = mode
		}
		for i := range rule.Limits {
			rule.Limits[i].OnFailure = mode
		}
	}
}

// Domain returns the domain with this name, or nil.
func (s *Set) Domain(name string) *Domain { return s.domains[name] }

// Domains returns the names of the domains, sorted.
func (s *Set) Domains() []string { return slices.Sorted(maps.Keys(s.domains)) }

// CheckDomain returns the domain for a request to /check: the one named or, if name is empty, the
// only one with a check section.
func (s *Set) CheckDomain(name string) (*Domain, error) {
	switch d := s.domains[name]; {
	case d != nil && d.Check != nil:
		return d, nil
	case name != "":
		return nil, errors.New("there is no domain of this name with a check section")
	case len(s.checked) == 0:
		return nil, errors.New("no rule file has a check section")
	case len(s.checked) > 1:
		return nil, errors.New("several domains have a check section, so one must be named")
	}
	return s.checked[0], nil
}

// Match returns the rule that a descriptor meets, or nil. The entries are as they are sent.
func (d *Domain) Match(entries []Entry) *Rule {
	var rule *Rule
	l := &d.top
	for _, e := range entries {
		n := d.hashed.find(l, e)
		if n == nil {
			return nil
		}
		rule, l = n.rule, &n.children
	}
	return rule
}

// Rules yields all rules, by domain and then in the order of the files.
func (s *Set) Rules() iter.Seq[*Rule] {
	return func(yield func(*Rule) bool) {
		for _, name := range s.Domains() {
			if !s.domains[name].top.walk(yield) {
				return
			}
		}
	}
}

// Dump writes a line for each rule, as /rlconfig of envoyproxy/ratelimit does. A rule that is more
// than one such window ends with all its limits, and with its policy.
func (s *Set) Dump(w io.Writer) {
	for rule := range s.Rules() {
		count, unit, multiplier, more := int64(0), "UNKNOWN", int64(1), ""
		if len(rule.Limits) > 0 {
			first := &rule.Limits[0]
			count, unit, multiplier = first.InUnits()
			if len(rule.Limits) > 1 || multiplier > 1 || first.Algorithm != limiter.Window || first.Calendar != 0 ||
				first.OnFailure != limiter.FailLocal || first.Lease || first.Headroom > 0 {
				var limits []string
				for i := range rule.Limits {
					limits = append(limits, rule.Limits[i].String())
				}
				more = ", cellserver: " + strings.Join(limits, "; ")
			}
		}
		if p := rule.Named; p != nil {
			more += ", policy: " + strings.TrimSuffix(p.name+":"+p.plan, ":")
		}
		fmt.Fprintf(w, "%s: unit=%s requests_per_unit=%d, shadow_mode: %t, quota_mode: %t%s\n",
			rule.Path, unit, count, rule.Shadow, rule.Quota, more)
	}
}
