package policy

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"sync"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/notation"
	"github.com/cellserver/cellserver/internal/slot"
)

const (
	keyStart = "cl:{"
	// maxPlainBytes is the length of the longest identity that can be read from its keys.
	maxPlainBytes = 256
)

func isPlain(id []byte) bool {
	return len(id) > 0 && len(id) <= maxPlainBytes && bytes.IndexByte(id, '}') < 0
}

// slotTags has, for each slot, the first word of three letters or digits that lies in it.
var slotTags = sync.OnceValue(func() *[slot.Count][3]byte {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	const base = len(digits)
	tags := new([slot.Count][3]byte)
	for n := base*base*base - 1; n >= 0; n-- {
		tag := [3]byte{digits[n/base/base], digits[n/base%base], digits[n%base]}
		tags[slot.Of(tag[:])] = tag
	}
	return tags
})

// Tag returns the hash tag of an identity's keys. As a key it has their shard, and the identity's slot.
func Tag(id []byte) []byte {
	if isPlain(id) {
		return id
	}
	return slotTags()[slot.Of(id)][:]
}

// AppendPrefix appends what all keys of an identity begin with, which is the key of its assignments.
func AppendPrefix(b, id []byte) []byte {
	b = append(b, keyStart...)
	if isPlain(id) {
		return append(append(b, id...), '}')
	}
	b = append(append(b, Tag(id)...), '}')
	if len(id) <= maxPlainBytes {
		return append(hex.AppendEncode(append(b, '['), id), ']')
	}
	sum := sha256.Sum256(id)
	return append(hex.AppendEncode(append(b, '('), sum[:24]), ')')
}

// Prefix returns the part of a key that AppendPrefix has made, or nil for a key of no identity.
func Prefix(key []byte) []byte {
	if !bytes.HasPrefix(key, []byte(keyStart)) {
		return nil
	}
	end := bytes.IndexByte(key, '}') + 1
	if 0 < end && end < len(key) && (key[end] == '[' || key[end] == '(') {
		end += bytes.IndexAny(key[end:], "])") + 1
	}
	if end == 0 || end < len(key) && key[end] != ':' {
		return nil
	}
	return key[:end]
}

// Identity tells whose counter a key is. It fails for any other key, and for a long identity.
func Identity(key []byte) (id []byte, policyName, limitName string, ok bool) {
	prefix := Prefix(key)
	names := bytes.SplitN(key[len(prefix):], []byte(":"), 4)
	if prefix == nil || len(names) < 4 {
		return nil, "", "", false
	}
	id, encoded, _ := bytes.Cut(prefix[len(keyStart):], []byte("}"))
	if len(encoded) > 0 {
		id, _ = hex.AppendDecode([]byte{}, encoded[1:len(encoded)-1]) // a fault shows below
	}
	if !bytes.Equal(AppendPrefix(nil, id), prefix) {
		return nil, "", "", false
	}
	return id, string(names[1]), string(names[2]), true
}

var kindLetters = [...]string{gcra.Fixed: "w", gcra.Sliding: "s", gcra.Log: "l"}

// shapeOf returns the part of a counter's key that depends on its rule: what gives the state its meaning.
func shapeOf(r notation.Rule) string {
	if r.Window {
		return kindLetters[r.Kind] + "/" + r.PeriodString()
	}
	return strconv.FormatInt(r.Count, 10) + "/" + r.PeriodString()
}
