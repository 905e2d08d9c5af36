package rules

import (
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/httproute"
)

// otherValues returns the values that an entry has at a level of the rules besides its own, because
// the request can be read in other ways.
//
// One is the value that all spellings have in common, so that they count together: /login for /LOGIN/.
// It cannot replace the entry's own value, whose stored key must stay. The others lead to each further
// descriptor that some reading meets.
func (d *Domain) otherValues(s *entrySource, l *level, req *request) []string {
	if !s.hasSpellings() {
		return nil
	}
	r := req.read(s.part)
	values := []string{r.decoded[0]}
	if values[0] == "" && s.header != "" {
		return nil
	}
	met := []*node{d.hashed.find(l, Entry{s.key, values[0]})}
	add := func(value string, always bool) {
		n := d.hashed.find(l, Entry{s.key, value})
		if !slices.Contains(values, value) && (always || !slices.Contains(met, n)) {
			values, met = append(values, value), append(met, n)
		}
	}
	if !s.exact {
		folded := d.Check.fold(l, s)
		for _, text := range r.decoded {
			if s.from == "path" {
				text = httproute.Clean(text)
			}
			add(folded.respell(text), true)
		}
		for _, text := range r.decoded {
			add(folded.respell(text), false)
		}
	}
	for _, text := range r.all {
		add(text, false)
	}
	return values[1:]
}

// A foldedLevel finds the value that a level of the rules has for any spelling of it.
type foldedLevel struct {
	source  *entrySource
	level   level
	written map[*node]int // the index in from of each node of level
	from    *level
}

// fold returns the foldedLevel for an entry, which is made when it is first needed.
func (c *CheckSection) fold(l *level, s *entrySource) *foldedLevel {
	type place struct {
		*level
		part
		key string
	}
	at := place{l, s.part, s.key}
	if f, ok := c.folded.Load(at); ok {
		return f.(*foldedLevel)
	}
	f := &foldedLevel{source: s, from: l, written: map[*node]int{}}
	for i, n := range l.nodes {
		if n.key != s.key || n.value == "" {
			continue
		}
		value := n.value
		if s.from == "path" {
			value = httproute.Decode(value)
		}
		twin := &node{key: n.key, value: s.fold(value)}
		// Of values that fold to the same, the first counts.
		if strings.Count(twin.value, "*") == strings.Count(n.value, "*") && f.level.add(twin) == nil {
			f.written[twin] = i
		}
	}
	c.folded.Store(at, f)
	return f
}

// respell folds a text, and writes what a rule's value matches of it as that value has it. With the
// value /Users/*, /USERS/Ada/ becomes /Users/ada.
func (f *foldedLevel) respell(text string) string {
	variants := f.source.variants(f.source.fold(text))
	var best *node
	text = variants[0]
	for _, variant := range variants {
		if n := f.level.find(Entry{f.source.key, variant}); n != nil && (best == nil || f.rank(n) < f.rank(best)) {
			best, text = n, variant
		}
	}
	if best == nil {
		return text
	}
	written := f.from.nodes[f.written[best]].value
	if written == best.value {
		return text
	}
	from, to := newGlob(best.value), newGlob(written)
	if len(from) == 1 {
		return written
	}
	last := len(from) - 1
	respelled, rest := to[0], text[len(from[0]):len(text)-len(from[last])]
	for i := 1; i < last; i++ {
		var star string
		star, rest, _ = strings.Cut(rest, from[i])
		respelled += star + to[i]
	}
	return respelled + rest + to[last]
}

// rank orders nodes as a match does: plain values first, then patterns in the order of the file.
func (f *foldedLevel) rank(n *node) int {
	if !strings.Contains(n.value, "*") {
		return -1
	}
	return f.written[n]
}
