package keycmd

import (
	"math"
	"strings"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/clock"
	"github.com/cellserver/cellserver/server/internal/notify"
)

// This file sets a key's expiry: EXPIRE and its relatives, and the options of SET and GETEX. A key here expires at its TAT,
// when its bucket is full again. Setting that same time again, or a later one, changes nothing and succeeds; a time in the past
// deletes the key; a time between now and the TAT is impossible, and refused.

const (
	errExpiresEarlier = "ERR a limiter key expires at its TAT, when its bucket is full again, and no earlier: DEL resets it, " +
		"CL.THROTTLE with a negative quantity gives tokens back"
	errNotPersistent = "ERR a limiter key can't be kept for ever: it expires at its TAT, when its bucket is full again"
)

// A timeUnit says how to read the number that a command gives for a time.
type timeUnit struct{ inSeconds, isRelative bool }

// A moment is the Unix time that a command gives for an expiry: as Redis would store it, and exactly as it was given.
type moment struct{ millis, nanos int64 }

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
	at = moment{millis: amount, nanos: math.MaxInt64}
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

// timeUnits are the words that introduce an expiry given as a number. KEEPTTL and PERSIST need no number.
var timeUnits = map[string]timeUnit{
	"EX":   {inSeconds: true, isRelative: true},
	"PX":   {isRelative: true},
	"EXAT": {inSeconds: true},
	"PXAT": {},
}

// valueOptions are the options of SET and of GETEX.
type valueOptions struct {
	ifAbsent, ifPresent, get bool
	expiry                   string // KEEPTTL, PERSIST or one of timeUnits; empty if none was given
	amount                   []byte // the word after one of timeUnits
}

// parseSetOptions reads the words after SET key value. As in Redis, a syntax error takes precedence over an invalid number, and
// an option may be repeated.
func parseSetOptions(words [][]byte) (o valueOptions, err error) {
	for len(words) > 0 {
		used := 1
		switch word := words[0]; {
		case argv.Is(word, "NX") && !o.ifPresent:
			o.ifAbsent = true
		case argv.Is(word, "XX") && !o.ifAbsent:
			o.ifPresent = true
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
	for name := range timeUnits {
		if argv.Is(words[0], name) && len(words) > 1 {
			kind, used = name, 2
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
	unit, isGiven := timeUnits[o.expiry]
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

// parseValue reads the value given with the options: it must be a TAT that agrees with the expiry, if one was given.
func (o *valueOptions) parseValue(c Call, word []byte, nowNanos int64) (tatNanos int64, err error) {
	at, isGiven, err := o.moment(c, nowNanos)
	if err != nil {
		return 0, err
	}
	tatNanos, err = parseTAT(word)
	if err == nil && isGiven && !gcra.AgreesWithExpiry(tatNanos, at.nanos) {
		err = errOtherExpiry
	}
	return tatNanos, err
}

func errInvalidExpiry(c Call) error {
	return argv.ReplyError("ERR invalid expire time in '" + c.Command.FullName() + "' command")
}

func expire(env *Env, c Call, w *resp.Writer)    { expireAfter(env, c, w, timeUnits["EX"]) }
func pexpire(env *Env, c Call, w *resp.Writer)   { expireAfter(env, c, w, timeUnits["PX"]) }
func expireAt(env *Env, c Call, w *resp.Writer)  { expireAfter(env, c, w, timeUnits["EXAT"]) }
func pexpireAt(env *Env, c Call, w *resp.Writer) { expireAfter(env, c, w, timeUnits["PXAT"]) }

// expireOptions are the conditions of EXPIRE. Every key here has an expiry.
type expireOptions struct{ ifNone, ifSome, ifLater, ifSooner bool }

// parseExpireOptions reads the words after EXPIRE key time, with Redis's errors.
func parseExpireOptions(words [][]byte) (o expireOptions, err error) {
	for _, word := range words {
		switch {
		case argv.Is(word, "NX"):
			o.ifNone = true
		case argv.Is(word, "XX"):
			o.ifSome = true
		case argv.Is(word, "GT"):
			o.ifLater = true
		case argv.Is(word, "LT"):
			o.ifSooner = true
		default:
			return o, argv.ReplyError("ERR Unsupported option " + strings.TrimRight(argv.Printed(word), "\r\n"))
		}
	}
	switch {
	case o.ifNone && (o.ifSome || o.ifLater || o.ifSooner):
		return o, argv.ReplyError("ERR NX and XX, GT or LT options at the same time are not compatible")
	case o.ifLater && o.ifSooner:
		return o, argv.ReplyError("ERR GT and LT options at the same time are not compatible")
	}
	return o, nil
}

// hold reports whether the conditions allow a key that expires at ownMillis to expire at atMillis instead.
func (o expireOptions) hold(ownMillis, atMillis int64) bool {
	return !o.ifNone && !(o.ifLater && atMillis <= ownMillis) && !(o.ifSooner && atMillis >= ownMillis)
}

// expireAfter answers EXPIRE and its relatives.
func expireAfter(env *Env, c Call, w *resp.Writer, unit timeUnit) {
	options, err := parseExpireOptions(c.Args[3:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	amount, isInteger := resp.ParseRedisInt(c.Args[2])
	if !isInteger {
		w.Error(argv.ErrNotInteger.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	at, ok := unit.moment(amount, e.Now())
	if !ok {
		w.Error(errInvalidExpiry(c).Error())
		return
	}
	tatNanos, live := e.Get(c.Key)
	switch {
	case !live || !options.hold(persistence.ExpiryMillis(tatNanos), at.millis):
		w.Int(0)
	case at.hasPassed(e.Now()):
		env.remove(e, c.Key)
		w.Int(1)
	case at.isBefore(tatNanos):
		w.Error(errExpiresEarlier)
	default:
		env.Events.Notify(notify.EventOfKeys, "expire", c.Key.DB, c.Key.Bytes)
		w.Int(1)
	}
}

func persist(env *Env, c Call, w *resp.Writer) {
	if _, live := env.Shards.EngineOf(c.Key).Get(c.Key); live {
		w.Error(errNotPersistent)
	} else {
		w.Int(0)
	}
}

const errNotTAT = argv.ReplyError("ERR value is not a TAT: a limiter key holds the time at which it expires, in decimal Unix nanoseconds, and nothing else")

// errOtherExpiry is the error for a TAT that differs from the expiry given with it, or from the one that KEEPTTL keeps.
const errOtherExpiry = argv.ReplyError("ERR value is a TAT, but the key's expiry is not the same time: a limiter key expires when its TAT is reached, give or take a second")

// parseTAT reads a value that a client wants to give to a key.
func parseTAT(word []byte) (tatNanos int64, err error) {
	tatNanos, isInteger := resp.ParseRedisInt(word)
	if !isInteger || !gcra.IsTAT(tatNanos) {
		return 0, errNotTAT
	}
	return tatNanos, nil
}
