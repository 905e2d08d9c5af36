package server

import (
	"slices"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/resp"
)

// This file executes batches. A loop decides all its calls itself, and locks each shard only for that.

func (l *loop) takeBatch() *batch {
	if n := len(l.batches); n > 0 {
		b := l.batches[n-1]
		l.batches = l.batches[:n-1]
		return b
	}
	b := newBatch(len(l.server.loops))
	b.calendars.Used = &l.server.policies.CalendarInCall
	return b
}

// execute runs the calls of a batch, and answers them.
func (l *loop) execute(b *batch) {
	b.position, l.stepped = l.stepped, shard.Position{}
	b.hasDecided = b.hasDecided || len(b.calls) > 0 || b.position != shard.Position{}
	if len(b.calls) == 0 {
		l.finish(b)
		return
	}
	started := l.readClock()
	if l.server.refusesWrites() {
		for i := range b.calls {
			b.calls[i].refuseWrite()
		}
	}
	l.executeOnShards(b)
	b.spent += l.server.clock.Uptime() - started
	l.finish(b)
}

// refuseWrite refuses a call that would change keys. The gates have let it pass, but then the server has become a replica. So the loop
// looks once more: the server's part does not change until it next steps aside.
func (c *call) refuseWrite() {
	if c.command != nil && c.command.Has(command.Write) && c.err == nil {
		c.err = errReadOnly
	}
}

// executeOnShards goes round the shards that the batch has calls for, with one lock at a time unless they
// are tied. It passes over those that are locked, and waits only when all that remain are.
func (l *loop) executeOnShards(b *batch) {
	s, left := l.server, b.sortByShard()
	if len(b.tie.calls) > 0 {
		l.executeTied(b)
	}
	for len(left) > 0 {
		at := slices.IndexFunc(left, func(i int) bool { return s.shards.At(i).TryLock() })
		if at < 0 {
			at = 0
			l.published.ShardWaits.Add(1)
			s.shards.At(left[at]).Lock()
		}
		i := left[at]
		if i != l.index {
			l.tally.Borrowed += uint64(len(b.byShard[i]))
			if l.room.isTight { // beginBatch has made room in the loop's own
				s.maxmemory.MakeRoom(s.partitions[i], l.now)
			}
		}
		l.executeOn(i, b)
		s.shards.At(i).Unlock()
		b.byShard[i] = b.byShard[i][:0]
		left[at], left = left[0], left[1:]
	}
}

// executeOn executes a batch's calls on one shard, which the loop has locked.
func (l *loop) executeOn(index int, b *batch) {
	on := l.server.partitions[index]
	e := on.Engine()
	e.Advance(l.now)
	defer e.SwapPreload(e.SwapPreload(&b.preload))
	if b.replicatesAtOnce() {
		on.AtOnce()
	}
	for all, atOnce := b.byShard[index], b.callsAtOnce(); len(all) > 0; {
		calls := all[:min(atOnce, len(all))]
		all = all[len(calls):]
		l.preload(index, b, calls)
		for _, c := range calls {
			switch {
			case b.staged:
				if c.beginsStep {
					c.beginsStep = false
					b.position.Include(on.BeginStep())
				}
				l.stage(c, e)
			case c.mute:
				l.apply(c, e, c.conn.version, nil)
			default:
				c.conn.out = l.apply(c, e, c.conn.version, c.conn.out)
			}
		}
	}
	b.position.Include(on.HandOver(l.now))
	on.Publish(l.now)
}

// preload has the memory of some calls on one shard fetched at once.
func (l *loop) preload(index int, b *batch, calls []*call) {
	e, again := l.server.shards.At(index).Engine(), b.mustJudgeAgain(l.server)
	for _, c := range calls {
		if again {
			b.judgeAgain(l.server, c)
		}
		switch {
		case c.check != nil:
			l.server.policies.Announce(c.check)
		case c.several == nil:
			e.Announce(&c.key)
			if b.furtherKeys > 0 && c.keys() == 2 && c.command.verb == 0 { // a command with more keys preloads them itself
				second := l.server.shards.Key(c.key.DB, c.args[c.command.Keys.First+c.command.Keys.Step])
				e.Announce(&second)
			}
		default:
			announceAll(e, c.several)
		}
	}
	e.Preload()
	l.server.policies.Preload(index)
}

// stage executes a call whose reply appendReplies will write. A decision becomes text only there, when the
// shard is free again.
func (l *loop) stage(c *call, e *engine.Engine) {
	c.reply, c.unwritten = c.freshReply(), nothingUnwritten
	switch {
	case c.err != nil:
	case l.room.shortage != engine.NoShortage && l.mayNeedRoom(c, e): // apply runs it under an undo log
	case c.command.decide != nil:
		c.err, c.unwritten = c.command.decide(e, &c.key, &c.limit, c.quantity, &c.decision), unwrittenDecision
	case c.command == l.server.short[shortCheck] && c.check != nil && l.server.policies.IsPlain(c.check):
		if isPlain, err := l.server.policies.DecidePlain(c.check); isPlain {
			c.err, c.unwritten = err, unwrittenCheck
		}
	}
	if c.err != nil || c.unwritten == nothingUnwritten {
		c.reply, c.unwritten = l.apply(c, e, c.conn.version, c.reply), nothingUnwritten
	}
}

// appendReplies gives the connections the staged replies of a batch, and notes those to changes. A
// change that has got an error has done nothing.
func (b *batch) appendReplies() {
	for i := range b.calls {
		c := &b.calls[i]
		if c.mute {
			continue
		}
		out := c.conn.out
		if len(c.reply) > 0 {
			out = append(out, c.reply...)
		}
		switch d := &c.decision; {
		case c.unwritten == unwrittenDecision:
			out = resp.AppendThrottle(out, d.Limited, d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter)
		case c.unwritten == unwrittenCheck:
			out = c.check.AppendPlainReply(out)
		case c.err == nil && c.command.isChange(false) && c.reply[0] != '-':
			b.changes = append(b.changes, changeReply{c.conn, len(c.conn.out), len(out)})
		}
		c.conn.out = out
	}
}

// apply executes one call on its shard's engine and appends the reply to dst in the given version of RESP.
func (l *loop) apply(c *call, e *engine.Engine, version int, dst []byte) []byte {
	err := c.err
	mayBeUndone := l.room.shortage != engine.NoShortage && err == nil && l.beginUndoLog(c, e)
	if err == nil && c.command.decide != nil {
		decision := &l.decision
		err = c.command.decide(e, &c.key, &c.limit, c.quantity, decision)
		if mayBeUndone && !l.room.undo.End() {
			err = fullError(c.command)
		}
		if err == nil {
			return resp.AppendThrottle(dst, decision.Limited, decision.Limit, decision.Remaining, decision.RetryAfter, decision.ResetAfter)
		}
	}
	// The writer is the loop's: handlers take it by pointer, so a local one would be allocated on the heap.
	w := &l.writer
	*w = resp.Writer{Buf: dst, Version: version}
	if err != nil {
		w.Error(c.command.errorText(err))
	} else {
		c.command.keyed(l.server, c, w)
		if mayBeUndone && !l.room.undo.End() {
			w.Buf = w.Buf[:len(dst)]
			w.Error(fullError(c.command).Error())
		}
	}
	if w.Buf[len(dst)] == '-' {
		l.countError(c.command, w.Buf[len(dst):])
		if c.command != nil { // admit has noted the others
			noteError(c.conn, c.command, nil, w.Buf[len(dst)+1:])
		}
	}
	dst, w.Buf = w.Buf, nil
	return dst
}

// finish answers a batch whose calls have all been executed, which ends the pass for its connections. Everything that must be
// durable before a reply may leave is made durable before the first flush.
func (l *loop) finish(b *batch) {
	l.bookBatch(b)
	if len(b.transactions) > 0 {
		l.finishTransactions(b)
	}
	l.publish()
	if b.staged {
		b.appendReplies()
	}
	l.uncommitted = append(l.uncommitted, b)
	if !b.isFollowed || b.position.Log == 0 || len(l.uncommitted) == batchesPerWrite {
		l.commitBatches()
	}
}

// release sends the replies of a batch. Its connections go on. If the node of a cluster has lost the right to decide meanwhile, which it can
// only if it has stood still, another may have decided too: then nobody gets to know what this one has.
func (l *loop) release(b *batch) {
	if l.isStale(b) {
		for i := range b.entries {
			l.close(b.entries[i].conn)
		}
	}
	for i := range b.entries {
		l.letGo(&b.entries[i])
	}
	b.reset()
	l.batches = append(l.batches, b)
}

// letGo sends a connection's replies, and has it go on.
func (l *loop) letGo(e *entry) {
	c := e.conn
	c.batch = nil
	c.pending = e.pending
	c.keep(e.rest)
	c.flush()
	l.requeue(c)
}
