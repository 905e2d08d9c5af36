package rules

import (
	"fmt"
	"slices"
	"strings"
)

// A node is a descriptor of a file.
type node struct {
	key, value    string
	position      string
	rule          *Rule // nil without a rate_limit
	shared        bool  // all values that match have one counter
	valueToMetric bool
	children      level
}

func (n *node) label() string { return Entry{n.key, n.value}.label() }

// A level is the descriptors of one list. Its zero value is empty.
type level struct {
	nodes    []*node              // in the order of the files
	exact    map[Entry]*node      // all nodes, by key and value as written
	patterns map[string]*patterns // the values with a *, by key
	keyed    patterns             // the nodes with a * in the key, which match "key_value"
}

func (l *level) add(n *node) error {
	e := Entry{n.key, n.value}
	if earlier := l.exact[e]; earlier != nil {
		return fmt.Errorf("%s: the descriptor %q is at %s too", n.position, n.label(), earlier.position)
	}
	if l.exact == nil {
		l.exact, l.patterns = map[Entry]*node{}, map[string]*patterns{}
	}
	l.nodes, l.exact[e] = append(l.nodes, n), n
	switch {
	case strings.Contains(n.key, "*"):
		l.keyed.add(n.label(), n)
	case strings.Contains(n.value, "*"):
		if l.patterns[n.key] == nil {
			l.patterns[n.key] = new(patterns)
		}
		l.patterns[n.key].add(n.value, n)
	}
	return nil
}

// find returns the node that an entry meets, or nil.
func (l *level) find(e Entry) *node {
	if n := l.exact[e]; n != nil && e.Value != "" {
		return n
	}
	if p := l.patterns[e.Key]; p != nil {
		if n := p.first(e.Value); n != nil {
			return n
		}
	}
	if l.keyed.count > 0 {
		if n := l.keyed.first(e.Key + "_" + e.Value); n != nil {
			return n
		}
	}
	return l.exact[Entry{Key: e.Key}]
}

// walk calls yield for the rules of the level and of all below it, until it returns false.
func (l *level) walk(yield func(*Rule) bool) bool {
	for _, n := range l.nodes {
		if n.rule != nil && !yield(n.rule) || !n.children.walk(yield) {
			return false
		}
	}
	return true
}

// patterns finds the first of many patterns that a text matches. They are indexed by what stands
// before the first * and after the last, so a text is compared with only a few.
type patterns struct {
	count   int
	lengths [][2]int // of those two ends, each pair once
	byEnds  map[[2]string][]candidate
}

type candidate struct {
	glob  glob
	order int
	node  *node
}

func (p *patterns) add(text string, n *node) {
	g := newGlob(text)
	ends := [2]string{g[0], g[len(g)-1]}
	if lengths := [2]int{len(ends[0]), len(ends[1])}; !slices.Contains(p.lengths, lengths) {
		p.lengths = append(p.lengths, lengths)
	}
	if p.byEnds == nil {
		p.byEnds = map[[2]string][]candidate{}
	}
	p.byEnds[ends] = append(p.byEnds[ends], candidate{g, p.count, n})
	p.count++
}

func (p *patterns) first(text string) *node {
	best := candidate{order: p.count}
	for _, length := range p.lengths {
		if length[0]+length[1] > len(text) {
			continue
		}
		for _, c := range p.byEnds[[2]string{text[:length[0]], text[len(text)-length[1]:]}] {
			if c.order > best.order {
				break
			}
			if c.glob.matches(text) {
				best = c
			}
		}
	}
	return best.node
}

// A glob is the parts of a pattern between its stars, each of which stands for any text.
type glob []string

func newGlob(pattern string) glob { return strings.Split(pattern, "*") }

func (g glob) matches(text string) bool {
	text, ok := strings.CutPrefix(text, g[0])
	if len(g) == 1 {
		return ok && text == ""
	}
	for _, part := range g[1 : len(g)-1] {
		if ok {
			_, text, ok = strings.Cut(text, part)
		}
	}
	return ok && strings.HasSuffix(text, g[len(g)-1])
}
