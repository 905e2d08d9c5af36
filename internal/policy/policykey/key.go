package policykey

import "bytes"

// Start is what every key of an identity begins with.
const Start = "cl:{"

// Prefix returns the part of a key that names its identity, or nil for a key of no identity.
func Prefix(key []byte) []byte {
	if !bytes.HasPrefix(key, []byte(Start)) {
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

// hasTimeOfDay reports whether a shape is that of a month such as w/month:15T18:30.
func hasTimeOfDay(shape []byte) bool { return bytes.Count(shape, []byte(":")) > 1 }

// Split takes apart the suffix of a counter, :policy:limit:shape, or of a ban, :policy:ban. For a ban,
// limit and shape are nil. ok is false for any other suffix.
func Split(suffix []byte) (policy, limit, shape []byte, ok bool) {
	rest, ok := bytes.CutPrefix(suffix, []byte(":"))
	policy, rest, _ = bytes.Cut(rest, []byte(":"))
	if ok && string(rest) == "ban" {
		return policy, nil, nil, true
	}
	limit, shape, _ = bytes.Cut(rest, []byte(":"))
	return policy, limit, shape, ok && bytes.IndexByte(shape, '/') > 0
}

// maxCounterBytes is above the length of any counter's key: the prefix of a caller in hex, and a suffix.
const maxCounterBytes = 1 << 10

// Stem returns the key of a counter without its shape, as cl:{acme}:api:month: is of cl:{acme}:api:month:w/month. So all
// counters of one caller and limit have the same. It returns any other key whole.
func Stem(key []byte) []byte {
	if len(key) <= len(Start) || string(key[:len(Start)]) != Start || len(key) > maxCounterBytes {
		return key
	}
	if key[len(key)-1] == '}' { // the key of assignments, which every call hashes
		return key
	}
	// Tables hash the keys that they move, so this takes one pass where Split would take four.
	colons := 0
	for i := len(Prefix(key)); 0 < i && i < len(key); i++ {
		if key[i] != ':' {
			continue
		}
		if colons++; colons == 3 && bytes.IndexByte(key[i+1:], '/') > 0 {
			return key[:i+1]
		}
	}
	return key
}
