package server

import (
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/keycmd"
	"github.com/cellserver/cellserver/keyspace"
	"github.com/cellserver/cellserver/resp"
)

// parse turns a connection's input into calls of the batch, until the input is used up or the batch is full, and returns the
// rest of the input. pending reports that there is more to do once the batch is answered.
//
// A command that is not a call on keys is executed here and now, in its turn. If the connection has earlier calls in the
// batch, the command is held until they are answered. A command that may take long ends the connection's turn, and so do too
// many such commands: others is their number. See loop_turns.go.
func (l *loop) parse(b *batch, c *conn, data []byte) (rest []byte, pending bool, others int) {
	first, keys, stranger := len(b.calls), b.furtherKeys, c.mustAuthenticate()
	open := l.areGatesOpen(c)
	sendsScripts := c.last != nil && c.last.runsScript() // which saves other connections the look
	if sendsScripts && open && l.takesShortCalls(c) && l.addScripts(b, c, data) {
		return data, true, 0
	}
	for commands := 0; c.life == alive; commands++ {
		if len(b.calls) == cap(b.calls) || len(c.out) > pauseOutputBytes || stranger && commands == strangerCommands {
			return data, len(data) > 0 || c.held != nil, others
		}
		if open && l.takesShortCalls(c) {
			if data = l.addShortCalls(b, c, data); len(b.calls) == cap(b.calls) {
				continue
			}
			if n := l.addShortTransaction(b, c, data); n > 0 {
				data = data[n:]
				continue
			}
		}
		words, n, err := l.next(c, data)
		data = data[n:]
		if err == resp.ErrIncomplete {
			return data, false, others
		}
		before := len(b.calls)
		behindCalls := before > first
		switch {
		case err != nil && !behindCalls:
			l.protocolError(c, err)
		case err != nil, len(words) > wideWords && n > 0 && !l.heavyTurn, !l.admit(b, c, words, behindCalls, open):
			c.hold(words, err)
			return data, true, others
		}
		if len(b.calls) == before {
			others++
		}
		if l.ranSlow || c.task != nil || l.spent > turnTime || others >= turnCommands || b.furtherKeys-keys > wideWords {
			l.ranSlow = false
			return data, len(data) > 0, others
		}
		if len(b.calls) == before || l.ownWords { // a call can't change the answer, but a held command can
			open = l.areGatesOpen(c)
		}
	}
	return nil, false, others
}

// strangerCommands is how many commands an unauthenticated connection may send per turn: more than it needs to authenticate,
// but few enough that their replies, all of them errors, take next to no memory if the client never reads them.
const strangerCommands = 16

// keptWords is the size of the largest command whose word slice is kept for the next command.
const keptWords = 1 << 10

// next returns the connection's next command: the held one, or the first in data, of which it consumes n bytes.
func (l *loop) next(c *conn, data []byte) (words [][]byte, n int, err error) {
	l.ownWords = c.held != nil
	if held := c.held; held != nil {
		c.held = nil
		c.charge(-held.bytes)
		return held.words, 0, held.err
	}
	if c.last == nil && beginsTLS(data) { // otherwise both sides could wait for each other for ever
		return nil, 0, errTLSAtPlainPort
	}
	if cap(l.words) > keptWords {
		l.words = nil
	}
	l.words, n, err = c.parser.Next(data, l.words[:0])
	return l.words, n, err
}

// protocolError answers input that is not a command and closes the connection.
func (l *loop) protocolError(c *conn, err error) {
	c.end()
	c.noteProtocolError(err)
	if err != resp.ErrCrossProtocol {
		w := resp.Writer{Buf: c.out, Version: c.version}
		w.Error(err.Error())
		l.countError(nil, w.Buf[len(c.out):])
		c.out = w.Buf
	}
}

// admit accepts one command, either as a call of the batch or by executing it. It returns false, and has done nothing, if the
// command must wait for the connection's calls in the batch or for something else. open is what areGatesOpen says.
func (l *loop) admit(b *batch, c *conn, words [][]byte, behindCalls, open bool) bool {
	cmd, err := l.lookup(words)
	l.isFirst = c.last == nil
	if cmd != nil {
		c.last = cmd
	} else {
		c.noteUnknownCommand(words)
	}
	l.asked = c.asking || c.multi != nil && c.multi.asked || cmd != nil && cmd.Has(command.Asking)
	if err == nil {
		by := asGiven
		if c.multi != nil {
			by = asQueued
		}
		if err = l.judge(c, cmd, words, by, open); err == errWait {
			return false
		}
	}
	c.asking = false
	c.endCaching(cmd)
	if err != nil {
		c.noteRejection(cmd, err)
	}
	if err != nil && cmd != nil && cmd.Action == command.RunsQueue {
		err = l.abort(c, err)
	}
	if c.multi != nil {
		l.admitToTransaction(c, cmd, words, err)
		if l.monitored && err == nil && c.multi == nil {
			l.feedMonitors(c, cmd, words)
		}
		return true
	}
	switch {
	case err != nil && (l.refusing || l.holds != nil): // the batch is not executed, or has no call of the connection
		l.countRejection(cmd)
		l.answerError(c, err)
	case err != nil:
		l.countRejection(cmd)
		l.addFailure(b, c, err)
	case cmd.decide != nil:
		l.addDecision(b, c, cmd, words)
		l.markLooking(b)
	case cmd.readsTickets && l.server.hasManyTickets(words[1]):
		if behindCalls {
			return false
		}
		l.runUsageInSteps(c, cmd, words)
	case l.ranStep && cmd.isPlain() && !behindCalls && l.looks == nil:
		l.runOverShards(c, cmd, words)
	case cmd.keyed != nil:
		l.addKeyed(b, c, cmd, words, l.server.shards.Key(c.db, words[cmd.Keys.First]))
		l.markLooking(b)
	default:
		if behindCalls {
			return false
		}
		l.runLocal(c, cmd, words)
	}
	if l.monitored && err == nil {
		l.feedMonitors(c, cmd, words)
	}
	return true
}

// admitToTransaction is admit for a connection that has sent MULTI. Its calls from before have been answered, and it has put
// none into a batch since.
func (l *loop) admitToTransaction(c *conn, cmd *operation, words [][]byte, err error) {
	if err == nil && l.looks != nil && c.queues(cmd) {
		if err = l.judgeQueued(c, cmd, words); err != nil {
			c.noteRejection(cmd, err)
		}
	}
	switch {
	case err != nil:
		l.countRejection(cmd)
		l.refuse(c, err)
	case cmd.Has(command.NoMulti):
		l.refuse(c, argv.ReplyError("ERR Command not allowed inside a transaction"))
	case c.queues(cmd):
		l.queue(c, cmd, words)
	default:
		l.runLocal(c, cmd, words)
	}
}

const errPolicyKey = argv.ReplyError("ERR the key of a limit must not be one that policies and tickets use, which begin with cl:{")

// lookup finds the command and checks the number of its words and its keys.
func (l *loop) lookup(words [][]byte) (*operation, error) {
	cmd := l.recent.find(l.server.commands, words)
	switch {
	case cmd == nil:
		return nil, argv.ReplyError(keycmd.WithAdvice(resp.UnknownCommand(withoutPasswords(words)), words[0]))
	case !cmd.Takes(len(words)):
		return cmd, cmd.errArity
	case cmd.Subcommands != nil && len(words) > 1:
		return nil, argv.ReplyError(resp.UnknownSubcommand(cmd.Name, words[1]))
	case cmd.Keys.Step == 0:
		return cmd, nil
	}
	for i := cmd.Keys.First; i < cmd.Keys.End(len(words)); i += cmd.Keys.Step {
		if len(words[i]) > keyspace.MaxKeyBytes {
			return cmd, argv.ErrKeyTooLong
		}
		if cmd.sparesPolicies && policy.IsKey(words[i]) {
			return cmd, errPolicyKey
		}
	}
	return cmd, nil
}

// add puts a call into the batch and sets the fields that all kinds of calls have.
func (l *loop) add(b *batch, c *conn, cmd *operation, shard int) *call {
	call := b.add()
	c.beginCommand()
	call.conn, call.command, call.shard, call.mute, call.err = c, cmd, shard, c.endCommand(), nil
	return call
}

// addFailure puts the reply to an invalid command into the batch, so that it is sent in order.
func (l *loop) addFailure(b *batch, c *conn, err error) {
	call := l.add(b, c, nil, l.index)
	call.key, call.err = engine.Key{}, err
}

// addDecision adds a call of CL.THROTTLE key max_burst count period [quantity], or of a command like it.
func (l *loop) addDecision(b *batch, c *conn, cmd *operation, words [][]byte) {
	key := l.server.shards.Key(c.db, words[1])
	call := l.add(b, c, cmd, l.server.shards.OfHash(key.Hash))
	call.key = key
	call.limit, call.quantity, call.err = limitOfCall(cmd, words)
	l.server.noteCalendar(&call.limit)
}

func (l *loop) addKeyed(b *batch, c *conn, cmd *operation, words [][]byte, key engine.Key) {
	call := l.add(b, c, cmd, l.server.shards.OfHash(key.Hash))
	call.key, call.args = key, words
	if l.ownWords {
		b.ownWords = true
	} else {
		call.args = b.keep(words)
	}
	b.furtherKeys += call.keys() - 1
	l.tieKeys(b, call)
	if cmd.parse != nil {
		call.err = cmd.parse(l.server, b, call)
	}
}

// runOverShards executes a command as one step over the shards of its keys, outside the batch.
func (l *loop) runOverShards(c *conn, cmd *operation, words [][]byte) {
	l.bookedTo = l.server.clock.Uptime()
	c.noteDecision()
	l.answer(c, func(w *resp.Writer) {
		l.withKeys(l.shardsOf(cmd, words), func() { l.carryOut(&c.session, cmd, words, w) })
	})
}

// runLocal executes a command on the connection itself, or on the whole keyspace.
func (l *loop) runLocal(c *conn, cmd *operation, words [][]byte) {
	l.ranSlow = cmd.Slow()
	if l.holds != nil { // among the scripts of a batch, each of which has a time of its own
		l.advanceHeld()
	} else {
		l.bookedTo = l.server.clock.Uptime()
	}
	if l.looks != nil {
		l.runLooking(c, cmd, words)
		return
	}
	l.answer(c, func(w *resp.Writer) { l.carryOut(&c.session, cmd, words, w) })
}

// runLooking is runLocal for a command on keys of a slot that moves.
func (l *loop) runLooking(c *conn, cmd *operation, words [][]byte) {
	r := l.looks
	l.answer(c, func(w *resp.Writer) {
		l.exclusively(l.server.shards.All(), func() {
			if refusal := l.missing(r, keysOfRequest(c, cmd, words, l.server.appendKeysToFind)); refusal != "" {
				if cmd.Action == command.RunsQueue {
					c.endTransaction()
					l.unwatch(c)
				}
				w.Error(refusal)
				return
			}
			l.carryOut(&c.session, cmd, words, w)
		})
	})
}

// judgeQueued refuses to queue a command whose keys are not here, or not any more, as Redis does: rueidis sends a transaction to the other
// node if one of its commands is redirected, but not if only EXEC is. EXEC looks again, at all keys.
func (l *loop) judgeQueued(c *conn, cmd *operation, words [][]byte) (err error) {
	l.exclusively(l.server.shards.All(), func() {
		if refusal := l.missing(l.looks, keysOfRequest(c, cmd, words, l.server.appendKeysToFind)); refusal != "" {
			err = redirection(refusal)
		}
	})
	return err
}
