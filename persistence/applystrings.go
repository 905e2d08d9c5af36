package persistence

import (
	"bytes"
	"math"
	"strconv"

	"github.com/cellserver/cellserver/resp"
)

// This file applies the commands on strings that only a Redis sends. They have succeeded at the source,
// so their conditions need no check.

// current returns what the source has in a key. The value is valid until the next call.
func (a *Applier) current(db int, key []byte) knownString {
	if len(key) > MaxKeyBytes {
		return knownString{expiryMillis: NoExpiry}
	}
	a.Shadow.source = redisSource // no command of a cellserver depends on the key's value
	if known := a.Shadow.find(db, key); known.exists {
		return known
	}
	if value, expiryMillis, found := a.Sink.LookupString(db, key); found {
		return knownString{value: value, expiryMillis: expiryMillis, exists: true}
	}
	return knownString{expiryMillis: NoExpiry}
}

// keepsPlain reports whether the sink keeps strings whatever they hold.
func (a *Applier) keepsPlain() bool { return keeps(a.Sink, nil) }

func (a *Applier) setPlain(words [][]byte, at Times) (Outcome, error) {
	return a.setPairs(words[1:3], nil, at)
}

func (a *Applier) mset(words [][]byte, at Times) (Outcome, error) {
	return a.setPairs(words[1:], nil, at)
}

// msetex handles MSETEX count key value [key value ...] [options].
func (a *Applier) msetex(words [][]byte, at Times) (Outcome, error) {
	count, ok := resp.ParseRedisInt(words[1])
	if !ok || count < 1 || count > int64(len(words)-2)/2 {
		return Unknown, nil
	}
	return a.setPairs(words[2:2+2*count], words[2+2*count:], at)
}

// setPairs is SET with the same options for several keys. The outcome is that of a pair that was
// left out, if there is one.
func (a *Applier) setPairs(pairs, options [][]byte, at Times) (outcome Outcome, err error) {
	for ; len(pairs) >= 2 && err == nil; pairs = pairs[2:] {
		key, value := pairs[0], pairs[1]
		one := Unknown
		if a.keepsPlain() || keeps(a.Sink, value) {
			one, err = a.store(key, value, a.expiryOfSet(key, options, at), at)
		} else {
			a.lose(key)
		}
		if one == LongKey {
			a.longKey = key
		}
		outcome = max(outcome, one)
	}
	return outcome, err
}

// An edit returns what a command makes of a value, which it may overwrite; false if it cannot tell.
// A result of more than MaxStringBytes need not be complete.
type edit func(value []byte, exists bool, words [][]byte) ([]byte, bool)

// change applies a command that edits a value and leaves its expiry.
func change(edit edit) func(*Applier, [][]byte, Times) (Outcome, error) {
	return func(a *Applier, words [][]byte, at Times) (Outcome, error) {
		if old := a.current(a.db, words[1]); a.keepsPlain() && !old.leftOut {
			if value, ok := edit(append(a.edited[:0], old.value...), old.exists, words); ok {
				a.edited = value
				a.Shadow.edits.Add(1)
				return a.store(words[1], value, old.expiryMillis, at)
			}
		}
		a.lose(words[1])
		return Unknown, nil
	}
}

// changePart is change for a command that also succeeds on strings too long to be kept.
func changePart(edit edit) func(*Applier, [][]byte, Times) (Outcome, error) {
	apply := change(edit)
	return func(a *Applier, words [][]byte, at Times) (Outcome, error) {
		if a.Shadow.incomplete && !a.current(a.db, words[1]).exists {
			a.lose(words[1])
			return Unknown, nil
		}
		return apply(a, words, at)
	}
}

// addTo is INCR or INCRBY, or with the sign -1 DECR or DECRBY.
func addTo(sign int64) edit {
	return func(value []byte, exists bool, words [][]byte) ([]byte, bool) {
		n, by, ok := int64(0), int64(1), true
		if exists {
			n, ok = resp.ParseRedisInt(value)
		}
		if ok && len(words) > 2 {
			by, ok = resp.ParseRedisInt(words[2])
		}
		if !ok || sign < 0 && by == math.MinInt64 {
			return nil, false
		}
		sum := n + sign*by
		return strconv.AppendInt(value[:0], sum, 10), sum < n == (sign*by < 0)
	}
}

func appendTo(value []byte, _ bool, words [][]byte) ([]byte, bool) {
	return append(value, words[2][:min(len(words[2]), MaxStringBytes+1)]...), true
}

func setRange(value []byte, _ bool, words [][]byte) ([]byte, bool) {
	offset, ok := resp.ParseRedisInt(words[2])
	if !ok || offset < 0 || len(words[3]) == 0 { // Redis does not log what writes nothing
		return nil, false
	}
	offset = min(offset, MaxStringBytes)
	value = padded(value, min(int(offset)+len(words[3]), MaxStringBytes+1))
	copy(value[offset:], words[3])
	return value, true
}

func setBit(value []byte, _ bool, words [][]byte) ([]byte, bool) {
	offset, ok := resp.ParseRedisInt(words[2])
	if !ok || offset < 0 {
		return nil, false
	}
	i, bit := int(min(offset/8, MaxStringBytes)), byte(0x80)>>(offset%8)
	value = padded(value, i+1)
	if value[i] &^= bit; bytes.Equal(words[3], []byte("1")) {
		value[i] |= bit
	}
	return value, true
}

// padded appends zero bytes to a value that is shorter than length.
func padded(value []byte, length int) []byte {
	return append(value, make([]byte, max(0, length-len(value)))...)
}

func (a *Applier) persist(words [][]byte, at Times) (Outcome, error) {
	outcome, done, err := a.changeExpiry(words[1], NoExpiry, at)
	if !done && !a.keepsPlain() {
		return Unknown, nil
	}
	return outcome, err
}

// changeExpiry gives a string another expiry, by which it may become a TAT or cease to be one. It
// is not done if the value is unknown, or if the sink would not keep it as a string.
func (a *Applier) changeExpiry(key []byte, expiryMillis int64, at Times) (outcome Outcome, done bool, err error) {
	old := a.current(a.db, key)
	if old.leftOut {
		a.Shadow.leaveOut(a.db, key, expiryMillis)
	}
	if !old.exists || old.leftOut || !keeps(a.Sink, old.value) {
		return Applied, false, nil
	}
	if outcome, err = a.store(key, old.value, expiryMillis, at); outcome == Stored {
		outcome = Applied // the key was counted when it got its value
	}
	return outcome, true, err
}

func (a *Applier) delFirst(words [][]byte, at Times) (Outcome, error) { return a.del(words[:2], at) }
