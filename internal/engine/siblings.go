package engine

import (
	"bytes"
	"errors"

	"github.com/cellserver/cellserver/internal/policy/policykey"
)

// This file finds the siblings of a policy's counter: the keys of the same caller and limit under other rules. On a server
// with policies they all have one hash, so they lie where the lookup of the counter has just been.

// A SiblingMode says what a decision does about the siblings of a counter that is not live.
type SiblingMode bool

// The modes.
const (
	IgnoreSiblings SiblingMode = false
	StopAtSiblings SiblingMode = true // it fails with ErrSibling
)

// ErrSibling says that a call was not decided, because a sibling may have the usage of one of its limits.
var ErrSibling = errors.New("ERR the counter has a sibling")

// EachSibling visits the live keys that have a counter's stem, and so the counter too if it is live. A bucket's siblings
// that are not TATs may be left out. visit must not use the engine.
func (e *Engine) EachSibling(key *Key, isWindow bool, visit func(key []byte)) {
	each := func(sibling []byte, _ int64, _ []byte) { visit(sibling) }
	e.databases[key.DB].EachWith(key.place, key.Hash, e.now, each)
	if isWindow && e.suffixes.HasSeenStates() && e.hasStrings(key.DB) {
		e.strings[key.DB].EachWith(key.Hash, e.stringClock(), each)
	}
}

func (e *Engine) hasSibling(r *Request) (has bool) {
	e.EachSibling(&r.Key, r.Limit.Window, func([]byte) { has = true })
	return has
}

// HasOnlySiblings reports whether a request's counter is not live, and one of its siblings is.
func (e *Engine) HasOnlySiblings(r *Request) bool { return !e.Live(r.Key) && e.hasSibling(r) }

// A segment cannot split keys with one hash, so those of a stem may take only so many bytes, and each counts as
// leastSiblingBytes or more. That is 512 keys. The server itself leaves about one for each rule that a caller has had, and usually one in all.
const mostSiblingBytes, leastSiblingBytes = 128 << 10, 256

// boundSiblings deletes siblings of a key that is about to be stored, if a client has put too many into its table.
func (e *Engine) boundSiblings(key *Key, isTAT bool) {
	if !e.hasher.IsByStem() || len(policykey.Stem(key.Bytes)) == len(key.Bytes) {
		return
	}
	var excess [][]byte
	total := 0
	weigh := func(sibling []byte, _ int64, data []byte) {
		if bytes.Equal(sibling, key.Bytes) {
			return
		}
		if total += max(leastSiblingBytes, len(sibling)+len(data)); total > mostSiblingBytes {
			excess = append(excess, bytes.Clone(sibling))
		}
	}
	if isTAT {
		e.databases[key.DB].EachWith(key.place, key.Hash, e.now, weigh)
	} else if e.hasStrings(key.DB) {
		e.strings[key.DB].EachWith(key.Hash, e.stringClock(), weigh)
	}
	for _, sibling := range excess {
		e.Delete(Key{DB: key.DB, Hash: key.Hash, Bytes: sibling})
	}
}
