package keycmd

import (
	"bytes"
	"math"
	"slices"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
	"github.com/cellserver/cellserver/server/internal/clock"
	"github.com/cellserver/cellserver/server/internal/notify"
)

// This file has the commands on single keys that neither read nor write a key's value, nor set its expiry: those are in
// strings.go and expire.go. A key's value is its TAT in decimal, as redis-cell stores it, and its expiry is the TAT
// rounded up to Redis's milliseconds.

// eachKey calls do for each key, in order, of a call whose words are all keys. If there are several, it first prefetches the
// memory that their lookups need, which halves the time of a command with very many keys.
func (env *Env) eachKey(c Call, do func(e *engine.Engine, key engine.Key)) {
	if len(c.Args) == 2 {
		do(env.Shards.EngineOf(c.Key), c.Key)
		return
	}
	var keys [keyspace.PreloadKeys]engine.Key
	for words := range slices.Chunk(c.Args[1:], len(keys)) {
		for i, word := range words {
			keys[i] = env.Shards.Key(c.Key.DB, word)
			env.Shards.EngineOf(keys[i]).Announce(&keys[i])
		}
		for i := range words {
			env.Shards.EngineOf(keys[i]).Preload()
		}
		for i := range words {
			do(env.Shards.EngineOf(keys[i]), keys[i])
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

func exists(env *Env, c Call, w *resp.Writer) { countLive(env, c, w, (*engine.Engine).Get) }

func touch(env *Env, c Call, w *resp.Writer) { countLive(env, c, w, (*engine.Engine).Touch) }

// countLive replies with the number of the call's keys that read finds alive.
func countLive(env *Env, c Call, w *resp.Writer, read func(*engine.Engine, engine.Key) (int64, bool)) {
	found := int64(0)
	env.eachKey(c, func(e *engine.Engine, key engine.Key) {
		if _, live := read(e, key); live {
			found++
		}
	})
	w.Int(found)
}

func typeOf(env *Env, c Call, w *resp.Writer) {
	if _, live := env.Shards.EngineOf(c.Key).Get(c.Key); live {
		w.Simple("string")
	} else {
		w.Simple("none")
	}
}

// inSeconds rounds milliseconds to seconds as TTL and EXPIRETIME do.
func inSeconds(millis int64) int64 { return (millis + 500) / 1000 }

// writeExpiry replies with a value computed from a key's expiry, or with Redis's -2 for a missing key. Redis's -1, for a key
// without an expiry, never occurs here.
func writeExpiry(env *Env, c Call, w *resp.Writer, of func(expiryMillis, nowMillis int64) int64) {
	e := env.Shards.EngineOf(c.Key)
	tatNanos, live := e.Get(c.Key)
	if !live {
		w.Int(-2)
		return
	}
	w.Int(of(persistence.ExpiryMillis(tatNanos), e.Now()/clock.NanosPerMilli))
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
	if tatNanos, live := move(env, c, w); live {
		moveTo(env, c, tatNanos)
		w.OK()
	}
}

func renameNX(env *Env, c Call, w *resp.Writer) {
	tatNanos, live := move(env, c, w)
	if !live {
		return
	}
	to := env.Shards.Key(c.Key.DB, c.Args[2])
	if _, taken := env.Shards.EngineOf(to).Get(to); taken {
		w.Int(0)
		return
	}
	moveTo(env, c, tatNanos)
	w.Int(1)
}

// move returns the TAT of the key to be renamed, or replies that the key does not exist.
func move(env *Env, c Call, w *resp.Writer) (tatNanos int64, live bool) {
	tatNanos, live = env.Shards.EngineOf(c.Key).Get(c.Key)
	if !live {
		w.Error(argv.ErrNoSuchKey.Error())
	}
	return tatNanos, live
}

func moveTo(env *Env, c Call, tatNanos int64) {
	if bytes.Equal(c.Args[1], c.Args[2]) {
		return
	}
	to := env.Shards.Key(c.Key.DB, c.Args[2])
	env.Shards.EngineOf(c.Key).Delete(c.Key)
	env.Shards.EngineOf(to).Store(to, tatNanos)
	env.Events.Notify(notify.EventOfKeys, "rename_from", c.Key.DB, c.Key.Bytes)
	env.Events.Notify(notify.EventOfKeys, "rename_to", to.DB, to.Bytes)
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
			if db != 0 && env.Config().ClusterEnabled {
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
	tatNanos, live := env.Shards.EngineOf(c.Key).Get(c.Key)
	_, taken := env.Shards.EngineOf(to).Get(to)
	if !live || taken && !replace {
		w.Int(0)
		return
	}
	env.Shards.EngineOf(to).Store(to, tatNanos)
	env.Events.Notify(notify.EventOfKeys, "copy_to", to.DB, to.Bytes)
	w.Int(1)
}

// moveKey answers MOVE key db. The key's shard is the same in every database.
func moveKey(env *Env, c Call, w *resp.Writer) {
	if env.Config().ClusterEnabled {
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
	tatNanos, live := e.Get(c.Key)
	if _, taken := e.Get(to); !live || taken {
		w.Int(0)
		return
	}
	e.Delete(c.Key)
	e.Store(to, tatNanos)
	env.Events.Notify(notify.EventOfKeys, "move_from", c.Key.DB, c.Key.Bytes)
	env.Events.Notify(notify.EventOfKeys, "move_to", to.DB, to.Bytes)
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

// ofLive answers an OBJECT subcommand, with null for a missing key, as Redis does.
func ofLive(env *Env, c Call, w *resp.Writer, answer func()) {
	if _, live := env.Shards.EngineOf(c.Key).Get(c.Key); live {
		answer()
	} else {
		w.Null()
	}
}

func objectEncoding(env *Env, c Call, w *resp.Writer) {
	ofLive(env, c, w, func() { w.BulkString("embstr") }) // the encoding of redis-cell's keys
}

func objectRefcount(env *Env, c Call, w *resp.Writer) {
	ofLive(env, c, w, func() { w.Int(1) })
}

func objectIdleTime(env *Env, c Call, w *resp.Writer) {
	ofLive(env, c, w, func() { w.Error("ERR idle times are not kept: a limiter key holds its TAT and nothing else") })
}

func objectFreq(env *Env, c Call, w *resp.Writer) {
	ofLive(env, c, w, func() { w.Error("ERR access frequencies are not kept: a limiter key holds its TAT and nothing else") })
}

// memoryUsage answers MEMORY USAGE key [SAMPLES n].
func memoryUsage(env *Env, c Call, w *resp.Writer) {
	switch options := c.Args[3:]; {
	case len(options) == 0:
	case len(options) == 2 && argv.Is(options[0], "SAMPLES"):
		if n, ok := resp.ParseRedisInt(options[1]); !ok {
			w.Error(argv.ErrNotInteger.Error())
			return
		} else if n < 0 {
			w.Error(argv.ErrSyntax.Error())
			return
		}
	default:
		w.Error(argv.ErrSyntax.Error())
		return
	}
	ofLive(env, c, w, func() { w.Int(int64(keyspace.EntryBytes(len(c.Key.Bytes)))) })
}

// put stores a key for a command on strings, and tells of it. hasExpiry says whether the client has given an expiry.
func (env *Env) put(e *engine.Engine, key engine.Key, tatNanos int64, hasExpiry bool) {
	if tatNanos <= e.Now() {
		env.remove(e, key)
		return
	}
	e.Store(key, tatNanos)
	env.Events.Notify(notify.EventOfStrings, "set", key.DB, key.Bytes)
	if hasExpiry {
		env.Events.Notify(notify.EventOfKeys, "expire", key.DB, key.Bytes)
	}
}

// remove deletes a key, tells of it, and reports whether it was there.
func (env *Env) remove(e *engine.Engine, key engine.Key) bool {
	live := e.Delete(key)
	if live {
		env.Events.Notify(notify.EventOfKeys, "del", key.DB, key.Bytes)
	}
	return live
}
