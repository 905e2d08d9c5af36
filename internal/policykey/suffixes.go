package policykey

const (
	// MaxSuffixes is above the number of lines in the largest policy file. Trying them all takes a few
	// milliseconds, and they take a few megabytes.
	MaxSuffixes = 1 << 15
	// maxSuffixBytes is above what the longest names, period and time zone come to.
	maxSuffixBytes = 320
)

// Suffixes is a set of the suffixes of counters and bans. The zero Suffixes is empty.
type Suffixes struct {
	has        map[string]bool
	byPolicy   map[string][]string
	incomplete bool
	hasEmpty   bool
	zones      map[string]bool
	newZones   []string
}

// AddKey adds the suffix of a key, if that is a counter or a ban. For most other keys it costs one
// comparison.
func (s *Suffixes) AddKey(key []byte) {
	if len(key) > len(Start) && string(key[:len(Start)]) == Start {
		s.addKey(key)
	}
}

func (s *Suffixes) addKey(key []byte) {
	prefix := Prefix(key)
	suffix := key[len(prefix):]
	s.hasEmpty = s.hasEmpty || len(suffix) == 0
	if prefix == nil || len(suffix) == 0 || len(suffix) > maxSuffixBytes || s.has[string(suffix)] {
		return
	}
	if _, _, _, ok := Split(suffix); ok {
		s.Add(string(suffix))
	}
}

// Add adds a suffix that Split accepts.
func (s *Suffixes) Add(suffix string) {
	if s.has[suffix] {
		return
	}
	switch s.addZone(zoneOf(suffix)); {
	case len(s.has) == MaxSuffixes:
		s.incomplete = true
		return
	case s.has == nil:
		s.has, s.byPolicy = map[string]bool{}, map[string][]string{}
	}
	policy, _, _, _ := Split([]byte(suffix))
	s.has[suffix], s.byPolicy[string(policy)] = true, append(s.byPolicy[string(policy)], suffix)
}

// AddAll adds those of another set.
func (s *Suffixes) AddAll(other *Suffixes) {
	s.incomplete, s.hasEmpty = s.incomplete || other.incomplete, s.hasEmpty || other.hasEmpty
	other.Each("", s.Add)
	for name := range other.zones {
		s.addZone(name)
	}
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

// HasSeenAssignments reports whether AddKey was given a key without a suffix, which is where an
// identity's assignments are.
func (s *Suffixes) HasSeenAssignments() bool { return s.hasEmpty }

// IsIncomplete reports whether a suffix was left out because the set was full.
func (s *Suffixes) IsIncomplete() bool { return s.incomplete }
