package keycmd

import (
	"math"
	"math/big"
	"strconv"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/longdouble"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/resp"
)

// This file has INCR and its relatives. A missing key counts as 0, and a key keeps its expiry.

const errNotFloat = argv.ReplyError("ERR value is not a valid float")

func incr(env *Env, c Call, w *resp.Writer) { addInteger(env, c, w, 1) }
func decr(env *Env, c Call, w *resp.Writer) { addInteger(env, c, w, -1) }

func incrBy(env *Env, c Call, w *resp.Writer) {
	if by, isInteger := resp.ParseRedisInt(c.Args[2]); isInteger {
		addInteger(env, c, w, by)
	} else {
		w.Error(argv.ErrNotInteger.Error())
	}
}

func decrBy(env *Env, c Call, w *resp.Writer) {
	switch by, isInteger := resp.ParseRedisInt(c.Args[2]); {
	case !isInteger:
		w.Error(argv.ErrNotInteger.Error())
	case by == math.MinInt64:
		w.Error("ERR decrement would overflow")
	default:
		addInteger(env, c, w, -by)
	}
}

func addInteger(env *Env, c Call, w *resp.Writer, by int64) {
	e := env.Shards.EngineOf(c.Key)
	old := operandOf(e, c.Key, w)
	n, isInteger := old.integer()
	switch {
	case !isInteger:
		w.Error(argv.ErrNotInteger.Error())
	case overflows(n, by):
		w.Error("ERR increment or decrement would overflow")
	default:
		e.StoreString(c.Key, strconv.AppendInt(scratch(w), n+by, 10), old.expiryMillis)
		env.notify(notify.EventOfStrings, "incrby", c.Key)
		w.Int(n + by)
	}
}

// overflows reports whether a + b is beyond int64.
func overflows(a, b int64) bool { return (a+b < a) != (b < 0) }

func incrByFloat(env *Env, c Call, w *resp.Writer) {
	e := env.Shards.EngineOf(c.Key)
	old := operandOf(e, c.Key, w)
	x, isFloat := old.float()
	by, isFloatToo := longdouble.Parse(c.Args[2])
	if !isFloat || !isFloatToo {
		w.Error(errNotFloat.Error())
		return
	}
	sum := longdouble.Add(x, by)
	if sum.IsInf() {
		w.Error("ERR increment would produce NaN or Infinity")
		return
	}
	text := longdouble.Format(sum)
	e.StoreString(c.Key, text, old.expiryMillis)
	env.notify(notify.EventOfStrings, "incrbyfloat", c.Key)
	w.Bulk(text)
}

func (o operand) integer() (n int64, ok bool) {
	if !o.live {
		return 0, true
	}
	return resp.ParseRedisInt(o.text)
}

func (o operand) float() (x *big.Float, ok bool) {
	if !o.live {
		return new(big.Float), true
	}
	return longdouble.Parse(o.text)
}
