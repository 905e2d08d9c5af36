package keycmd

import (
	"strconv"

	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/notify"
)

// This file has the commands on a key's value. The value is the key's TAT in decimal, which is also the key's expiry, so a
// value is accepted only if it can be a TAT and agrees with the expiry given with it. Anything else is refused, because it
// would be answered with OK and then be lost.

func get(env *Env, c Call, w *resp.Writer) {
	writeTAT(env.Shards.EngineOf(c.Key), c, c.Key, w)
}

// writeTAT replies with a key's TAT, or null.
func writeTAT(e *engine.Engine, c Call, key engine.Key, w *resp.Writer) {
	tatNanos, live := c.read(e, key)
	writeValue(tatNanos, live, w)
}

// read returns a key's TAT. That is a use of the key, unless the client has set CLIENT NO-TOUCH.
func (c Call) read(e *engine.Engine, key engine.Key) (tatNanos int64, live bool) {
	if c.NoTouch {
		return e.Get(key)
	}
	return e.Touch(key)
}

func writeValue(tatNanos int64, live bool, w *resp.Writer) {
	if !live {
		w.Null()
		return
	}
	var digits [20]byte
	w.Bulk(strconv.AppendInt(digits[:0], tatNanos, 10))
}

func mget(env *Env, c Call, w *resp.Writer) {
	w.Array(len(c.Args) - 1)
	env.eachKey(c, func(e *engine.Engine, key engine.Key) { writeTAT(e, c, key, w) })
}

// valueOf returns a key's value as text, or an empty string for a missing key.
func valueOf(env *Env, c Call) string {
	tatNanos, live := env.Shards.EngineOf(c.Key).Get(c.Key)
	if !live {
		return ""
	}
	return strconv.FormatInt(tatNanos, 10)
}

func strlen(env *Env, c Call, w *resp.Writer) { w.Int(int64(len(valueOf(env, c)))) }

// getRange answers GETRANGE key start end, and SUBSTR. Both ends are inclusive, and negative ones count from the end.
func getRange(env *Env, c Call, w *resp.Writer) {
	start, isStart := resp.ParseRedisInt(c.Args[2])
	end, isEnd := resp.ParseRedisInt(c.Args[3])
	if !isStart || !isEnd {
		w.Error(argv.ErrNotInteger.Error())
		return
	}
	value := valueOf(env, c)
	if start < 0 && end < 0 && start > end {
		value = "" // otherwise both could become 0
	}
	length := int64(len(value))
	fromStart := func(index int64) int64 {
		if index < 0 {
			return max(0, length+index)
		}
		return index
	}
	start, end = fromStart(start), min(fromStart(end), length-1)
	if start > end {
		w.BulkString("")
		return
	}
	w.BulkString(value[start : end+1])
}

func set(env *Env, c Call, w *resp.Writer) {
	options, err := parseSetOptions(c.Args[3:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	tatNanos, err := options.parseValue(c, c.Args[2], e.Now())
	if err != nil {
		w.Error(err.Error())
		return
	}
	old, live := e.Get(c.Key)
	isRefused := live && options.ifAbsent || !live && options.ifPresent
	switch {
	case !isRefused && live && options.expiry == "KEEPTTL" && !gcra.AgreesWithExpiry(tatNanos, old):
		w.Error(errOtherExpiry.Error())
		return
	case options.get:
		writeValue(old, live, w)
	case isRefused:
		w.Null()
	default:
		w.OK()
	}
	if !isRefused {
		_, hasExpiry := timeUnits[options.expiry]
		env.put(e, c.Key, tatNanos, hasExpiry)
	}
}

// setNX answers SETNX key value.
func setNX(env *Env, c Call, w *resp.Writer) {
	tatNanos, err := parseTAT(c.Args[2])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	if _, live := e.Get(c.Key); live {
		w.Int(0)
		return
	}
	env.put(e, c.Key, tatNanos, false)
	w.Int(1)
}

func setEX(env *Env, c Call, w *resp.Writer)  { setExpiring(env, c, w, "EX") }
func pSetEX(env *Env, c Call, w *resp.Writer) { setExpiring(env, c, w, "PX") }

// setExpiring answers SETEX key seconds value, and PSETEX.
func setExpiring(env *Env, c Call, w *resp.Writer, unit string) {
	options := valueOptions{expiry: unit, amount: c.Args[2]}
	e := env.Shards.EngineOf(c.Key)
	tatNanos, err := options.parseValue(c, c.Args[3], e.Now())
	if err != nil {
		w.Error(err.Error())
		return
	}
	env.put(e, c.Key, tatNanos, true)
	w.OK()
}

func getSet(env *Env, c Call, w *resp.Writer) {
	tatNanos, err := parseTAT(c.Args[2])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	writeTAT(e, c, c.Key, w)
	env.put(e, c.Key, tatNanos, false)
}

func getDel(env *Env, c Call, w *resp.Writer) {
	e := env.Shards.EngineOf(c.Key)
	writeTAT(e, c, c.Key, w)
	env.remove(e, c.Key)
}

// getEX answers GETEX key [EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds | PERSIST]. As with EXPIRE, the
// given time either changes nothing or deletes the key.
func getEX(env *Env, c Call, w *resp.Writer) {
	options, err := parseGetEXOptions(c.Args[2:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	tatNanos, live := c.read(e, c.Key)
	if !live {
		w.Null()
		return
	}
	at, isGiven, err := options.moment(c, e.Now())
	switch {
	case err != nil:
		w.Error(err.Error())
	case options.expiry == "PERSIST":
		w.Error(errNotPersistent)
	case isGiven && at.hasPassed(e.Now()):
		writeValue(tatNanos, live, w)
		env.remove(e, c.Key)
	case isGiven && at.isBefore(tatNanos):
		w.Error(errExpiresEarlier)
	default:
		writeValue(tatNanos, live, w)
		if isGiven {
			env.Events.Notify(notify.EventOfKeys, "expire", c.Key.DB, c.Key.Bytes)
		}
	}
}

// A pair is a key of MSET or MSETNX and its new TAT.
type pair struct {
	key      engine.Key
	tatNanos int64
}

// parsePairs reads all words of MSET or MSETNX before any key is changed.
func parsePairs(env *Env, c Call) (pairs []pair, err error) {
	words := c.Args[1:]
	if len(words)%2 != 0 {
		return nil, argv.ReplyError(resp.WrongArity(c.Command.Name))
	}
	for i := 0; i < len(words); i += 2 {
		tatNanos, err := parseTAT(words[i+1])
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, pair{env.Shards.Key(c.Key.DB, words[i]), tatNanos})
	}
	return pairs, nil
}

func mset(env *Env, c Call, w *resp.Writer) {
	pairs, err := parsePairs(env, c)
	if err != nil {
		w.Error(err.Error())
		return
	}
	for _, p := range pairs {
		env.put(env.Shards.EngineOf(p.key), p.key, p.tatNanos, false)
	}
	w.OK()
}

// msetNX answers MSETNX key value...: if any of the keys exists, none is changed.
func msetNX(env *Env, c Call, w *resp.Writer) {
	pairs, err := parsePairs(env, c)
	if err != nil {
		w.Error(err.Error())
		return
	}
	for _, p := range pairs {
		if _, live := env.Shards.EngineOf(p.key).Get(p.key); live {
			w.Int(0)
			return
		}
	}
	for _, p := range pairs {
		env.put(env.Shards.EngineOf(p.key), p.key, p.tatNanos, false)
	}
	w.Int(1)
}
