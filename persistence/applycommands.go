package persistence

import (
	"bytes"
	"math"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/resp"
)

// An appliedCommand is a row in the table of commands that an Applier executes. An error comes from tell, about strings that
// have waited in vain.
type appliedCommand struct {
	name     string // in lower case
	minWords int    // its name included
	scope    scope
	apply    func(a *Applier, words [][]byte, at Times) (Outcome, error)
}

// A scope says what becomes of a command while the selected database does not exist.
type scope int

const (
	anyDatabase     scope = iota // it is applied, since it may change other databases
	writesSelected               // it is left out
	removesSelected              // there is nothing to do
)

// appliedCommands are the rows by their names.
var appliedCommands = byName(append(unappliedRows(),
	&appliedCommand{"select", 2, anyDatabase, (*Applier).selectDB},
	&appliedCommand{"set", 3, writesSelected, (*Applier).set},
	&appliedCommand{"setex", 4, writesSelected, setWithTTL(1000)},
	&appliedCommand{"psetex", 4, writesSelected, setWithTTL(1)},
	&appliedCommand{"restore", 4, writesSelected, (*Applier).restore},
	&appliedCommand{"del", 2, removesSelected, (*Applier).del},
	&appliedCommand{"unlink", 2, removesSelected, (*Applier).del},
	&appliedCommand{"getdel", 2, removesSelected, (*Applier).del},
	&appliedCommand{"flushdb", 1, removesSelected, (*Applier).flushDB},
	&appliedCommand{"flushall", 1, anyDatabase, (*Applier).flushAll},
	&appliedCommand{"swapdb", 3, anyDatabase, (*Applier).swapDB},
	&appliedCommand{"move", 3, anyDatabase, (*Applier).move},
	&appliedCommand{"copy", 3, anyDatabase, (*Applier).copy},
	&appliedCommand{"rename", 3, writesSelected, (*Applier).rename},
	&appliedCommand{"renamenx", 3, writesSelected, (*Applier).rename},
	&appliedCommand{"expire", 3, removesSelected, expire(1000, true)},
	&appliedCommand{"pexpire", 3, removesSelected, expire(1, true)},
	&appliedCommand{"expireat", 3, removesSelected, expire(1000, false)},
	&appliedCommand{"pexpireat", 3, removesSelected, expire(1, false)},
	&appliedCommand{"cl.throttle", 1, writesSelected, (*Applier).throttle},
	&appliedCommand{"setnx", 3, writesSelected, (*Applier).setPlain},
	&appliedCommand{"getset", 3, writesSelected, (*Applier).setPlain},
	&appliedCommand{"mset", 3, writesSelected, (*Applier).mset},
	&appliedCommand{"msetnx", 3, writesSelected, (*Applier).mset},
	&appliedCommand{"msetex", 4, writesSelected, (*Applier).msetex},
	&appliedCommand{"incr", 2, writesSelected, change(addTo(1))},
	&appliedCommand{"decr", 2, writesSelected, change(addTo(-1))},
	&appliedCommand{"incrby", 3, writesSelected, change(addTo(1))},
	&appliedCommand{"decrby", 3, writesSelected, change(addTo(-1))},
	&appliedCommand{"append", 3, writesSelected, changePart(appendTo)},
	&appliedCommand{"setrange", 4, writesSelected, changePart(setRange)},
	&appliedCommand{"setbit", 4, writesSelected, changePart(setBit)},
	&appliedCommand{"persist", 2, removesSelected, (*Applier).persist},
	&appliedCommand{"delex", 2, removesSelected, (*Applier).delFirst},
	&appliedCommand{"delifeq", 2, removesSelected, (*Applier).delFirst},
	&appliedCommand{"bless", 3, removesSelected, (*Applier).bless},
	&appliedCommand{"restore-asking", 4, writesSelected, (*Applier).restore},
)...)

func byName(rows ...*appliedCommand) map[string]*appliedCommand {
	table := make(map[string]*appliedCommand, len(rows))
	for _, row := range rows {
		table[row.name] = row
	}
	return table
}

func (a *Applier) selectDB(words [][]byte, _ Times) (Outcome, error) {
	if a.db = parseDatabase(words[1]); !a.exists(a.db) {
		return NoDatabase, nil
	}
	return Applied, nil
}

// invalidDatabase is a number that no database of any Redis has.
const invalidDatabase = math.MaxInt32

// parseDatabase returns the database that a word names, or invalidDatabase.
func parseDatabase(word []byte) int {
	if n, ok := resp.ParseRedisInt(word); ok && n >= 0 {
		return int(min(n, invalidDatabase))
	}
	return invalidDatabase
}

func (a *Applier) exists(db int) bool { return db < a.databases }

func (a *Applier) set(words [][]byte, at Times) (Outcome, error) {
	if sink, ok := a.Sink.(levelSink); ok {
		sink.SetLevel(levelOfSet(words[3:]))
		defer sink.SetLevel(eviction.Unknown)
	}
	return a.store(words[1], words[2], a.expiryOfSet(words[1], words[3:], at), at)
}

// expiryOfSet reads the options that set an expiry. The others are conditions, which must have been met, since the SET was logged.
func (a *Applier) expiryOfSet(key []byte, options [][]byte, at Times) int64 {
	expiry := int64(NoExpiry)
	for i := 0; i < len(options); i++ {
		var n int64
		var isNumber bool
		if i+1 < len(options) {
			n, isNumber = resp.ParseRedisInt(options[i+1])
		}
		switch option := options[i]; {
		case isNumber && bytes.EqualFold(option, []byte("PXAT")):
			expiry = n
		case isNumber && bytes.EqualFold(option, []byte("EXAT")):
			expiry = times(n, 1000)
		case isNumber && bytes.EqualFold(option, []byte("PX")):
			expiry = at.after(n)
		case isNumber && bytes.EqualFold(option, []byte("EX")):
			expiry = at.after(times(n, 1000))
		case isOneOf(option, "KEEPTTL"):
			expiry = a.current(a.db, key).expiryMillis
			continue
		case !isOneOf(option, "IFEQ", "IFNE", "IFDEQ", "IFDNE"):
			continue
		}
		i++ // the option's argument
	}
	return expiry
}

// setWithTTL is SETEX or PSETEX.
func setWithTTL(unitMillis int64) func(*Applier, [][]byte, Times) (Outcome, error) {
	return func(a *Applier, words [][]byte, at Times) (Outcome, error) {
		expiry := int64(NoExpiry)
		if n, ok := resp.ParseRedisInt(words[2]); ok {
			expiry = at.after(times(n, unitMillis))
		}
		return a.store(words[1], words[3], expiry, at)
	}
}

// after returns the Unix time in milliseconds at which a time to live ends.
func (t Times) after(millis int64) int64 {
	return min(millis, math.MaxInt64-t.FromNanos/1e6) + t.FromNanos/1e6
}

// store gives the key a value, which replaces any earlier one.
func (a *Applier) store(key, value []byte, expiryMillis int64, at Times) (Outcome, error) {
	return a.storeIn(a.db, key, value, expiryMillis, at)
}

func (a *Applier) storeIn(db int, key, value []byte, expiryMillis int64, at Times) (Outcome, error) {
	if len(key) > MaxKeyBytes {
		return LongKey, nil
	}
	kept := keeps(a.Sink, value)
	tatNanos, v := judgeFor(kept, value, expiryMillis, at.NowNanos)
	if kept || a.keepsPlain() {
		a.Shadow.note(db, key, value, expiryMillis, v, kept)
	} else {
		a.Shadow.forget(db, key)
	}
	switch v {
	case otherKey:
		a.Sink.Delete(db, key)
		return Applied, a.strings.wait(db, key, tatNanos, a.Source)
	case keptString:
		a.strings.forget(db, key)
		a.Sink.StoreString(db, key, value, expiryMillis)
		return Stored, nil
	}
	return a.put(db, key, tatNanos, v), nil
}

// put stores or deletes the key according to judge's verdict.
func (a *Applier) put(db int, key []byte, tatNanos int64, v verdict) Outcome {
	a.strings.forget(db, key)
	if v == hasExpired {
		a.Sink.Delete(db, key)
		return Expired
	}
	a.Sink.Store(db, key, tatNanos)
	return Stored
}

// remove deletes a key that the source no longer has as a string.
func (a *Applier) remove(db int, key []byte) {
	if len(key) <= MaxKeyBytes {
		a.strings.forget(db, key)
		a.Shadow.forget(db, key)
		a.Sink.Delete(db, key)
	}
}

// flush empties a database.
func (a *Applier) flush(db int) {
	a.strings.flush(db)
	a.Shadow.flush(db)
	a.Sink.Flush(db)
}

// restore handles RESTORE, whose expiry is separate from the value: milliseconds, or 0 for none.
func (a *Applier) restore(words [][]byte, at Times) (Outcome, error) {
	key := words[1]
	if len(key) > MaxKeyBytes {
		return LongKey, nil
	}
	expiry := int64(NoExpiry)
	if ttl, ok := resp.ParseRedisInt(words[2]); ok && ttl > 0 {
		expiry = at.after(ttl)
		for _, option := range words[4:] {
			if bytes.EqualFold(option, []byte("ABSTTL")) {
				expiry = ttl
			}
		}
	}
	value, err := ParseStringPayload(words[3], MaxStringBytes)
	if err == nil && (len(value) <= maxTATBytes || keeps(a.Sink, value)) {
		return a.store(key, value, expiry, at)
	}
	a.remove(a.db, key)
	tooLong := err == ErrStringTooLong && a.keepsPlain()
	isBitmap := err == ErrNotString && a.keepsPlain() && isBitmapPayload(words[3])
	if tooLong || isBitmap {
		a.Shadow.leaveOut(a.db, key, expiry)
	}
	switch {
	case expiry != NoExpiry && expired(expiry, at.NowNanos):
		return Expired, nil
	case tooLong:
		return OtherString, nil
	}
	return OtherType, nil
}

func (a *Applier) del(words [][]byte, _ Times) (Outcome, error) {
	for _, key := range words[1:] {
		a.remove(a.db, key)
	}
	return Applied, nil
}

// bless handles BLESS SET and BLESS CLEAR, which change no value. Eviction follows its own rule here.
func (a *Applier) bless([][]byte, Times) (Outcome, error) { return Applied, nil }

func (a *Applier) flushDB([][]byte, Times) (Outcome, error) {
	a.flush(a.db)
	return Applied, nil
}

func (a *Applier) flushAll([][]byte, Times) (Outcome, error) {
	for db := range a.databases {
		a.flush(db)
	}
	return Applied, nil
}

func (a *Applier) swapDB(words [][]byte, _ Times) (Outcome, error) {
	one, other := parseDatabase(words[1]), parseDatabase(words[2])
	if low, high := min(one, other), max(one, other); !a.exists(high) {
		if a.exists(low) && high != invalidDatabase {
			a.flush(low)
			a.lacksKeys = true
		}
		return NoDatabase, nil
	}
	a.strings.swap(one, other)
	a.Shadow.swap(one, other)
	a.Sink.Swap(one, other)
	return Applied, nil
}

// expire handles EXPIRE and its relatives. For a value that the sink does not keep as a string, it deletes the key if the time
// has passed, and turns a string that waits for its expiry into a limiter key. Otherwise it changes nothing then, since a TAT is
// its own expiry.
func expire(unitMillis int64, relative bool) func(*Applier, [][]byte, Times) (Outcome, error) {
	return func(a *Applier, words [][]byte, at Times) (Outcome, error) {
		key := words[1]
		n, ok := resp.ParseRedisInt(words[2])
		if !ok || len(key) > MaxKeyBytes {
			return Applied, nil
		}
		expiry := times(n, unitMillis)
		if relative {
			expiry = at.after(expiry)
		}
		if outcome, done, err := a.changeExpiry(key, expiry, at); done {
			return outcome, err
		}
		waiting, waits := a.strings.waiting(a.db, key)
		switch {
		case expired(expiry, at.NowNanos) && waits:
			return a.put(a.db, key, 0, hasExpired), nil
		case expired(expiry, at.NowNanos):
			a.Sink.Delete(a.db, key)
		case waits && waiting.tatNanos > 0:
			if v := judgeTAT(waiting.tatNanos, expiry, at.NowNanos); v != otherKey {
				return a.put(a.db, key, waiting.tatNanos, v), nil
			}
		}
		return Applied, nil
	}
}

// throttle applies a call as of the time when the call was made.
func (a *Applier) throttle(words [][]byte, at Times) (Outcome, error) {
	limit, quantity, ok := parseCall(words)
	switch {
	case !ok:
		return Unknown, nil
	case len(words[1]) > MaxKeyBytes:
		return LongKey, nil
	}
	a.strings.forget(a.db, words[1])
	a.Shadow.forget(a.db, words[1])
	a.Sink.Throttle(a.db, words[1], &limit, quantity, at.CallNanos)
	return Throttled, nil
}

// parseCall reads CL.THROTTLE key max_burst count period [quantity].
func parseCall(words [][]byte) (limit gcra.Limit, quantity int64, ok bool) {
	if len(words) < 5 || len(words) > 6 {
		return limit, 0, false
	}
	integers := [4]int64{3: 1}
	for i, word := range words[2:] {
		if integers[i], ok = resp.ParseInt(word); !ok {
			return limit, 0, false
		}
	}
	return gcra.Limit{MaxBurst: integers[0], Count: integers[1], Period: integers[2]}, integers[3], true
}
