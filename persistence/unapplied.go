package persistence

import (
	"bytes"

	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that may change a string in a way that is not reproduced here. They are
// Unknown, but the key is deleted, so that no stale value stays. Any other command of Redis fails on
// a string, and so is never sent for one.

func unappliedRows() (rows []*appliedCommand) {
	add := func(minWords int, apply func(a *Applier, words [][]byte), names ...string) {
		for _, name := range names {
			rows = append(rows, &appliedCommand{name, minWords, writesSelected,
				func(a *Applier, words [][]byte, _ Times) (Outcome, error) {
					apply(a, words)
					return Unknown, nil
				}})
		}
	}
	// Redis sends the last three as SET or PEXPIREAT, but a log that a tool has made may have them.
	add(2, func(a *Applier, words [][]byte) { a.lose(words[1]) },
		"bitconvert", "bitfield", "pfadd", "pfcount", "pfmerge", "incrbyfloat", "increx", "getex")
	add(3, func(a *Applier, words [][]byte) { a.lose(words[2]) }, "pfdebug")
	add(3, func(a *Applier, words [][]byte) {
		a.remove(a.db, words[2]) // with its expiry
		a.lose(words[2])
	}, "bitop", "bitroarop")
	add(2, func(a *Applier, words [][]byte) { a.remove(a.db, words[1]) },
		"sunionstore", "sinterstore", "sdiffstore", "zunionstore", "zinterstore", "zdiffstore", "zrangestore", "geosearchstore")
	add(2, storeOption(2), "sort")
	add(2, storeOption(6), "georadius")
	add(2, storeOption(5), "georadiusbymember")
	add(3, (*Applier).script, "eval", "evalsha")
	return rows
}

// lose deletes a key that is a string or a bitmap at the source, with a value that is unknown here.
func (a *Applier) lose(key []byte) {
	if len(key) > MaxKeyBytes {
		return
	}
	if a.keepsPlain() {
		a.Shadow.leaveOut(a.db, key, a.current(a.db, key).expiryMillis)
	} else {
		a.Shadow.forget(a.db, key)
	}
	a.Sink.Delete(a.db, key)
}

// storeOption removes the key that a command overwrites with another type: the one after the last
// STORE or STOREDIST among its options, which begin at words[first].
func storeOption(first int) func(*Applier, [][]byte) {
	return func(a *Applier, words [][]byte) {
		target := 0
		for i := first; i+1 < len(words); i++ {
			switch {
			case isOneOf(words[i], "STORE", "STOREDIST"):
				i++
				target = i
			case isOneOf(words[i], "BY", "GET"):
				i++
			}
		}
		if target > 0 {
			a.remove(a.db, words[target])
		}
	}
}

// script handles the scripts that a Redis before 7 may send in place of their effects. The strings
// among their keys are lost. A TAT stays, since it ends by itself.
func (a *Applier) script(words [][]byte) {
	count, _ := resp.ParseRedisInt(words[2])
	for _, key := range words[3:][:max(0, min(count, int64(len(words)-3)))] {
		if old := a.current(a.db, key); !isTATRecord(old.value, old.expiryMillis) {
			a.lose(key)
		}
	}
}

// isOneOf reports whether a word is one of the options, in either case.
func isOneOf(word []byte, options ...string) bool {
	for _, option := range options {
		if len(word) == len(option) && bytes.EqualFold(word, []byte(option)) {
			return true
		}
	}
	return false
}
