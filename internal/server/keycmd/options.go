package keycmd

import (
	"math"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/resp"
)

// This file reads the times that commands give for an expiry, and the options of SET and GETEX.

// A timeUnit says how to read the number that a command gives for a time.
type timeUnit struct{ inSeconds, isRelative bool }

// A moment is the Unix time that a command gives for an expiry: as Redis would store it, and exactly as it was given.
type moment struct{ millis, nanos int64 }

// never is the moment of a key without an expiry.
var never = moment{millis: engine.NoExpiry, nanos: math.MaxInt64}

// expiryOf returns the moment at which a live key expires.
func expiryOf(v engine.Value) moment {
	switch {
	case v.IsTAT():
		return moment{millis: v.ExpiryMillis, nanos: v.TATNanos}
	case v.ExpiryMillis >= math.MaxInt64/clock.NanosPerMilli:
		return moment{millis: v.ExpiryMillis, nanos: math.MaxInt64}
	}
	return moment{millis: v.ExpiryMillis, nanos: v.ExpiryMillis * clock.NanosPerMilli}
}

// moment returns the time that a number stands for, unless it overflows Redis's int64 of milliseconds.
func (u timeUnit) moment(amount, nowNanos int64) (at moment, ok bool) {
	if u.inSeconds {
		if amount > math.MaxInt64/1000 || amount < math.MinInt64/1000 {
			return at, false
		}
		amount *= 1000
	}
	belowMillis := int64(0)
	if u.isRelative {
		nowMillis := nowNanos / clock.NanosPerMilli
		if amount > math.MaxInt64-nowMillis {
			return at, false
		}
		amount += nowMillis
		belowMillis = nowNanos % clock.NanosPerMilli
	}
	at = moment{millis: min(amount, engine.NoExpiry-1), nanos: math.MaxInt64}
	if amount < math.MaxInt64/clock.NanosPerMilli {
		at.nanos = max(amount, 0)*clock.NanosPerMilli + belowMillis // no clock shows a time before 1970
	}
	return at, true
}

// hasPassed reports whether a key with this expiry is gone, by Redis's comparison.
func (m moment) hasPassed(nowNanos int64) bool { return m.millis <= nowNanos/clock.NanosPerMilli }

// isBefore reports whether this expiry is too early for a key with this TAT, since the key outlives it. A difference of less
// than a second is tolerated: clients truncate to whole seconds (throttled), add a TTL in seconds to a clock in seconds
// (redis-dump-go) or use a clock of their own (RedisShake), and redis-cell's keys expire up to 2 ms before their TAT.
func (m moment) isBefore(tatNanos int64) bool { return m.nanos <= tatNanos-gcra.ExpiryTolerance }

var (
	unitEX   = timeUnit{inSeconds: true, isRelative: true}
	unitPX   = timeUnit{isRelative: true}
	unitEXAT = timeUnit{inSeconds: true}
	unitPXAT = timeUnit{}
)

// timeUnits are the words that introduce an expiry given as a number. KEEPTTL and PERSIST need no number.
var timeUnits = []struct {
	word string
	timeUnit
}{{"EX", unitEX}, {"PX", unitPX}, {"EXAT", unitEXAT}, {"PXAT", unitPXAT}}

// valueOptions are the options of SET and of GETEX.
type valueOptions struct {
	condition string // NX, XX, IFEQ or IFNE; empty if none was given
	compared  []byte // the word after IFEQ or IFNE
	get       bool
	expiry    string // KEEPTTL, PERSIST or one of timeUnits; empty if none was given
	amount    []byte // the word after one of timeUnits
}

// parseSetOptions reads the words after SET key value. As in Redis, a syntax error takes precedence over an invalid number, and
// an option may be repeated.
func parseSetOptions(words [][]byte) (o valueOptions, err error) {
	for len(words) > 0 {
		used := 1
		switch word := words[0]; {
		case o.takesCondition(word, "NX"), o.takesCondition(word, "XX"):
		case len(words) > 1 && (o.takesCondition(word, "IFEQ") || o.takesCondition(word, "IFNE")):
			o.compared, used = words[1], 2
		case argv.Is(word, "GET"):
			o.get = true
		default:
			used = o.parseExpiry(words, "KEEPTTL")
		}
		if used == 0 {
			return o, argv.ErrSyntax
		}
		words = words[used:]
	}
	return o, nil
}

// takesCondition records a condition if the word names it and no other one was given.
func (o *valueOptions) takesCondition(word []byte, condition string) bool {
	if !argv.Is(word, condition) || o.condition != "" && o.condition != condition {
		return false
	}
	o.condition = condition
	return true
}

// parseGetEXOptions reads the words after GETEX key.
func parseGetEXOptions(words [][]byte) (o valueOptions, err error) {
	for len(words) > 0 {
		used := o.parseExpiry(words, "PERSIST")
		if used == 0 {
			return o, argv.ErrSyntax
		}
		words = words[used:]
	}
	return o, nil
}

// parseExpiry reads one of timeUnits with its number, or the one word for an expiry that only this command has. It returns how
// many words it read: none if they are not about an expiry, or contradict an earlier one.
func (o *valueOptions) parseExpiry(words [][]byte, own string) (used int) {
	kind := ""
	if argv.Is(words[0], own) {
		kind, used = own, 1
	}
	for _, unit := range timeUnits {
		if argv.Is(words[0], unit.word) && len(words) > 1 {
			kind, used = unit.word, 2
			o.amount = words[1]
		}
	}
	if o.expiry != "" && o.expiry != kind {
		return 0
	}
	o.expiry = kind
	return used
}

// moment returns the time that was given, or Redis's error if it is not a number, not positive or out of range.
func (o *valueOptions) moment(c Call, nowNanos int64) (at moment, isGiven bool, err error) {
	var unit timeUnit
	for _, each := range timeUnits {
		if each.word == o.expiry {
			unit, isGiven = each.timeUnit, true
		}
	}
	if !isGiven {
		return at, false, nil
	}
	amount, isInteger := resp.ParseRedisInt(o.amount)
	if !isInteger {
		return at, false, argv.ErrNotInteger
	}
	at, ok := unit.moment(amount, nowNanos)
	if !ok || amount <= 0 {
		return at, false, errInvalidExpiry(c)
	}
	return at, true, nil
}

func errInvalidExpiry(c Call) error {
	return argv.ReplyError("ERR invalid expire time in '" + c.Command.FullName() + "' command")
}
