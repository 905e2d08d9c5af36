package keycmd

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/resp"
)

// This file decides which values a client may give to a key, and whether they are kept as TATs.
//
// A number that can be a TAT is one if it comes without an expiry, or with one that agrees with it.
// Everything else is a plain string, which limits-only refuses unless it is the state of a limit.

const (
	errNotTAT = argv.ReplyError("ERR value is not a TAT: a limiter key holds the time at which it expires, in decimal Unix nanoseconds, and nothing else")
	// errOtherExpiry is for a TAT that differs from the expiry given with it, or from the one that
	// KEEPTTL keeps.
	errOtherExpiry = argv.ReplyError("ERR value is a TAT, but the key's expiry is not the same time: a limiter key expires when its TAT is reached, give or take a second")
)

var errTooLong = argv.ReplyError(fmt.Sprintf("ERR string exceeds maximum allowed size (%d bytes in cellserver)", engine.MaxStringBytes))

// A newValue is what a command of the SET family is about to store.
type newValue struct {
	text     []byte
	tatNanos int64  // 0 unless it is a TAT that agrees with the expiry
	expiry   moment // never, unless one was given or is kept
	expires  bool   // the client has given the expiry
}

// parseValue reads a value that comes without an expiry.
func (env *Env) parseValue(word []byte) (v newValue, err error) {
	v = newValue{text: word, expiry: never}
	if n, isInteger := resp.ParseRedisInt(word); isInteger && gcra.IsTAT(n) {
		v.tatNanos = n
	}
	switch {
	case v.tatNanos == 0 && env.Config().LimitsOnly && limitstate.KindOf(word) == limitstate.None:
		return v, errNotTAT
	case len(word) > engine.MaxStringBytes:
		return v, errTooLong
	}
	return v, nil
}

// parseExpiring reads a value and the expiry in its options, if they have one.
func (env *Env) parseExpiring(c Call, word []byte, o *valueOptions, nowNanos int64) (v newValue, err error) {
	at, isGiven, err := o.moment(c, nowNanos)
	if err != nil {
		return v, err
	}
	if v, err = env.parseValue(word); err != nil || !isGiven {
		return v, err
	}
	v.expires = true
	return v, env.limitLife(&v, at)
}

// limitLife gives a value an expiry. A TAT that disagrees with it becomes a plain string.
func (env *Env) limitLife(v *newValue, at moment) error {
	v.expiry = at
	if v.tatNanos == 0 || at != never && gcra.AgreesWithExpiry(v.tatNanos, at.nanos) {
		return nil
	}
	if env.Config().LimitsOnly {
		return errOtherExpiry
	}
	v.tatNanos = 0
	return nil
}

// put stores a value for a command of the SET family, and tells of it.
//
// A TAT that has passed stands for a full bucket, so it deletes a key that is a TAT. On any other
// key it is more likely a timestamp or an id, and is kept as a string: a limiter that lost it
// would let every call pass.
func (env *Env) put(e *engine.Engine, key engine.Key, v newValue) {
	switch {
	case v.tatNanos > e.Now():
		e.Store(key, v.tatNanos)
	case v.tatNanos != 0 && (env.Config().LimitsOnly || holdsTAT(e, key)), v.expires && v.expiry.hasPassed(e.Now()):
		env.remove(e, key)
		return
	default:
		e.StoreString(key, v.text, v.expiry.millis)
	}
	env.notify(notify.EventOfStrings, "set", key)
	if v.expires {
		env.notify(notify.EventOfKeys, "expire", key)
	}
}

func holdsTAT(e *engine.Engine, key engine.Key) bool {
	v, _ := e.PeekValue(key)
	return v.IsTAT()
}

// onPlainStrings wraps a command whose result is a plain string, which limits-only refuses.
func onPlainStrings(h Handler) Handler {
	return func(env *Env, c Call, w *resp.Writer) {
		if env.Config().LimitsOnly {
			w.Error("ERR '" + c.Command.Name + "' works on plain strings, which 'limits-only yes' refuses: count with CL.THROTTLE, " +
				"or start the server with 'limits-only no'")
			return
		}
		h(env, c, w)
	}
}

// An operand is the value that a command is about to change.
type operand struct {
	text         []byte // empty for a missing key
	expiryMillis int64  // engine.NoExpiry for a missing key
	live         bool
}

// operandOf reads a key for a command that changes it. As in Redis, that is neither a hit nor a
// miss. The text is a copy, and valid until the reply is written or the engine returns another value.
func operandOf(e *engine.Engine, key engine.Key, w *resp.Writer) operand {
	v, live := e.PeekValue(key)
	if !live {
		return operand{text: []byte{}, expiryMillis: engine.NoExpiry}
	}
	return operand{textOf(v, w), v.ExpiryMillis, true}
}

// textOf returns a value as GET does. The digits of a TAT are in scratch(w).
func textOf(v engine.Value, w *resp.Writer) []byte {
	if v.IsTAT() {
		return v.AppendText(scratch(w))
	}
	return v.Bytes
}

// maxDigits is the length of the longest int64 in decimal.
const maxDigits = 20

// scratch returns the unused end of the reply buffer, with room for an integer. A value that is
// stored escapes to the engine's sinks, so a local array would be allocated for every call. What
// is put there is valid until the reply is written.
func scratch(w *resp.Writer) []byte {
	w.Buf = slices.Grow(w.Buf, maxDigits)
	return w.Buf[len(w.Buf):]
}

// noteRead counts a read as a use of the key, unless the client has set CLIENT NO-TOUCH.
func (c Call) noteRead(e *engine.Engine, key engine.Key, live bool) {
	if live && !c.NoTouch {
		e.NoteUse(key)
	}
}

// writeValue replies with a value, or with null.
func writeValue(v engine.Value, live bool, w *resp.Writer) {
	switch {
	case !live:
		w.Null()
	case v.IsTAT():
		var digits [maxDigits]byte
		w.Bulk(strconv.AppendInt(digits[:0], v.TATNanos, 10))
	default:
		w.Bulk(v.Bytes)
	}
}
