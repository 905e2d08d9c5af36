package policykey

import "strings"

const (
	// MaxSuffixes is the size from which a set takes no more offers. So many take a few megabytes.
	MaxSuffixes = 1 << 15
	// maxOffered is the same for one policy. So many take a few microseconds to try.
	maxOffered = 64
	// maxSuffixBytes is above what the longest names, period and time zone come to.
	maxSuffixBytes = 320
)

// Suffixes is a set of the suffixes of counters and bans. The zero Suffixes is empty.
type Suffixes struct {
	has      map[string]bool
	byPolicy map[string][]string
	hasEmpty bool
	hasState bool // a suffix is that of a sliding counter or a log

	doubted map[string]bool // what the review has not seen in use yet; nil: there is no review
	kept    int             // suffixes after the last review
}

// Offer adds the suffix of a counter or a ban, if there is room. It returns true if there is none, so
// that the caller must remember the key in another way. For most other keys it costs one comparison.
func (s *Suffixes) Offer(key []byte) (isLeftOut bool) {
	return len(key) > len(Start) && string(key[:len(Start)]) == Start && s.offer(key)
}

func (s *Suffixes) offer(key []byte) (isLeftOut bool) {
	prefix := Prefix(key)
	suffix := key[len(prefix):]
	s.hasEmpty = s.hasEmpty || len(suffix) == 0
	if prefix == nil || len(suffix) == 0 || len(suffix) > maxSuffixBytes {
		return false
	}
	if s.has[string(suffix)] {
		s.Confirm(key)
		return false
	}
	policy, _, shape, ok := Split(suffix)
	if !ok {
		return false
	}
	// Hardly two callers' months begin at the same second, so such a suffix would only crowd out others.
	if !hasTimeOfDay(shape) && len(s.has) < MaxSuffixes && len(s.byPolicy[string(policy)]) < maxOffered {
		s.Add(string(suffix))
		return false
	}
	s.noteKind(string(suffix))
	return true
}

// Has reports whether the set has a suffix, and will still have it after a review that is under way.
func (s *Suffixes) Has(suffix string) bool { return s.has[suffix] && !s.doubted[suffix] }

// Add adds a suffix that Split accepts, however many there are. It is for those of the policy file.
func (s *Suffixes) Add(suffix string) {
	if s.has[suffix] {
		delete(s.doubted, suffix)
		return
	}
	suffix = strings.Clone(suffix) // that of a limit shares its memory with the limit's reply
	s.noteKind(suffix)
	if s.has == nil {
		s.has, s.byPolicy = map[string]bool{}, map[string][]string{}
	}
	policy, _, _, _ := Split([]byte(suffix))
	s.has[suffix], s.byPolicy[string(policy)] = true, append(s.byPolicy[string(policy)], suffix)
}

// AddAll adds those of another set.
func (s *Suffixes) AddAll(other *Suffixes) {
	s.hasEmpty, s.hasState = s.hasEmpty || other.hasEmpty, s.hasState || other.hasState
	other.Each("", s.Add)
}

// Each visits the suffixes of one policy, or of all if policy is "", in no particular order.
func (s *Suffixes) Each(policy string, visit func(suffix string)) {
	if policy == "" {
		for suffix := range s.has {
			visit(suffix)
		}
		return
	}
	for _, suffix := range s.byPolicy[policy] {
		visit(suffix)
	}
}

// HasSeenAssignments reports whether Offer was given a key without a suffix, which is where an
// identity's assignments are.
func (s *Suffixes) HasSeenAssignments() bool { return s.hasEmpty }

func (s *Suffixes) noteKind(suffix string) {
	s.hasState = s.hasState || strings.Contains(suffix, ":s/") || strings.Contains(suffix, ":l/")
}

// HasSeenStates reports whether any suffix was that of a counter which is not a TAT, even one for which there was no room.
func (s *Suffixes) HasSeenStates() bool { return s.hasState }
