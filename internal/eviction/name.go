package eviction

import (
	"bytes"
	"hash/maphash"
	"iter"
	"regexp"
	"strconv"
)

// This file finds the constant prefix of a key's name: its first words, as far as many keys share them.

const (
	mostNameBytes = 256
	idLetters     = 4 // that tell user17 from team17
	// commonShare is how many keys must share a prefix for it to be constant: one in so many. That bounds the
	// number of groups, whatever an outsider puts into the names.
	commonShare = 64
)

// A word is a part of a name, and the prefix that ends with it.
type word struct {
	from, end int
	prefix    uint64 // a hash of this word and all before it
	isLabel   bool   // it looks like no ID, and a colon follows
}

// nameSeed keeps an outsider from choosing a name that hashes like another limit's prefix.
var nameSeed = maphash.MakeSeed()

// words yields those of a name, from the most general to the most special. Numbers are left out, since limiters
// put the time into their keys. A word such as user123 is yielded twice: first user, and then all of it.
func words(name []byte) iter.Seq[word] {
	return func(yield func(word) bool) {
		var w word
		next := func(from, end int, isLabel bool) bool {
			w = word{from, end, w.prefix*0x9e3779b97f4a7c15 + maphash.Bytes(nameSeed, name[from:end]), isLabel}
			return yield(w)
		}
		for _, part := range partsOf(name) {
			for at := part.from; at < part.end; at++ {
				length, stem, isID := readWord(name[at:part.end], part.end == len(name))
				end := at + length
				if 0 < stem && stem < length && !next(at, at+stem, false) {
					return
				}
				isNumber := stem == 0 && !isID
				if !isNumber && !next(at, end, !isID && end < len(name) && name[end] == ':') {
					return
				}
				at = end
			}
		}
	}
}

type span struct{ from, end int }

// partsOf returns a name's parts in the order in which they are read. The libraries and cellgate put the
// caller into a hash tag and the rule after it, as in rl:{alice}:api:5/1h, so there the tag comes last.
func partsOf(name []byte) [3]span {
	name = name[:min(len(name), mostNameBytes)]
	if open := bytes.IndexByte(name, '{'); open >= 0 {
		end := open + bytes.IndexByte(name[open:], '}') + 1
		if end > open && bytes.IndexByte(name[end:], '/') >= 0 {
			return [3]span{{0, open}, {end, len(name)}, {open, end}}
		}
	}
	return [3]span{{0, len(name)}}
}

const digit, hexLetter, otherLetter = 1, 2, 4

var charTypes = func() (types [256]uint8) {
	for c := range types {
		switch lower := c | 0x20; {
		case '0' <= c && c <= '9':
			types[c] = digit
		case 'a' <= lower && lower <= 'f':
			types[c] = hexLetter
		case 'g' <= lower && lower <= 'z', c >= 0x80:
			types[c] = otherLetter
		}
	}
	return types
}()

// readWord returns the length of the first word, and whether it may end with an ID. The stem is the part
// before that ID, or the whole word. A number has no stem, and is no ID.
func readWord(text []byte, endsName bool) (length, stem int, isID bool) {
	var head, tail uint8 // the types of the letters at its start, and of the rest
	for ; stem < len(text) && charTypes[text[stem]] > digit; stem++ {
		head |= charTypes[text[stem]]
	}
	digits := 0
	for length = stem; length < len(text) && charTypes[text[length]] != 0; length++ {
		tail |= charTypes[text[length]]
		digits += int(charTypes[text[length]] & digit)
	}
	switch isLast, isHex := endsName && length == len(text), (head|tail)&otherLetter == 0; {
	case head|tail <= digit:
		return length, 0, false
	case !isLast && (digits == 0 || digits <= 2 && (!isHex || length < 4)):
		return length, length, false
	case tail == digit && (isLast || !isHex):
		return length, stem, true
	case head&otherLetter == 0:
		return length, 0, true
	}
	return length, min(stem, idLetters), true
}

// A prefixTree counts the prefixes of a sample's names, by their hash. A name adds one prefix at most, so its ID
// costs little, and the first few names with a long prefix are counted only for a part of it.
type prefixTree map[uint64]prefixNode

type prefixNode struct {
	parent  uint64 // the prefix that is a word shorter; 0 is the empty one
	keys    int32
	isLabel bool
}

// add counts a name, and returns its last prefix in the tree.
func (t prefixTree) add(name []byte) (last uint64) {
	for w := range words(name) {
		keys := t[w.prefix].keys + 1
		t[w.prefix], last = prefixNode{last, keys, w.isLabel}, w.prefix
		if keys == 1 {
			break
		}
	}
	return last
}

// constants are the prefixes that many keys share, each with its parent.
type constants map[uint64]uint64

func (t prefixTree) constants(sampledKeys int) constants {
	found := constants{}
	for prefix, node := range t {
		if int(node.keys) >= max(8, sampledKeys/commonShare) {
			found[prefix] = node.parent
		}
	}
	return found
}

// limitAt is constants.limitOf for a name whose last prefix add has returned.
func (t prefixTree) limitAt(prefix uint64, c constants) (limit uint64, hasRareLabel bool) {
	for _, isConstant := c[prefix]; prefix != 0 && !isConstant; _, isConstant = c[prefix] {
		node := t[prefix]
		prefix, hasRareLabel = node.parent, node.isLabel
	}
	return prefix, hasRareLabel
}

// limitOf returns a name's longest constant prefix, and whether a label follows that. Such a name is more
// likely of a small limit, such as api:ban:ID, than of the limit api:ID.
func (c constants) limitOf(name []byte) (limit uint64, hasRareLabel bool) {
	for w := range words(name) {
		if _, isConstant := c[w.prefix]; !isConstant {
			return limit, w.isLabel
		}
		limit = w.prefix
	}
	return limit, false
}

var (
	// harmless matches the words that can be no secret: those with up to two digits, and those like shop365.
	harmless = regexp.MustCompile(`^(\D*\d?\D*\d?\D*|\D+\d{3,4})$`)
	hidden   = regexp.MustCompile(`\*[[:punct:] ]*\*`)
)

// Pattern describes the keys in the limit of one, such as "nonce:*" with its quotes, or returns "". It shows
// only words that many keys have, since a name can be a secret.
func (c *Census) Pattern(key []byte) string {
	masked := bytes.Clone(key)
	for i, char := range masked {
		if charTypes[char] != 0 || i >= mostNameBytes {
			masked[i] = '*'
		}
	}
	hasPrefix := false
	for w := range words(key) {
		if _, isConstant := c.constants[w.prefix]; !isConstant {
			break
		}
		hasPrefix = true
		if harmless.Match(key[w.from:w.end]) {
			copy(masked[w.from:], key[w.from:w.end])
		}
	}
	if !hasPrefix {
		return ""
	}
	return strconv.QuoteToASCII(hidden.ReplaceAllString(string(masked), "*"))
}
