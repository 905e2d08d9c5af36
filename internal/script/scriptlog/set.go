package scriptlog

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"maps"
	"slices"
)

// A Set collects the scripts of a file without compiling them. The zero value is empty.
type Set struct {
	bySHA map[string]entry
	loads int
	bytes int
}

type entry struct {
	text  string
	order int
}

const (
	entryBytes = 128
	// maxSetBytes bounds the memory for a damaged file. It allows for a base of the AOF, and for the
	// increment's scripts that the base has dropped already.
	maxSetBytes = 2 * MaxTotalBytes
)

// Apply makes a change.
func (s *Set) Apply(c Change) {
	switch c.Verb {
	case Load:
		s.add(c.Text)
	case Drop:
		s.remove(c.Text)
	case Flush:
		*s = Set{}
	}
}

func (s *Set) add(text string) {
	sha := fmt.Sprintf("%x", sha1.Sum([]byte(text)))
	s.remove(sha)
	if s.bytes+len(text)+entryBytes > maxSetBytes {
		return
	}
	if s.bySHA == nil {
		s.bySHA = make(map[string]entry)
	}
	s.loads++
	s.bytes += len(text) + entryBytes
	s.bySHA[sha] = entry{text, s.loads}
}

func (s *Set) remove(sha string) {
	if e, found := s.bySHA[sha]; found {
		s.bytes -= len(e.text) + entryBytes
		delete(s.bySHA, sha)
	}
}

// IsFull reports whether the set already contains more than a server can store.
func (s *Set) IsFull() bool { return s != nil && s.bytes > MaxTotalBytes }

// Texts returns the scripts in the order in which they were loaded.
func (s *Set) Texts() (texts []string) {
	for _, e := range slices.SortedFunc(maps.Values(s.bySHA), func(a, b entry) int { return cmp.Compare(a.order, b.order) }) {
		texts = append(texts, e.text)
	}
	return texts
}
