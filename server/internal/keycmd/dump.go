package keycmd

import (
	"math"

	"github.com/cellserver/cellserver/command"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/clock"
	"github.com/cellserver/cellserver/server/internal/notify"
)

// This file has DUMP and RESTORE, which move single keys between servers, whether redis-cell's or ours.

const (
	errBusyKey         = "BUSYKEY Target key name already exists."
	errInvalidTTL      = "ERR Invalid TTL value, must be >= 0"
	errInvalidIdleTime = "ERR Invalid IDLETIME value, must be >= 0"
	errInvalidFreq     = "ERR Invalid FREQ value, must be >= 0 and <= 255"
)

func dump(env *Env, c Call, w *resp.Writer) {
	tatNanos, live := env.Shards.EngineOf(c.Key).Get(c.Key)
	if !live {
		w.Null()
		return
	}
	w.Bulk(persistence.AppendPayload(nil, tatNanos))
}

// restore answers RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]. It makes Redis's checks in
// Redis's order. Only a limiter's key can be restored; an expired payload creates no key, whatever it held.
func restore(env *Env, c Call, w *resp.Writer) {
	options, err := parseRestoreOptions(c.Args[4:])
	if err != nil {
		w.Error(err.Error())
		return
	}
	e := env.Shards.EngineOf(c.Key)
	before, taken := e.Get(c.Key)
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
	expiry := int64(persistence.NoExpiry)
	switch nowMillis := e.Now() / clock.NanosPerMilli; {
	case options.absolute && ttl > 0:
		expiry = ttl
	case ttl > 0:
		expiry = nowMillis + min(ttl, math.MaxInt64-1-nowMillis)
	}
	tatNanos, err := persistence.ParsePayload(c.Args[3], expiry, e.Now())
	if err != nil {
		w.Error(err.Error())
		return
	}
	if c.Command.Has(command.Asking) {
		tatNanos = max(tatNanos, before) // a copy that comes late or twice forgets nothing
	}
	e.Store(c.Key, tatNanos)
	env.Events.Notify(notify.EventOfKeys, "restore", c.Key.DB, c.Key.Bytes)
	w.OK()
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
