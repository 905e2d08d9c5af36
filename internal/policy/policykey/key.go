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
