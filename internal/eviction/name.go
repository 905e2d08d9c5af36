package eviction

import (
	"regexp"
	"strconv"
)

// This file finds the constant beginning of a key's name.

const (
	nameWords     = 8
	mostNameBytes = 128
	idLetters     = 4 // that tell user17 from team17
)

// A name has a hash for each beginning of a key's name, word by word, and then zeros. The low byte of
// each is the separator after the word.
type name [nameWords]uint32

// read takes the words of a key up to the first that looks like an id, or up to so many, and returns where
// the last one ends. Numbers are left out, since limiters put the time into their keys.
func (n *name) read(key []byte, words int) (end int) {
	*n, key = name{}, key[:min(len(key), mostNameBytes)]
	hash := uint32(1)
	for at, i := 0, 0; at < len(key) && i < words; at++ {
		from := at
		length, kept, isID := readWord(key[at:])
		at += length
		if kept > 0 {
			end = from + kept
			for _, c := range key[from:end] {
				hash = (hash ^ uint32(c)) * 16777619 // FNV-1a
			}
			n[i] = hash*0x9e3779b1&^0xff | 0x80
			if !isID {
				n[i], end = n[i]|uint32(key[at]), at+1
			}
			i++
		}
		if isID {
			break
		}
	}
	return end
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

// readWord returns the length of the first word, unless that is an id, and how many of its bytes may be constant.
func readWord(text []byte) (length, kept int, isID bool) {
	var head, tail uint8 // the types of the letters at its start, and of the rest
	for ; kept < len(text) && charTypes[text[kept]] > digit; kept++ {
		head |= charTypes[text[kept]]
	}
	digits := 0
	for length = kept; length < len(text) && charTypes[text[length]] != 0; length++ {
		tail |= charTypes[text[length]]
		digits += int(charTypes[text[length]] & digit)
		if digits > 2 && tail != digit {
			break // it is an id, however it goes on
		}
	}
	switch isLast, isHex := length == len(text), (head|tail)&otherLetter == 0; {
	case head|tail <= digit:
		return length, 0, false
	case !isLast && (digits == 0 || digits <= 2 && (!isHex || length < 4)):
		return length, length, false
	case tail == digit && (isLast || !isHex):
		return length, kept, true
	case head&otherLetter == 0:
		return length, 0, true
	}
	return length, min(kept, idLetters), true
}

// commonShare is how many keys must share a beginning for it to make a group: one in so many. That bounds
// the number of groups, whatever an outsider puts into the names.
const commonShare = 64

// beginnings counts those of a sample's names, by their hash.
type beginnings struct {
	counts [4096]uint8
	least  uint8 // of a common one
}

func (b *beginnings) count(keys []Key) {
	b.least = uint8(min(max(8, len(keys)/commonShare), 255))
	for i := range keys {
		for _, hash := range keys[i].name {
			if count := &b.counts[hash>>20]; hash != 0 && *count < 255 {
				*count++
			}
		}
	}
}

// common returns a hash of the common beginning of a name, and its number of words. Names that go on
// with a rare word are kept apart from those that go on with an id.
func (b *beginnings) common(n *name) (hash uint32, words int) {
	for ; words < nameWords && n[words] != 0; words++ {
		if b.counts[n[words]>>20] < b.least {
			return hash + n[words]&0xff, words
		}
		hash = n[words]
	}
	return hash, words
}

var numbers = regexp.MustCompile(`\d{3,}|\b\d+\b`)

// Pattern describes the keys in the group of one, such as "nonce:*" with its quotes, or returns "". It shows
// only words that many keys have, since a name can be a secret.
func (c *Census) Pattern(key []byte) string {
	var n name
	n.read(key, nameWords)
	if _, words := c.beginnings.common(&n); words > 0 {
		return strconv.QuoteToASCII(numbers.ReplaceAllString(string(key[:n.read(key, words)]), "*") + "*")
	}
	return ""
}
