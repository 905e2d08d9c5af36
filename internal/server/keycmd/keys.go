package keycmd

import (
	"bytes"
	"math"
	"slices"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands on single keys that neither read nor write a key's value, nor set its expiry.

// eachKey calls do for each key of a call, in order. If there are more than two, it first prefetches the memory that their
// lookups need, which halves the time of a command with very many keys.
func (env *Env) eachKey(c Call, do func(e *engine.Engine, key engine.Key)) {
	step := c.Command.Keys.Step
	if len(c.Args) <= 1+2*step {
		do(env.Shards.EngineOf(c.Key), c.Key)
		if len(c.Args) > 1+step {
			second := env.Shards.Key(c.Key.DB, c.Args[1+step])
			do(env.Shards.EngineOf(second), second)
		}
		return
	}
	var memory [keyspace.PreloadKeys / 2]engine.Key
	for words := range slices.Chunk(c.Args[1:], len(memory)*step) {
		keys := memory[:len(words)/step]
		for i := range keys {
			keys[i] = env.Shards.Key(c.Key.DB, words[i*step])
			env.Shards.EngineOf(keys[i]).Announce(&keys[i])
		}
		var last *engine.Engine
		for _, key := range keys {
			if e := env.Shards.EngineOf(key); e != last {
				e.Preload()
				last = e
			}
		}
		for _, key := range keys {
			do(env.Shards.EngineOf(key), key)
		}
	}
}

func del(env *Env, c Call, w *resp.Writer) {
	deleted := int64(0)
	env.eachKey(c, func(e *engine.Engine, key engine.Key) {
		if env.remove(e, key) {
			deleted++
		}
	})
	w.Int(deleted)
}

func exists(env *Env, c Call, w *resp.Writer) { countLive(env, c, w, false) }

func touch(env *Env, c Call, w *resp.Writer) { countLive(env, c, w, true) }

// countLive replies with the number of the call's keys that are alive.
func countLive(env *Env, c Call, w *resp.Writer, isUse bool) {
	found := int64(0)
	env.eachKey(c, func(e *engine.Engine, key engine.Key) {
		_, _, live := e.Measure(key)
		if live {
			found++
		}
		if live && isUse {
			e.NoteUse(key)
		}
	})
	w.Int(found)
}

func typeOf(env *Env, c Call, w *resp.Writer) {
	if _, _, live := env.Shards.EngineOf(c.Key).Measure(c.Key); live {
		w.Simple("string")
	} else {
		w.Simple("none")
	}
}

// inSeconds rounds milliseconds to seconds as TTL and EXPIRETIME do.
func inSeconds(millis int64) int64 { return millis/1000 + millis%1000/500 }

// writeExpiry replies with a value computed from a key's expiry, or with Redis's -2 for a missing key and -1 for a key without
// an expiry.
func writeExpiry(env *Env, c Call, w *resp.Writer, of func(expiryMillis, nowMillis int64) int64) {
	e := env.Shards.EngineOf(c.Key)
	switch expiryMillis, _, live := e.Measure(c.Key); {
	case !live:
		w.Int(-2)
	case expiryMillis == engine.NoExpiry:
		w.Int(-1)
	default:
		w.Int(of(expiryMillis, e.Now()/clock.NanosPerMilli))
	}
}

func ttl(env *Env, c Call, w *resp.Writer) {
	writeExpiry(env, c, w, func(expiry, now int64) int64 { return inSeconds(expiry - now) })
}

func pttl(env *Env, c Call, w *resp.Writer) {
	writeExpiry(env, c, w, func(expiry, now int64) int64 { return expiry - now })
}

func expireTime(env *Env, c Call, w *resp.Writer) {
	writeExpiry(env, c, w, func(expiry, _ int64) int64 { return inSeconds(expiry) })
}

func pexpireTime(env *Env, c Call, w *resp.Writer) {
	writeExpiry(env, c, w, func(expiry, _ int64) int64 { return expiry })
}

func rename(env *Env, c Call, w *resp.Writer) {
	if v, live := move(env, c, w); live {
		moveTo(env, c, v)
		w.OK()
	}
}

func renameNX(env *Env, c Call, w *resp.Writer) {
	v, live := move(env, c, w)
	if !live {
		return
	}
	to := env.Shards.Key(c.Key.DB, c.Args[2])
	if env.Shards.EngineOf(to).Live(to) {
		w.Int(0)
		return
	}
	moveTo(env, c, v)
	w.Int(1)
}

// move returns the value of the key to be renamed, or replies that the key does not exist.
func move(env *Env, c Call, w *resp.Writer) (v engine.Value, live bool) {
	v, live = env.Shards.EngineOf(c.Key).PeekValue(c.Key)
	if !live {
		w.Error(argv.ErrNoSuchKey.Error())
	}
	return v, live
}

func moveTo(env *Env, c Call, v engine.Value) {
	if bytes.Equal(c.Args[1], c.Args[2]) {
		return
	}
	to := env.Shards.Key(c.Key.DB, c.Args[2])
	from := env.Shards.EngineOf(c.Key)
	level := from.LevelOf(c.Key)
	from.Delete(c.Key)
	env.replace(to, v, level)
	env.notify(notify.EventOfKeys, "rename_from", c.Key)
	env.notify(notify.EventOfKeys, "rename_to", to)
}

// replace stores the value that RENAME or COPY brings. To Redis the key is then new, whatever it
// held, and it has the event of a new key. A TAT is stored in place, without that event.
func (env *Env) replace(key engine.Key, v engine.Value, level eviction.Level) {
	e := env.Shards.EngineOf(key)
	if !v.IsTAT() {
		e.Delete(key)
	}
	e.StoreValueLeveled(key, v, level)
}

const errSameObject = "ERR source and destination objects are the same"

// copyKey answers COPY source destination [DB n] [REPLACE].
func copyKey(env *Env, c Call, w *resp.Writer) {
	to, replace := env.Shards.Key(c.Key.DB, c.Args[2]), false
	for i := 3; i < len(c.Args); i++ {
		switch {
		case argv.Is(c.Args[i], "REPLACE"):
			replace = true
		case argv.Is(c.Args[i], "DB") && i+1 < len(c.Args):
			i++
			db, err := env.ParseDB(c.Args[i])
			if err != nil {
				w.Error(err.Error())
				return
			}
			if db != 0 && env.Config().ClusterEnabled && !c.Standalone {
				w.Error("ERR Copying to another database is not allowed in cluster mode")
				return
			}
			to.DB = db
		default:
			w.Error(argv.ErrSyntax.Error())
			return
		}
	}
	if to.DB == c.Key.DB && bytes.Equal(c.Args[1], c.Args[2]) {
		w.Error(errSameObject)
		return
	}
	v, live := env.Shards.EngineOf(c.Key).Value(c.Key)
	if !live || !replace && env.Shards.EngineOf(to).Live(to) {
		w.Int(0)
		return
	}
	env.replace(to, v, env.Shards.EngineOf(c.Key).LevelOf(c.Key))
	env.notify(notify.EventOfKeys, "copy_to", to)
	w.Int(1)
}

// moveKey answers MOVE key db. The key's shard is the same in every database.
func moveKey(env *Env, c Call, w *resp.Writer) {
	if env.Config().ClusterEnabled && !c.Standalone {
		w.Error("ERR MOVE is not allowed in cluster mode")
		return
	}
	db, err := env.ParseDB(c.Args[2])
	if err != nil {
		w.Error(err.Error())
		return
	}
	if db == c.Key.DB {
		w.Error(errSameObject)
		return
	}
	e, to := env.Shards.EngineOf(c.Key), c.Key
	to.DB = db
	v, live := e.PeekValue(c.Key)
	if !live || e.Live(to) {
		w.Int(0)
		return
	}
	level := e.LevelOf(c.Key)
	e.Delete(c.Key)
	e.StoreValueLeveled(to, v, level)
	env.notify(notify.EventOfKeys, "move_from", c.Key)
	env.notify(notify.EventOfKeys, "move_to", to)
	w.Int(1)
}

// The engine's arrays per database are exactly as long as the configuration's limit on databases.
var _ [config.MaxDatabases]struct{} = [engine.Databases]struct{}{}

// ParseDB reads the number of a database, which must be below the value of the directive databases.
func (env *Env) ParseDB(word []byte) (int, error) {
	n, ok := resp.ParseRedisInt(word)
	switch {
	case !ok:
		return 0, argv.ErrNotInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, argv.ReplyError("ERR value is out of range, value must between -2147483648 and 2147483647")
	case n < 0 || n >= int64(env.Config().Databases):
		return 0, argv.ErrDBIndex
	}
	return int(n), nil
}

// remove deletes a key, tells of it, and reports whether it was there.
func (env *Env) remove(e *engine.Engine, key engine.Key) bool {
	live := e.Delete(key)
	if live {
		env.notify(notify.EventOfKeys, "del", key)
	}
	return live
}
