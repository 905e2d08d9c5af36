package server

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
// cmd_strings.go and cmd_expire.go. A key's value is its TAT in decimal, as redis-cell stores it, and its expiry is the TAT
// rounded up to Redis's milliseconds.

// eachKey calls do for each key, in order, of a call whose words are all keys. If there are several, it first prefetches the
// memory that their lookups need, which halves the time of a command with very many keys.
func (s *Server) eachKey(c *call, do func(e *engine.Engine, key engine.Key)) {
	if len(c.args) == 2 {
		do(s.shards.EngineOf(c.key), c.key)
		return
	}
	var keys [keyspace.PreloadKeys]engine.Key
	for words := range slices.Chunk(c.args[1:], len(keys)) {
		for i, word := range words {
			keys[i] = s.shards.Key(c.key.DB, word)
			s.shards.EngineOf(keys[i]).Announce(&keys[i])
		}
		for i := range words {
			s.shards.EngineOf(keys[i]).Preload()
		}
		for i := range words {
			do(s.shards.EngineOf(keys[i]), keys[i])
		}
	}
}

func del(s *Server, c *call, w *resp.Writer) {
	deleted := int64(0)
	s.eachKey(c, func(e *engine.Engine, key engine.Key) {
		if s.remove(e, key) {
			deleted++
		}
	})
	w.Int(deleted)
}

func exists(s *Server, c *call, w *resp.Writer) { countLive(s, c, w, (*engine.Engine).Get) }

func touch(s *Server, c *call, w *resp.Writer) { countLive(s, c, w, (*engine.Engine).Touch) }

// countLive replies with the number of the call's keys that read finds alive.
func countLive(s *Server, c *call, w *resp.Writer, read func(*engine.Engine, engine.Key) (int64, bool)) {
	found := int64(0)
	s.eachKey(c, func(e *engine.Engine, key engine.Key) {
		if _, live := read(e, key); live {
			found++
		}
	})
	w.Int(found)
}

func typeOf(s *Server, c *call, w *resp.Writer) {
	if _, live := s.shards.EngineOf(c.key).Get(c.key); live {
		w.Simple("string")
	} else {
		w.Simple("none")
	}
}

// inSeconds rounds milliseconds to seconds as TTL and EXPIRETIME do.
func inSeconds(millis int64) int64 { return (millis + 500) / 1000 }

// writeExpiry replies with a value computed from a key's expiry, or with Redis's -2 for a missing key. Redis's -1, for a key
// without an expiry, never occurs here.
func writeExpiry(s *Server, c *call, w *resp.Writer, of func(expiryMillis, nowMillis int64) int64) {
	e := s.shards.EngineOf(c.key)
	tatNanos, live := e.Get(c.key)
	if !live {
		w.Int(-2)
		return
	}
	w.Int(of(persistence.ExpiryMillis(tatNanos), e.Now()/clock.NanosPerMilli))
}

func ttl(s *Server, c *call, w *resp.Writer) {
	writeExpiry(s, c, w, func(expiry, now int64) int64 { return inSeconds(expiry - now) })
}

func pttl(s *Server, c *call, w *resp.Writer) {
	writeExpiry(s, c, w, func(expiry, now int64) int64 { return expiry - now })
}

func expireTime(s *Server, c *call, w *resp.Writer) {
	writeExpiry(s, c, w, func(expiry, _ int64) int64 { return inSeconds(expiry) })
}

func pexpireTime(s *Server, c *call, w *resp.Writer) {
	writeExpiry(s, c, w, func(expiry, _ int64) int64 { return expiry })
}

func rename(s *Server, c *call, w *resp.Writer) {
	if tatNanos, live := move(s, c, w); live {
		moveTo(s, c, tatNanos)
		w.OK()
	}
}

func renameNX(s *Server, c *call, w *resp.Writer) {
	tatNanos, live := move(s, c, w)
	if !live {
		return
	}
	to := s.shards.Key(c.key.DB, c.args[2])
	if _, taken := s.shards.EngineOf(to).Get(to); taken {
		w.Int(0)
		return
	}
	moveTo(s, c, tatNanos)
	w.Int(1)
}

// move returns the TAT of the key to be renamed, or replies that the key does not exist.
func move(s *Server, c *call, w *resp.Writer) (tatNanos int64, live bool) {
	tatNanos, live = s.shards.EngineOf(c.key).Get(c.key)
	if !live {
		w.Error(argv.ErrNoSuchKey.Error())
	}
	return tatNanos, live
}

func moveTo(s *Server, c *call, tatNanos int64) {
	if bytes.Equal(c.args[1], c.args[2]) {
		return
	}
	to := s.shards.Key(c.key.DB, c.args[2])
	s.shards.EngineOf(c.key).Delete(c.key)
	s.shards.EngineOf(to).Store(to, tatNanos)
	s.events.Notify(notify.EventOfKeys, "rename_from", c.key.DB, c.key.Bytes)
	s.events.Notify(notify.EventOfKeys, "rename_to", to.DB, to.Bytes)
}

const errSameObject = "ERR source and destination objects are the same"

// copyKey answers COPY source destination [DB n] [REPLACE].
func copyKey(s *Server, c *call, w *resp.Writer) {
	to, replace := s.shards.Key(c.key.DB, c.args[2]), false
	for i := 3; i < len(c.args); i++ {
		switch {
		case argv.Is(c.args[i], "REPLACE"):
			replace = true
		case argv.Is(c.args[i], "DB") && i+1 < len(c.args):
			i++
			db, err := s.parseDB(c.args[i])
			if err != nil {
				w.Error(err.Error())
				return
			}
			if db != 0 && s.member != nil {
				w.Error("ERR Copying to another database is not allowed in cluster mode")
				return
			}
			to.DB = db
		default:
			w.Error(argv.ErrSyntax.Error())
			return
		}
	}
	if to.DB == c.key.DB && bytes.Equal(c.args[1], c.args[2]) {
		w.Error(errSameObject)
		return
	}
	tatNanos, live := s.shards.EngineOf(c.key).Get(c.key)
	_, taken := s.shards.EngineOf(to).Get(to)
	if !live || taken && !replace {
		w.Int(0)
		return
	}
	s.shards.EngineOf(to).Store(to, tatNanos)
	s.events.Notify(notify.EventOfKeys, "copy_to", to.DB, to.Bytes)
	w.Int(1)
}

// moveKey answers MOVE key db. The key's shard is the same in every database.
func moveKey(s *Server, c *call, w *resp.Writer) {
	if s.member != nil {
		w.Error("ERR MOVE is not allowed in cluster mode")
		return
	}
	db, err := s.parseDB(c.args[2])
	if err != nil {
		w.Error(err.Error())
		return
	}
	if db == c.key.DB {
		w.Error(errSameObject)
		return
	}
	e, to := s.shards.EngineOf(c.key), c.key
	to.DB = db
	tatNanos, live := e.Get(c.key)
	if _, taken := e.Get(to); !live || taken {
		w.Int(0)
		return
	}
	e.Delete(c.key)
	e.Store(to, tatNanos)
	s.events.Notify(notify.EventOfKeys, "move_from", c.key.DB, c.key.Bytes)
	s.events.Notify(notify.EventOfKeys, "move_to", to.DB, to.Bytes)
	w.Int(1)
}

// The engine's arrays per database are exactly as long as the configuration's limit on databases.
var _ [config.MaxDatabases]struct{} = [engine.Databases]struct{}{}

// parseDB reads the number of a database, which must be below the value of the directive databases.
func (s *Server) parseDB(word []byte) (int, error) {
	n, ok := resp.ParseRedisInt(word)
	switch {
	case !ok:
		return 0, argv.ErrNotInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, argv.ReplyError("ERR value is out of range, value must between -2147483648 and 2147483647")
	case n < 0 || n >= int64(s.config().Databases):
		return 0, argv.ErrDBIndex
	}
	return int(n), nil
}

// ofLive answers an OBJECT subcommand, with null for a missing key, as Redis does.
func ofLive(s *Server, c *call, w *resp.Writer, answer func()) {
	if _, live := s.shards.EngineOf(c.key).Get(c.key); live {
		answer()
	} else {
		w.Null()
	}
}

func objectEncoding(s *Server, c *call, w *resp.Writer) {
	ofLive(s, c, w, func() { w.BulkString("embstr") }) // the encoding of redis-cell's keys
}

func objectRefcount(s *Server, c *call, w *resp.Writer) {
	ofLive(s, c, w, func() { w.Int(1) })
}

func objectIdleTime(s *Server, c *call, w *resp.Writer) {
	ofLive(s, c, w, func() { w.Error("ERR idle times are not kept: a limiter key holds its TAT and nothing else") })
}

func objectFreq(s *Server, c *call, w *resp.Writer) {
	ofLive(s, c, w, func() { w.Error("ERR access frequencies are not kept: a limiter key holds its TAT and nothing else") })
}

// memoryUsage answers MEMORY USAGE key [SAMPLES n].
func memoryUsage(s *Server, c *call, w *resp.Writer) {
	switch options := c.args[3:]; {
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
	ofLive(s, c, w, func() { w.Int(int64(keyspace.EntryBytes(len(c.key.Bytes)))) })
}

// put stores a key for a command on strings, and tells of it. hasExpiry says whether the client has given an expiry.
func (s *Server) put(e *engine.Engine, key engine.Key, tatNanos int64, hasExpiry bool) {
	if tatNanos <= e.Now() {
		s.remove(e, key)
		return
	}
	e.Store(key, tatNanos)
	s.events.Notify(notify.EventOfStrings, "set", key.DB, key.Bytes)
	if hasExpiry {
		s.events.Notify(notify.EventOfKeys, "expire", key.DB, key.Bytes)
	}
}

// remove deletes a key, tells of it, and reports whether it was there.
func (s *Server) remove(e *engine.Engine, key engine.Key) bool {
	live := e.Delete(key)
	if live {
		s.events.Notify(notify.EventOfKeys, "del", key.DB, key.Bytes)
	}
	return live
}
