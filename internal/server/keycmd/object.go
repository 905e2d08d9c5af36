package keycmd

import (
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

// This file tells how a key is stored: OBJECT and MEMORY USAGE.

// ofLive answers an OBJECT subcommand, with null for a missing key, as Redis does.
func ofLive(env *Env, c Call, w *resp.Writer, answer func(v engine.Value)) {
	if v, live := env.Shards.EngineOf(c.Key).Value(c.Key); live {
		answer(v)
	} else {
		w.Null()
	}
}

// Encoding returns the name of the encoding that Redis 7 gives a value in SET. A TAT has that of
// redis-cell's keys.
func Encoding(v engine.Value) string {
	const maxEmbeddedBytes = 44
	if _, isInteger := resp.ParseRedisInt(v.Bytes); isInteger {
		return "int"
	}
	if len(v.Bytes) > maxEmbeddedBytes {
		return "raw"
	}
	return "embstr"
}

func objectEncoding(env *Env, c Call, w *resp.Writer) {
	ofLive(env, c, w, func(v engine.Value) { w.BulkString(Encoding(v)) })
}

func objectRefcount(env *Env, c Call, w *resp.Writer) {
	ofLive(env, c, w, func(engine.Value) { w.Int(1) })
}

func objectIdleTime(env *Env, c Call, w *resp.Writer) { refuseUsage(env, c, w, "idle times") }
func objectFreq(env *Env, c Call, w *resp.Writer)     { refuseUsage(env, c, w, "access frequencies") }

// refuseUsage answers a question about how a key has been used.
func refuseUsage(env *Env, c Call, w *resp.Writer, what string) {
	ofLive(env, c, w, func(v engine.Value) {
		if v.IsTAT() {
			w.Error("ERR " + what + " are not kept: a limiter key holds its TAT and nothing else")
		} else {
			w.Error("ERR " + what + " are not kept: a key holds its value and expiry, and nothing else")
		}
	})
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
	switch v, live := env.Shards.EngineOf(c.Key).PeekValue(c.Key); {
	case !live:
		w.Null()
	case v.IsTAT():
		w.Int(int64(keyspace.EntryBytes(len(c.Key.Bytes))))
	default:
		w.Int(int64(keyspace.StringBytes(len(c.Key.Bytes), len(v.Bytes))))
	}
}
