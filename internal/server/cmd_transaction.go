package server

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

const (
	errExecAborted  = "EXECABORT Transaction discarded because of previous errors."
	errExecAlone    = "ERR EXEC without MULTI"
	errDiscardAlone = "ERR DISCARD without MULTI"
	errNested       = "ERR MULTI calls can not be nested"
	errWatchInMulti = "ERR WATCH inside MULTI is not allowed"
)

func multi(l *loop, c *conn, _ [][]byte, w *resp.Writer) {
	if c.multi != nil {
		w.Error(errNested)
		return
	}
	c.multi = &transaction{asked: l.asked}
	w.OK()
}

func discard(l *loop, c *conn, _ [][]byte, w *resp.Writer) {
	if c.multi == nil {
		w.Error(errDiscardAlone)
		return
	}
	c.endTransaction()
	l.unwatch(c)
	w.OK()
}

// exec executes the queued commands as one step over all shards that they and the watched keys need.
func exec(l *loop, c *conn, _ [][]byte, w *resp.Writer) {
	transaction := c.multi
	switch {
	case transaction == nil:
		w.Error(errExecAlone)
		return
	case transaction.refused:
		if transaction.isRedirected {
			c.errorSource = fromRedirection
		}
		w.Error(errExecAborted)
	default:
		c.noteDecision()
		shards, needsLoops := l.shardsOfTransaction(c, make([]int, 0, 8))
		l.ranStep = l.ranStep || len(shards) > 1
		l.runStep(shards, needsLoops, func() {
			hasChanged := l.watchedChanged(c)
			l.unwatchHeld(c)
			if hasChanged {
				w.NullArray()
				return
			}
			l.runIfRoom(c, transaction, w)
		})
	}
	c.multi = transaction
	c.endTransaction()
	c.asking = false // one that was queued has no effect
	l.unwatch(c)
}

// runQueued executes the commands of a transaction. The loop holds their shards.
//
// The connection's turn ends afterwards only if one of them would have ended it by itself, so one write
// answers a whole pipeline of short transactions.
func (l *loop) runQueued(c *conn, transaction *transaction, w *resp.Writer) {
	c.isInExec = true
	defer func() { c.isInExec = false }()
	ranSlow := false
	w.Array(len(transaction.commands))
	for i, queued := range transaction.commands {
		if l.room.undo.HasFailed() {
			break
		}
		if i%keyspace.PreloadKeys == 0 {
			l.preloadQueued(c, transaction.commands[i:])
		}
		c.multi = transaction // so that the ACL log says that a refused command was in a transaction
		err := l.judge(c, queued.command, queued.words, byExec, false)
		c.multi = nil
		if err != nil {
			c.noteRejection(queued.command, err)
			w.Error(err.Error())
			continue
		}
		l.ranSlow = queued.command.Slow() && queued.command.keyed == nil // as in a batch, only the time counts for one on keys
		l.carryOut(&c.session, queued.command, queued.words, w)
		ranSlow = ranSlow || l.ranSlow
		if l.monitored {
			l.feedMonitors(c, queued.command, queued.words)
		}
		w.Version = c.version // HELLO may have changed it
	}
	l.ranSlow = ranSlow
}

// shardsOfTransaction returns the shards that EXEC needs, in ascending order and each once, and whether
// it needs the other loops stopped too. It uses the memory of buffer if that is large enough.
func (l *loop) shardsOfTransaction(c *conn, buffer []int) (shards []int, needsLoops bool) {
	shards = buffer[:0]
	for _, queued := range c.multi.commands {
		switch cmd := queued.command; cmd.Needs {
		case command.AllShards:
			return l.server.shards.All(), true
		case command.ItsKeys:
			for i := cmd.Keys.First; i < cmd.Keys.End(len(queued.words)); i += cmd.Keys.Step {
				shards = withShard(shards, l.server.shards.OfKey(queued.words[i]))
			}
		}
	}
	for shard, watched := range c.watched {
		if len(watched.list) > 0 {
			shards = withShard(shards, shard)
		}
	}
	return shards, false
}

// withShard adds a shard to an ascending list, unless it is there.
func withShard(shards []int, shard int) []int {
	if at, found := slices.BinarySearch(shards, shard); !found {
		return slices.Insert(shards, at, shard)
	}
	return shards
}

// watchedChanged reports whether any key that the connection watches has changed or expired since WATCH.
func (l *loop) watchedChanged(c *conn) bool {
	for shard, watched := range c.watched {
		for _, key := range watched.list {
			if l.server.shards.At(shard).Engine().HasChanged(key.watch, key.seen) {
				return true
			}
		}
	}
	return false
}

func watch(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	if c.multi != nil {
		w.Error(errWatchInMulti)
		return
	}
	l.inSteps(args, w, &watching{})
}

// watching is WATCH. Each key is watched from the step that reaches it, and all are watched before the reply.
type watching struct{ done int } // keys

func (t *watching) step(l *loop, words [][]byte, _ *resp.Writer, until time.Duration) (done bool) {
	c, keys := l.client, words[1:]
	if c.watched == nil {
		c.watched = newWatched(len(l.server.loops), len(keys))
	}
	for next := true; next; next = t.done < len(keys) && l.server.clock.Uptime() < until {
		some := keys[t.done:min(len(keys), t.done+pieceLength)]
		l.withKeys(l.shardsOfKeys(some, 1), func() {
			for _, key := range some {
				l.watch(c, key)
			}
		})
		t.done += len(some)
	}
	return t.done == len(keys)
}

func (t *watching) reply(w *resp.Writer) { w.OK() }

func (t *watching) gathered() *gathering { return nil }

func unwatch(l *loop, c *conn, _ [][]byte, w *resp.Writer) {
	l.unwatch(c)
	w.OK()
}
