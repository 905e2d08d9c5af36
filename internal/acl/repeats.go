package acl

import "strings"

// dropRepeats keeps the first of equal passwords, patterns and first arguments. Rules only append to
// these lists, because a search for each rule would take the square of a long list.
func (p *profile) dropRepeats() {
	p.passwords = distinct(p.passwords, func(hash passwordHash) passwordHash { return hash })
	for _, s := range p.selectors {
		s.mergeKeys()
		s.channels = distinct(s.channels, func(pattern string) string { return pattern })
		for id, arguments := range s.firstArguments {
			s.firstArguments[id] = distinct(arguments, strings.ToLower)
		}
	}
}

// mergeKeys gives the first of equal key patterns the access of them all, and drops the others.
func (s *selector) mergeKeys() {
	access := map[string]Access{}
	for _, key := range s.keys {
		access[key.pattern] |= key.access
	}
	s.keys = distinct(s.keys, func(key keyPattern) string { return key.pattern })
	for i := range s.keys {
		s.keys[i].access = access[s.keys[i].pattern]
	}
}

// distinct removes the elements whose key an earlier element has.
func distinct[E any, K comparable](list []E, keyOf func(E) K) []E {
	seen := map[K]bool{}
	kept := list[:0]
	for _, element := range list {
		if key := keyOf(element); !seen[key] {
			kept, seen[key] = append(kept, element), true
		}
	}
	return kept
}
