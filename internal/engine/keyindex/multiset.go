package keyindex

import (
	"iter"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/cellserver/cellserver/internal/sys/prefetch"
)

// leafEntries bounds what an insertion moves within a leaf, to 1 KiB.
const leafEntries = 127

type leaf struct {
	n       int
	entries [leafEntries]uint64
}

func (l *leaf) all() []uint64 { return l.entries[:l.n] }

// load fetches all of a leaf at once. A search would wait for one cache line after the other.
func (l *leaf) load() {
	const lineBytes = 64
	var lines [unsafe.Sizeof(*l) / lineBytes]unsafe.Pointer
	for i := range lines {
		lines[i] = unsafe.Add(unsafe.Pointer(l), i*lineBytes)
	}
	prefetch.All(lines[:])
}

// A Multiset is a sorted list of numbers, at about 12 bytes each. It is a B-tree of two levels. The
// zero Multiset is empty.
type Multiset struct {
	leaves []*leaf  // none is empty
	lasts  []uint64 // the last entry of each
	n      int
	spare  *leaf // so that a set which keeps becoming empty allocates nothing
}

// Len returns the number of entries.
func (m *Multiset) Len() int { return m.n }

// Bytes returns how much memory the entries use.
func (m *Multiset) Bytes() int { return len(m.leaves) * (leafEntries + 3) * 8 }

// countBelow returns how many of the sorted numbers are less than x. Entries are hashes, so a search
// that branches on them would be mispredicted at every second step.
func countBelow(sorted []uint64, x uint64) (count int) {
	for n := len(sorted); n > 0; n /= 2 {
		_, isLess := bits.Sub64(sorted[count+n/2], x, 0)
		count += (n - n/2) & -int(isLess)
	}
	return count
}

// Add adds x, even if the set has it already.
func (m *Multiset) Add(x uint64) {
	if m.n == 0 {
		m.insertLeaf(0, x)
	}
	i := min(countBelow(m.lasts, x), len(m.lasts)-1)
	m.leaves[i].load()
	if m.leaves[i].n == leafEntries {
		m.split(i)
		if x > m.lasts[i] {
			i++
		}
	}
	l := m.leaves[i]
	at := countBelow(l.all(), x)
	copy(l.entries[at+1:], l.entries[at:l.n])
	l.entries[at] = x
	l.n++
	m.n++
	m.lasts[i] = max(m.lasts[i], x)
}

func (m *Multiset) split(i int) {
	lower, upper := m.leaves[i], m.insertLeaf(i+1, m.lasts[i])
	upper.n = copy(upper.entries[:], lower.entries[leafEntries/2:])
	lower.n = leafEntries / 2
	m.lasts[i] = lower.entries[lower.n-1]
}

func (m *Multiset) insertLeaf(i int, last uint64) *leaf {
	l := m.spare
	if l == nil {
		l = new(leaf)
	}
	l.n, m.spare = 0, nil
	m.leaves, m.lasts = slices.Insert(m.leaves, i, l), slices.Insert(m.lasts, i, last)
	return l
}

// Remove removes x once, if the set has it.
func (m *Multiset) Remove(x uint64) {
	i := countBelow(m.lasts, x)
	if i == len(m.lasts) {
		return
	}
	l := m.leaves[i]
	l.load()
	at := countBelow(l.all(), x)
	if l.entries[at] != x {
		return
	}
	copy(l.entries[at:], l.entries[at+1:l.n])
	l.n--
	m.n--
	if l.n == 0 {
		m.removeLeaf(i)
		return
	}
	m.lasts[i] = l.entries[l.n-1]
	if l.n < leafEntries/2 && l.n%8 == 0 { // a look at the neighbours misses the cache
		m.merge(i)
		m.merge(i - 1)
	}
}

// merge joins a leaf with the next, if the result is not about to be split again.
func (m *Multiset) merge(i int) {
	if i < 0 || i+1 >= len(m.leaves) || m.leaves[i].n+m.leaves[i+1].n > leafEntries*7/8 {
		return
	}
	l := m.leaves[i]
	l.n += copy(l.entries[l.n:], m.leaves[i+1].all())
	m.lasts[i] = m.lasts[i+1]
	m.removeLeaf(i + 1)
}

func (m *Multiset) removeLeaf(i int) {
	m.spare = m.leaves[i]
	m.leaves, m.lasts = slices.Delete(m.leaves, i, i+1), slices.Delete(m.lasts, i, i+1)
}

// From returns the entries from x on, in order. The set must not change meanwhile.
func (m *Multiset) From(x uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, l := range m.leaves[countBelow(m.lasts, x):] {
			for _, entry := range l.all()[countBelow(l.all(), x):] {
				if !yield(entry) {
					return
				}
			}
		}
	}
}

// Next returns the least entry from x on.
func (m *Multiset) Next(x uint64) (entry uint64, found bool) {
	for entry := range m.From(x) {
		return entry, true
	}
	return 0, false
}

// Draw returns the entry that a random number chooses. The set must not be empty.
func (m *Multiset) Draw(random uint64) uint64 {
	i, rest := bits.Mul64(random, uint64(len(m.leaves)))
	at, _ := bits.Mul64(rest, uint64(m.leaves[i].n))
	return m.leaves[i].entries[at]
}
