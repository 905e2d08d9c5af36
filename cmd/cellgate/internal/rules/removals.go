package rules

import "fmt"

// Removals names what next lacks of the Set's domains, as far as that leaves a proxy without any limit: a
// domain, all of its rules, or its check section. A file that is cut off often loses one of these.
func (s *Set) Removals(next *Set) (removals []string) {
	for _, name := range s.Domains() {
		switch was, is := s.domains[name], next.domains[name]; {
		case is == nil:
			removals = append(removals, fmt.Sprintf("the domain %q", name))
		case was.hasRules() && !is.hasRules():
			removals = append(removals, fmt.Sprintf("all rules of the domain %q", name))
		case was.Check != nil && is.Check == nil:
			removals = append(removals, fmt.Sprintf("the check section of the domain %q", name))
		}
	}
	return removals
}

func (d *Domain) hasRules() bool {
	for range d.top.all {
		return true
	}
	return false
}
