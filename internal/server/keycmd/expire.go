package keycmd

import (
	"strings"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/resp"
)

// This file sets a key's expiry: EXPIRE and its relatives, PERSIST, and what GETEX shares with them.
//
// A TAT expires when its bucket is full again. Setting that same time again, or a later one, changes
// nothing and succeeds. An earlier time, or none, makes it a plain string, which limits-only refuses.

const (
	errExpiresEarlier = "ERR a limiter key expires at its TAT, when its bucket is full again, and no earlier: DEL resets it, " +
		"CL.THROTTLE with a negative quantity gives tokens back"
	errNotPersistent = "ERR a limiter key can't be kept for ever: it expires at its TAT, when its bucket is full again"
)

func expire(env *Env, c Call, w *resp.Writer)    { expireAfter(env, c, w, unitEX) }
func pexpire(env *Env, c Call, w *resp.Writer)   { expireAfter(env, c, w, unitPX) }
func expireAt(env *Env, c Call, w *resp.Writer)  { expireAfter(env, c, w, unitEXAT) }
func pexpireAt(env *Env, c Call, w *resp.Writer) { expireAfter(env, c, w, unitPXAT) }

// expireOptions are the conditions of EXPIRE.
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
	if ownMillis == engine.NoExpiry {
		return !o.ifSome && !o.ifLater
	}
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
	v, live := e.PeekValue(c.Key)
	if !live || !options.hold(v.ExpiryMillis, at.millis) {
		w.Int(0)
	} else if err := env.setExpiry(e, c.Key, v, at); err != nil {
		w.Error(err.Error())
	} else {
		w.Int(1)
	}
}

// setExpiry gives an expiry to a live key with the value v, and tells of it.
func (env *Env) setExpiry(e *engine.Engine, key engine.Key, v engine.Value, at moment) error {
	switch {
	case at.hasPassed(e.Now()):
		env.remove(e, key)
		return nil
	case !v.IsTAT():
		e.StoreString(key, v.Bytes, at.millis)
	case !at.isBefore(v.TATNanos):
	case env.Config().LimitsOnly:
		return argv.ReplyError(errExpiresEarlier)
	default:
		e.StoreString(key, v.AppendText(nil), at.millis)
	}
	env.notify(notify.EventOfKeys, "expire", key)
	return nil
}

func persist(env *Env, c Call, w *resp.Writer) {
	e := env.Shards.EngineOf(c.Key)
	v, live := e.PeekValue(c.Key)
	if !live {
		w.Int(0)
		return
	}
	switch hadExpiry, err := env.removeExpiry(e, c.Key, v); {
	case err != nil:
		w.Error(err.Error())
	case hadExpiry:
		w.Int(1)
	default:
		w.Int(0)
	}
}

// removeExpiry has a live key with the value v stay until it is deleted, and tells of it.
func (env *Env) removeExpiry(e *engine.Engine, key engine.Key, v engine.Value) (hadExpiry bool, err error) {
	switch {
	case v.ExpiryMillis == engine.NoExpiry:
		return false, nil
	case v.IsTAT() && env.Config().LimitsOnly:
		return true, argv.ReplyError(errNotPersistent)
	}
	e.StoreString(key, v.AppendText(nil), engine.NoExpiry)
	env.notify(notify.EventOfKeys, "persist", key)
	return true, nil
}
