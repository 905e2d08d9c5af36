package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// A node is a descriptor of a file.
type node struct {
	key, value    string
	position      string
	rule          *Rule // nil without a rate_limit or policy
	shared        bool  // all values that match have one counter
	valueToMetric bool
	hidden        bool // the value is a credential
	children      level
}

func (n *node) label() string { return Entry{n.key, n.value}.label() }

// shown returns the node's key and value as metrics and logs may show them.
func (n *node) shown() Entry {
	if n.hidden {
		return Entry{n.key, caller.CredentialHash(n.value)}
	}
	return Entry{n.key, n.value}
}

// A level is the descriptors of one list. Its zero value is empty.
type level struct {
	nodes []*node // in the order of the files
	index *index  // nil while there are at most maxUnindexed nodes, and no patterns
}

// maxUnindexed nodes are quicker to compare than to look up. Most levels of a large tree have one,
// and a map for each would cost every call some cache misses.
const maxUnindexed = 4

type index struct {
	exact    map[Entry]*node      // all nodes, by key and value as written
	patterns map[string]*patterns // the values with a *, by key
	keyed    patterns             // the nodes with a * in the key, which match "key_value"
}

func (l *level) add(n *node) error {
	if earlier := l.written(Entry{n.key, n.value}); earlier != nil {
		// The error leaves out the value, since any file may yet say that it is a credential.
		return fmt.Errorf("%s: the descriptor %q is at %s too", n.position, n.key, earlier.position)
	}
	l.nodes = append(l.nodes, n)
	switch {
	case l.index != nil:
		l.index.add(n)
	case len(l.nodes) > maxUnindexed || strings.Contains(n.label(), "*"):
		l.index = &index{exact: map[Entry]*node{}, patterns: map[string]*patterns{}}
		for _, n := range l.nodes {
			l.index.add(n)
		}
	}
	return nil
}

func (x *index) add(n *node) {
	x.exact[Entry{n.key, n.value}] = n
	switch {
	case strings.Contains(n.key, "*"):
		x.keyed.add(n.label(), n)
	case strings.Contains(n.value, "*"):
		if x.patterns[n.key] == nil {
			x.patterns[n.key] = new(patterns)
		}
		x.patterns[n.key].add(n.value, n)
	}
}

// written returns the node that has this very key and value, or nil.
func (l *level) written(e Entry) *node {
	if l.index != nil {
		return l.index.exact[e]
	}
	for _, n := range l.nodes {
		if n.value == e.Value && n.key == e.Key {
			return n
		}
	}
	return nil
}

// find returns the node that an entry meets as it is sent, or nil.
func (l *level) find(e Entry) (n *node) {
	if e.Value != "" {
		n = l.written(e)
	}
	if n == nil && l.index != nil {
		n = l.index.firstPattern(e)
	}
	if n == nil {
		n = l.written(Entry{Key: e.Key})
	}
	return n
}

func (x *index) firstPattern(e Entry) (n *node) {
	if p := x.patterns[e.Key]; p != nil {
		n = p.first(e.Value)
	}
	if n == nil && x.keyed.count > 0 {
		n = x.keyed.first(e.Key + "_" + e.Value)
	}
	return n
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
