package server

import (
	"github.com/cellserver/cellserver/resp"
)

// This file executes and answers the commands outside batches. EXEC and scripts execute many commands as one step, while their
// loop holds all the shards that they use.

// carryOut runs one command of the loop's client, or of its script, with access to the shards of its keys, and appends its
// reply. The session is the client's or the script's.
//
// The command's time runs from the end of the previous command in the step, or else from the beginning of the step, so the
// clock is read only once per command. A command that runs others, as EXEC does, includes their time.
func (l *loop) carryOut(s *session, cmd *operation, words [][]byte, w *resp.Writer) {
	began, spentBefore := l.bookedTo, l.spent
	if cmd.local == nil && cmd.own == nil {
		l.carryOutKeyed(s, cmd, words, w)
	} else {
		start := len(w.Buf)
		if cmd.local != nil {
			cmd.local(l, s, words, w)
		} else {
			cmd.own(l, l.client, words, w)
		}
		if len(w.Buf) > start && w.Buf[start] == '-' {
			l.countError(cmd, w.Buf[start:])
			noteError(l.client, cmd, words, w.Buf[start+1:])
		}
	}
	l.bookedTo = l.server.clock.Uptime()
	spent := l.bookedTo - began
	l.spent = spentBefore + spent // which has the time of the commands that this one has run
	if task := l.client.task; task != nil {
		task.book(spent) // it has only begun, and is counted when it is done
	} else {
		l.bookOne(l.client, cmd, words, spent)
	}
}

func (l *loop) carryOutKeyed(s *session, cmd *operation, words [][]byte, w *resp.Writer) {
	one := &l.single // one of its own would have to be allocated. It is reused as the calls of a batch are
	one.conn, one.command, one.key, one.args = l.client, cmd, l.server.shards.Key(s.db, words[cmd.Keys.First]), words
	if cmd.decide != nil {
		one.limit, one.quantity, one.err = limitOfCall(cmd, words)
		l.server.noteCalendar(&one.limit)
	}
	if l.server.refusesWrites() {
		one.refuseWrite()
	}
	if l.view != l.server.view.Load() { // it does not change within a step, but may have before
		(&batch{}).judgeAgain(l.server, one)
	}
	start := len(w.Buf)
	w.Buf = l.apply(one, l.server.shards.EngineOf(one.key), s.version, w.Buf)
	if cmd.isChange(s != &l.client.session) && w.Buf[start] != '-' {
		l.hasChanged = true
	}
	one.conn, one.key.Bytes, one.args, one.several, one.check, one.err = nil, nil, nil, nil, nil, nil
}

// answer appends the reply to a command that runs outside a batch, unless the client wants none. Anything pushed to the
// connection meanwhile, in a busyPass, follows the reply.
func (l *loop) answer(c *conn, reply func(w *resp.Writer)) {
	c.beginCommand()
	start := len(c.out)
	w := &l.answering
	*w = resp.Writer{Buf: c.out, Version: c.version}
	c.out = nil
	reply(w)
	if c.endCommand() {
		w.Buf = w.Buf[:start]
	} else if l.hasChanged {
		c.batch.changes = append(c.batch.changes, changeReply{c, start, len(w.Buf)})
	}
	l.hasChanged = false
	c.out = append(w.Buf, c.out...)
	w.Buf = nil // what the client has read is garbage
}

// answerError is answer for a command that is refused.
func (l *loop) answerError(c *conn, err error) {
	l.answer(c, func(w *resp.Writer) {
		start := len(w.Buf)
		w.Error(err.Error())
		l.countError(nil, w.Buf[start:])
	})
}

// shardsOf returns the shards of a command's keys, each once.
func (l *loop) shardsOf(cmd *operation, words [][]byte) []int {
	k := &cmd.Keys
	return l.shardsOfKeys(words[k.First:k.End(len(words))], k.Step)
}

// shardsOfKeys returns the shards of every step-th word, each once.
func (l *loop) shardsOfKeys(words [][]byte, step int) []int {
	shards := make([]int, 0, 4)
	for i := 0; i < len(words) && len(shards) < l.server.shards.Count(); i += step {
		shards = withShard(shards, l.server.shards.OfKey(words[i]))
	}
	return shards
}
