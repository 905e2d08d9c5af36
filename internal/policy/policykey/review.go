package policykey

import "maps"

// This file lets a set forget the suffixes of earlier policy files, once no key has them any more.

// reviewSlack is by how many suffixes a set may grow, beyond twice the last review's result, before the
// next review. So many take about 100 KB. The few edits of most servers never cost a walk over the keys.
const reviewSlack = 1024

// BeginReview begins a review if the set has grown enough since the last one, and reports whether it has.
// A suffix stays only if Add, Offer or Confirm is given it before EndReview.
func (s *Suffixes) BeginReview() bool {
	if s.InReview() || len(s.has) <= 2*s.kept+reviewSlack {
		return false
	}
	s.doubted = maps.Clone(s.has)
	return true
}

// InReview reports whether a review is under way.
func (s *Suffixes) InReview() bool { return s.doubted != nil }

// Confirm keeps a key's suffix beyond the review, if the set has that suffix.
func (s *Suffixes) Confirm(key []byte) {
	if s.InReview() {
		delete(s.doubted, string(key[len(Prefix(key)):]))
	}
}

// EndReview drops the suffixes that have not been in use since BeginReview.
func (s *Suffixes) EndReview() {
	byPolicy, doubted := s.byPolicy, s.doubted
	s.has, s.byPolicy, s.doubted = nil, nil, nil // new maps, since a map keeps its memory
	for _, suffixes := range byPolicy {
		for _, suffix := range suffixes {
			if !doubted[suffix] {
				s.Add(suffix)
			}
		}
	}
	s.kept = len(s.has)
}
