package keycmd

import (
	"math"
	"math/big"
	"strconv"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/longdouble"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/resp"
)

// This file has INCREX, with the checks of Redis 8.8 in their order. NX and XX are Valkey 9.2's.

const errBoundsCross = argv.ReplyError("ERR LBOUND can't be greater than UBOUND")

// increxOptions are the words after INCREX key. None may be given twice.
type increxOptions struct {
	valueOptions // the expiry

	byInt                             int64
	byFloat                           *big.Float // nil: the numbers are integers
	lower, upper                      []byte
	hasIncrement, hasLower, hasUpper  bool
	saturate, onlyIfNoExpiry, isGiven bool   // SATURATE, ENX, and whether there is an expiry
	at                                moment // that expiry
	onlyIfMissing, onlyIfLive         bool   // NX, XX
}

// declines reports whether NX or XX rules out a change of the key.
func (o *increxOptions) declines(old operand) bool {
	return (o.onlyIfMissing && old.live) || (o.onlyIfLive && !old.live)
}

// increx answers INCREX key [NX | XX] [BYFLOAT x | BYINT n] [SATURATE] [LBOUND l] [UBOUND u] [EX seconds |
// PX milliseconds | EXAT seconds | PXAT milliseconds | PERSIST] [ENX] with the value and what was
// added to it. A sum that is out of bounds changes nothing, or with SATURATE becomes the bound.
// A call that NX or XX declines changes nothing either.
func increx(env *Env, c Call, w *resp.Writer) {
	o := increxOptions{byInt: 1}
	err := o.parse(c.Args[2:])
	switch {
	case err != nil:
	case o.byFloat != nil:
		err = env.increxFloat(c, &o, w)
	default:
		err = env.increxInteger(c, &o, w)
	}
	if err != nil {
		w.Error(err.Error())
	}
}

func (o *increxOptions) parse(words [][]byte) (err error) {
	for len(words) > 0 && err == nil {
		used := 2
		switch word, more := words[0], len(words) > 1; {
		case more && !o.hasIncrement && (argv.Is(word, "BYINT") || argv.Is(word, "BYFLOAT")):
			err = o.parseIncrement(word, words[1])
		case more && !o.hasLower && argv.Is(word, "LBOUND"):
			o.lower, o.hasLower = words[1], true
		case more && !o.hasUpper && argv.Is(word, "UBOUND"):
			o.upper, o.hasUpper = words[1], true
		case !o.saturate && argv.Is(word, "SATURATE"):
			o.saturate, used = true, 1
		case !o.onlyIfNoExpiry && argv.Is(word, "ENX"):
			o.onlyIfNoExpiry, used = true, 1
		case !o.onlyIfMissing && !o.onlyIfLive && (argv.Is(word, "NX") || argv.Is(word, "XX")):
			o.onlyIfMissing, o.onlyIfLive, used = argv.Is(word, "NX"), argv.Is(word, "XX"), 1
		case o.expiry == "":
			used = o.parseExpiry(words, "PERSIST")
		default:
			used = 0
		}
		if used == 0 || o.onlyIfNoExpiry && o.expiry == "PERSIST" {
			return argv.ErrSyntax
		}
		words = words[used:]
	}
	return err
}

func (o *increxOptions) parseIncrement(kind, number []byte) error {
	if argv.Is(kind, "BYINT") {
		if o.byInt, o.hasIncrement = resp.ParseRedisInt(number); !o.hasIncrement {
			return argv.ReplyError("ERR Increment is not an integer or out of range")
		}
		return nil
	}
	switch o.byFloat, o.hasIncrement = longdouble.Parse(number); {
	case !o.hasIncrement:
		return argv.ReplyError("ERR Increment is not a valid float")
	case o.byFloat.IsInf():
		return argv.ReplyError("ERR BYFLOAT increment cannot be Infinity")
	}
	return nil
}

// parseBounds reads the bounds that were given, in place of lower and upper. kind is what the error
// says that they are not.
func parseBounds[T any](o *increxOptions, lower, upper T, parse func([]byte) (T, bool), kind string) (_, _ T, err error) {
	ok := true
	if o.hasLower {
		if lower, ok = parse(o.lower); !ok {
			return lower, upper, argv.ReplyError("ERR LBOUND is not " + kind)
		}
	}
	if o.hasUpper {
		if upper, ok = parse(o.upper); !ok {
			return lower, upper, argv.ReplyError("ERR UBOUND is not " + kind)
		}
	}
	return lower, upper, nil
}

// parseMoment reads the number of the expiry, which Redis checks after the bounds.
func (o *increxOptions) parseMoment(c Call, nowNanos int64) (err error) {
	if o.onlyIfNoExpiry && o.expiry == "" {
		return argv.ReplyError("ERR ENX flag requires an expiration")
	}
	o.at, o.isGiven, err = o.moment(c, nowNanos)
	return err
}

func (env *Env) increxInteger(c Call, o *increxOptions, w *resp.Writer) error {
	lower, upper, err := parseBounds(o, math.MinInt64, math.MaxInt64, resp.ParseRedisInt, "an integer or out of range")
	if err != nil {
		return err
	}
	if lower > upper {
		return errBoundsCross
	}
	e := env.Shards.EngineOf(c.Key)
	if err := o.parseMoment(c, e.Now()); err != nil {
		return err
	}
	old := operandOf(e, c.Key, w)
	n, isInteger := old.integer()
	if !isInteger {
		return argv.ErrNotInteger
	}
	sum, wraps := n+o.byInt, overflows(n, o.byInt)
	result := min(max(sum, lower), upper)
	if wraps && o.byInt > 0 {
		result = upper
	} else if wraps {
		result = lower
	}
	switch {
	case o.declines(old), (wraps || result != sum) && !o.saturate:
		result = n
	case (result-n < 0) != (result < n):
		return argv.ReplyError("ERR applied increment would overflow")
	default:
		env.storeIncrement(e, c.Key, o, old, strconv.AppendInt(scratch(w), result, 10), "incrby")
	}
	w.Array(2)
	w.Int(result)
	w.Int(result - n)
	return nil
}

func (env *Env) increxFloat(c Call, o *increxOptions, w *resp.Writer) error {
	lower, upper, err := parseBounds(o, longdouble.Neg(longdouble.Max()), longdouble.Max(), longdouble.Parse, "a valid float")
	if err != nil {
		return err
	}
	if lower.Cmp(upper) > 0 {
		return errBoundsCross
	}
	e := env.Shards.EngineOf(c.Key)
	if err := o.parseMoment(c, e.Now()); err != nil {
		return err
	}
	old := operandOf(e, c.Key, w)
	x, isFloat := old.float()
	if !isFloat {
		return errNotFloat
	}
	if x.IsInf() {
		return argv.ReplyError("ERR value cannot be Infinity")
	}
	result, isOut := longdouble.Add(x, o.byFloat), true
	switch {
	case result.Cmp(upper) > 0, result.IsInf() && result.Sign() > 0:
		result = upper
	case result.Cmp(lower) < 0, result.IsInf():
		result = lower
	default:
		isOut = false
	}
	isRefused := o.declines(old) || (isOut && !o.saturate)
	if isRefused {
		result = x
	}
	added := longdouble.Add(result, longdouble.Neg(x))
	if added.IsInf() {
		return argv.ReplyError("ERR applied increment would be Infinity")
	}
	text := longdouble.Format(result)
	if !isRefused {
		env.storeIncrement(e, c.Key, o, old, text, "incrbyfloat")
	}
	w.Array(2)
	writeDouble(text, w)
	writeDouble(longdouble.Format(added), w)
	return nil
}

// storeIncrement stores the result of INCREX with the expiry that its options ask for, and tells of it.
func (env *Env) storeIncrement(e *engine.Engine, key engine.Key, o *increxOptions, old operand, text []byte, event string) {
	expiryMillis, expiryEvent := old.expiryMillis, ""
	switch hasExpiry := old.expiryMillis != engine.NoExpiry; {
	case o.expiry == "PERSIST" && hasExpiry:
		expiryMillis, expiryEvent = engine.NoExpiry, "persist"
	case !o.isGiven, o.onlyIfNoExpiry && hasExpiry:
	case o.at.hasPassed(e.Now()):
		env.remove(e, key)
		return
	default:
		expiryMillis, expiryEvent = o.at.millis, "expire"
	}
	e.StoreString(key, text, expiryMillis)
	env.notify(notify.EventOfStrings, event, key)
	if expiryEvent != "" {
		env.notify(notify.EventOfKeys, expiryEvent, key)
	}
}

// writeDouble is resp.Writer.Double for a number that has more digits than a float64.
func writeDouble(text []byte, w *resp.Writer) {
	if w.Version < 3 {
		w.Bulk(text)
		return
	}
	w.Buf = append(append(append(w.Buf, ','), text...), "\r\n"...)
}
