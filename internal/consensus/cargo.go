package consensus

import (
	"encoding/binary"
	"errors"
)

// A Cargo is some keys of a batch of slots, for the node that is to own them.
type Cargo struct {
	Job     string
	Since   uint64 // the entry that opened the batch, which the map of whoever is asked must have
	IsFirst bool   // what there is of an earlier attempt must go

	// Keys are packed behind the request: as JSON they take the target many times as long, while calls wait.
	Keys  []Key `json:"-"`
	Bytes int   `json:"Keys"` // of the packed keys

	// Strings are the keys that are not TATs. They are packed behind the others.
	Strings     []StringKey `json:"-"`
	StringBytes int         `json:",omitempty"` // of the packed strings
}

// A Key is one with its TAT.
type Key struct {
	Name     []byte
	TATNanos int64
}

// A StringKey is a key with any other value than a TAT.
type StringKey struct {
	Name, Value  []byte
	ExpiryMillis int64 // Unix time, or math.MaxInt64 for never
}

// ErrStringsRefused means that a target cannot keep the strings of a cargo, so trying again is
// useless. A job ends at once if Options.TakeIn returns an error that wraps it.
var ErrStringsRefused = errors.New("the target cannot keep the strings")

const tatBytes = 8

// pack returns the keys for unpack: for each the length of its name, the name and the TAT.
func pack(keys []Key) []byte {
	bytes := 0
	for _, each := range keys {
		bytes += binary.MaxVarintLen16 + len(each.Name) + tatBytes
	}
	packed := make([]byte, 0, bytes)
	for _, each := range keys {
		packed = binary.AppendUvarint(packed, uint64(len(each.Name)))
		packed = append(packed, each.Name...)
		packed = binary.LittleEndian.AppendUint64(packed, uint64(each.TATNanos))
	}
	return packed
}

var errPacked = errors.New("the keys are damaged")

// unpack returns the keys that pack was given. Their names are parts of packed.
func unpack(packed []byte) (keys []Key, err error) {
	for len(packed) > 0 {
		name, rest := cutField(packed)
		if len(rest) < tatBytes {
			return nil, errPacked
		}
		keys = append(keys, Key{name, int64(binary.LittleEndian.Uint64(rest))})
		packed = rest[tatBytes:]
	}
	return keys, nil
}

// packStrings returns the strings for unpackStrings: for each the length of its name, the name, the
// length of its value, the value and the expiry.
func packStrings(strings []StringKey) (packed []byte) {
	for _, each := range strings {
		packed = append(binary.AppendUvarint(packed, uint64(len(each.Name))), each.Name...)
		packed = append(binary.AppendUvarint(packed, uint64(len(each.Value))), each.Value...)
		packed = binary.LittleEndian.AppendUint64(packed, uint64(each.ExpiryMillis))
	}
	return packed
}

// unpackStrings returns the strings that packStrings was given. Their bytes are parts of packed.
func unpackStrings(packed []byte) (strings []StringKey, err error) {
	const expiryBytes = 8
	for len(packed) > 0 {
		name, rest := cutField(packed)
		value, rest := cutField(rest)
		if len(rest) < expiryBytes {
			return nil, errPacked
		}
		strings = append(strings, StringKey{name, value, int64(binary.LittleEndian.Uint64(rest))})
		packed = rest[expiryBytes:]
	}
	return strings, nil
}

// cutField returns the bytes that follow a length, and the rest. Both are nil if packed is damaged.
func cutField(packed []byte) (field, rest []byte) {
	length, n := binary.Uvarint(packed)
	if n <= 0 || length > uint64(len(packed)-n) {
		return nil, nil
	}
	end := n + int(length)
	return packed[n:end:end], packed[end:]
}
