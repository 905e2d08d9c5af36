package keycmd

import (
	"errors"
	"math"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
)

// This file has DUMP and RESTORE, which move single keys between servers, whether redis-cell's or ours.

const (
	errBusyKey         = "BUSYKEY Target key name already exists."
	errInvalidTTL      = "ERR Invalid TTL value, must be >= 0"
	errInvalidIdleTime = "ERR Invalid IDLETIME value, must be >= 0"
	errInvalidFreq     = "ERR Invalid FREQ value, must be >= 0 and <= 255"
)

func dump(env *Env, c Call, w *resp.Writer) {
	v, live := env.Shards.EngineOf(c.Key).Value(c.Key)
	if !live {
		w.Null()
		return
	}
	w.Bulk(persistence.AppendStringPayload(nil, v.AppendText(nil)))
}

// restore answers RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]. It makes Redis's checks in
// Redis's order. An expired payload creates no key, whatever it held.
func restore(env *Env, c Call, w *resp.Writer) {
	options, err := parseRestoreOptions(c.Args[4:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	before, taken := e.Value(c.Key)
	if taken && !options.replace {
		w.Error(errBusyKey)
		return
	}
	ttl, ok := resp.ParseRedisInt(c.Args[2])
	if !ok {
		w.Error(argv.ErrNotInteger.Error())
		return
	}
	if ttl < 0 {
		w.Error(errInvalidTTL)
		return
	}
	v, err := restoredValue(c.Args[3], ttl, options.absolute, e.Now(), env.Config().LimitsOnly)
	if err != nil {
		w.Error(err.Error())
		return
	}
	// A TAT that comes late or twice forgets nothing. Strings have no such order, and their copy
	// wins: what is here was left by a MIGRATE that failed, after which the sender went on deciding.
	if c.Command.Has(command.Asking) && before.IsTAT() && v.Bytes == nil && v.TATNanos < before.TATNanos {
		v = before
	}
	e.StoreValue(c.Key, v)
	env.notify(notify.EventOfKeys, "restore", c.Key)
	w.OK()
}

// restoredValue returns the value that a payload and a TTL stand for. That of an expired key has no
// bytes and no TAT, and storing it deletes the key.
func restoredValue(payload []byte, ttl int64, absolute bool, nowNanos int64, limitsOnly bool) (engine.Value, error) {
	nowMillis, expiry := nowNanos/clock.NanosPerMilli, int64(engine.NoExpiry)
	relative := ttl > 0 && !absolute
	if relative {
		expiry = nowMillis + min(ttl, math.MaxInt64-1-nowMillis)
	} else if ttl > 0 {
		expiry = ttl
	}
	tatNanos, notTAT := persistence.ParsePayload(payload, expiry, nowNanos)
	switch {
	case notTAT == nil && tatNanos > 0:
		return engine.TATValue(tatNanos), nil
	case notTAT == nil, errors.Is(notTAT, persistence.ErrPayload):
		return engine.Value{}, notTAT
	}
	value, err := persistence.ParseStringPayload(payload, engine.MaxStringBytes)
	switch {
	case limitsOnly && limitstate.KindOf(value) == limitstate.None:
		return engine.Value{}, notTAT
	case errors.Is(err, persistence.ErrStringTooLong):
		return engine.Value{}, errTooLong
	case err != nil:
		return engine.Value{}, err
	case relative:
		expiry = limitstate.ExpiryOfCopy(value, nowMillis, expiry-nowMillis)
	}
	return engine.Value{Bytes: value, ExpiryMillis: expiry}.Clone(), nil
}

type restoreOptions struct{ replace, absolute bool }

func parseRestoreOptions(words [][]byte) (options restoreOptions, err error) {
	for i := 0; i < len(words); i++ {
		word, more := words[i], i+1 < len(words)
		switch {
		case argv.Is(word, "REPLACE"):
			options.replace = true
		case argv.Is(word, "ABSTTL"):
			options.absolute = true
		case argv.Is(word, "IDLETIME") && more:
			i++
			if n, ok := resp.ParseRedisInt(words[i]); !ok {
				return options, argv.ErrNotInteger
			} else if n < 0 {
				return options, argv.ReplyError(errInvalidIdleTime)
			}
		case argv.Is(word, "FREQ") && more:
			i++
			if n, ok := resp.ParseRedisInt(words[i]); !ok {
				return options, argv.ErrNotInteger
			} else if n < 0 || n > 255 {
				return options, argv.ReplyError(errInvalidFreq)
			}
		default:
			return options, argv.ErrSyntax
		}
	}
	return options, nil
}
