package server

import (
	"slices"
	"time"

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
		w.Error(errExecAborted)
	default:
		l.exclusively(l.shardsOfTransaction(c), func() {
			if l.watchedChanged(c) {
				w.NullArray()
				return
			}
			w.Array(len(transaction.commands))
			for _, queued := range transaction.commands {
				c.multi = transaction // so that the ACL log says that a refused command was in a transaction
				err := l.judge(c, queued.command, queued.words, byExec)
				c.multi = nil
				if err != nil {
					w.Error(err.Error())
				} else {
					l.carryOut(&c.session, queued.command, queued.words, w)
					if l.monitored {
						l.feedMonitors(c, queued.command, queued.words)
					}
				}
				w.Version = c.version // HELLO may have changed it
			}
		})
	}
	c.multi = transaction
	c.endTransaction()
	c.asking = false // one that was queued has no effect
	l.unwatch(c)
}

func (l *loop) shardsOfTransaction(c *conn) []int {
	used := make(map[int]bool)
	for _, queued := range c.multi.commands {
		l.addShards(used, queued.command, queued.words)
	}
	for shard, watched := range c.watched {
		if len(watched.list) > 0 {
			used[shard] = true
		}
	}
	var shards []int
	for shard := range used {
		shards = append(shards, shard)
	}
	slices.Sort(shards)
	return shards
}

// watchedChanged reports whether any key that the connection watches has changed or expired since WATCH.
func (l *loop) watchedChanged(c *conn) bool {
	for shard, watched := range c.watched {
		e := l.server.shards.At(shard).Engine()
		for _, key := range watched.list {
			if e.HasChanged(key.watch, key.seen) {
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
		l.exclusively(l.shardsOfKeys(some, 1), func() {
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
