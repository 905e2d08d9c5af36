package keycmd

import (
	"bytes"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/notify"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/resp"
)

// An Env is what the commands use of a server.
type Env struct {
	Shards *shard.Set
	Config func() *config.Config
	Events *notify.Notifier
}

// notify publishes an event of a key, unless its change is undone.
func (env *Env) notify(class byte, event string, key engine.Key) {
	if env.Events.Wants(class) {
		db, name := key.DB, bytes.Clone(key.Bytes)
		env.Shards.EngineOf(key).OnCommit(func() { env.Events.Notify(class, event, db, name) })
	}
}

// A Call is one command. It is passed by value, because a pointer would escape to the heap.
type Call struct {
	Command *command.Command
	Key     engine.Key // the first one, in the client's database
	Args    [][]byte   // all words; their number fits the command's arity
	NoTouch bool       // CLIENT NO-TOUCH: reading a key does not count as a use of it

	Standalone bool // the client has come to standalone-port
}

// A Handler appends exactly one reply. The caller has the shards of all the call's keys.
type Handler func(env *Env, c Call, w *resp.Writer)

// Handlers are the functions of the commands, by full name.
var Handlers = map[string]Handler{
	"get":      get,
	"mget":     mget,
	"set":      set,
	"setnx":    setNX,
	"setex":    setEX,
	"psetex":   pSetEX,
	"getset":   getSet,
	"getdel":   getDel,
	"getex":    getEX,
	"mset":     mset,
	"msetnx":   msetNX,
	"strlen":   strlen,
	"getrange": getRange,
	"substr":   getRange,

	"append":      onPlainStrings(appendTo),
	"setrange":    onPlainStrings(setRange),
	"incr":        onPlainStrings(incr),
	"decr":        onPlainStrings(decr),
	"incrby":      onPlainStrings(incrBy),
	"decrby":      onPlainStrings(decrBy),
	"incrbyfloat": onPlainStrings(incrByFloat),
	"increx":      onPlainStrings(increx),

	"del":             del,
	"unlink":          del,
	"exists":          exists,
	"touch":           touch,
	"type":            typeOf,
	"ttl":             ttl,
	"pttl":            pttl,
	"expiretime":      expireTime,
	"pexpiretime":     pexpireTime,
	"expire":          expire,
	"pexpire":         pexpire,
	"expireat":        expireAt,
	"pexpireat":       pexpireAt,
	"persist":         persist,
	"rename":          rename,
	"renamenx":        renameNX,
	"copy":            copyKey,
	"move":            moveKey,
	"dump":            dump,
	"restore":         restore,
	"object|encoding": objectEncoding,
	"object|refcount": objectRefcount,
	"object|idletime": objectIdleTime,
	"object|freq":     objectFreq,

	"restore-asking": restore,

	"memory|usage": memoryUsage,
}
