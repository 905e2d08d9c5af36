package server

import (
	"slices"

	"github.com/cellserver/cellserver/command"
	"github.com/cellserver/cellserver/engine"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/shard"
)

// This file executes batches. Calls on another loop's shard are executed by that loop, or by this one if the other lends its
// shard.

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

// execute runs the calls of a batch. Those for other shards go first, so that they are already on their way while the loop
// decides its own.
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
	if len(b.parcels) > 1 {
		l.dispatch(b)
	}
	l.shard.Engine().Advance(l.now)
	if b.replicatesAtOnce() {
		l.shard.AtOnce()
	}
	for calls := range slices.Chunk(b.calls, b.callsAtOnce()) {
		l.executeOwn(b, calls)
	}
	b.position.Include(l.shard.HandOver(l.now))
	b.spent += l.server.clock.Uptime() - started
	if b.outstanding == 0 {
		l.finish(b)
	} else {
		b.isFollowed = false // it ends when its calls are back, which may be after the pass
	}
}

// refuseWrite refuses a call that would change keys. The gates have let it pass, but then the server has become a replica. So whoever
// uses a shard looks once more: the server's part does not change meanwhile.
func (c *call) refuseWrite() {
	if c.command != nil && c.command.Has(command.Write) && c.err == nil {
		c.err = errReadOnly
	}
}

// executeOwn executes the calls that are on the loop's own shard.
func (l *loop) executeOwn(b *batch, calls []call) {
	e := l.shard.Engine()
	again := b.mustJudgeAgain(l.server)
	for i := range calls {
		if again && calls[i].shard == l.index {
			b.judgeAgain(l.server, &calls[i])
		}
		switch c := &calls[i]; {
		case c.shard != l.index:
		case c.check != nil:
			l.server.policies.Announce(c.check)
		case c.several == nil:
			e.Announce(&c.key)
		default:
			announceAll(e, c.several)
		}
	}
	e.Preload()
	l.server.policies.Preload(l.index)
	for i := range calls {
		c := &calls[i]
		switch {
		case c.shard != l.index:
		case b.staged:
			c.reply = l.apply(c, e, c.conn.version, c.freshReply())
		case c.mute:
			l.apply(c, e, c.conn.version, nil)
		default:
			c.conn.out = l.apply(c, e, c.conn.version, c.conn.out)
		}
	}
}

// dispatch gets the calls for other shards executed: in place if the shard's loop is waiting and lends it, otherwise by sending
// them to that loop.
func (l *loop) dispatch(b *batch) {
	for i := range b.calls {
		if c := &b.calls[i]; c.shard != l.index {
			p := l.parcelFor(b, c.shard)
			p.calls = append(p.calls, c)
			b.staged = true
		}
	}
	for i, p := range b.parcels {
		if p == nil || len(p.calls) == 0 {
			continue
		}
		target := l.server.loops[i]
		if target.shard.Borrow() {
			l.executeParcel(p, target)
			target.shard.GiveBack()
			b.position.Include(p.position)
			l.tally.Borrowed += uint64(len(p.calls))
			p.calls = p.calls[:0]
		} else {
			b.outstanding++
			l.tally.Sent += uint64(len(p.calls))
			target.post(&p.envelope)
		}
	}
}

// parcelFor returns the batch's parcel for a shard.
func (l *loop) parcelFor(b *batch, shard int) *parcel {
	if b.parcels[shard] == nil {
		p := &parcel{origin: l, batch: b}
		p.OnShard = true
		p.Deliver = p.arrive
		b.parcels[shard] = p
	}
	return b.parcels[shard]
}

// arrive handles the parcel's delivery. At the shard's loop, it executes the calls and sends the parcel back; back home, it
// finishes the batch if this was the last parcel outstanding.
func (p *parcel) arrive(l *loop) {
	if l != p.origin {
		started := l.readClock()
		if l.server.refusesWrites() {
			for _, c := range p.calls {
				c.refuseWrite()
			}
		}
		l.executeParcel(p, l)
		p.spent = l.server.clock.Uptime() - started
		p.origin.post(&p.envelope)
		return
	}
	p.calls = p.calls[:0]
	p.batch.spent += p.spent
	p.batch.position.Include(p.position)
	p.batch.outstanding--
	if p.batch.outstanding == 0 {
		l.finish(p.batch)
	}
}

// executeParcel executes a parcel's calls on the shard of another loop, which this loop holds.
func (l *loop) executeParcel(p *parcel, of *loop) {
	l.server.makeRoom(of, l.now)
	e := of.shard.Engine()
	e.Advance(l.now)
	if p.batch.replicatesAtOnce() {
		of.shard.AtOnce()
	}
	again := p.batch.mustJudgeAgain(l.server)
	for calls := range slices.Chunk(p.calls, p.batch.callsAtOnce()) {
		for _, c := range calls {
			if again {
				p.batch.judgeAgain(l.server, c)
			}
			switch {
			case c.check != nil:
				l.server.policies.Announce(c.check)
			case c.several == nil:
				e.Announce(&c.key)
			default:
				announceAll(e, c.several)
			}
		}
		e.Preload()
		l.server.policies.Preload(of.index)
		for _, c := range calls {
			c.reply = l.apply(c, e, c.conn.version, c.freshReply())
		}
	}
	p.position = of.shard.HandOver(l.now)
	of.publishShard(l.now)
}

// apply executes one call on its shard's engine and appends the reply to dst in the given version of RESP.
func (l *loop) apply(c *call, e *engine.Engine, version int, dst []byte) []byte {
	err := c.err
	if err == nil && c.command.decide != nil {
		decision := &l.decision
		if err = c.command.decide(e, &c.key, &c.limit, c.quantity, decision); err == nil {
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
	}
	if w.Buf[len(dst)] == '-' {
		l.countError(c.command, w.Buf[len(dst):])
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
	l.publish(!l.refusing)
	if b.hasChanges {
		b.appendReplies()
	} else if b.staged {
		for i := range b.calls {
			if c := &b.calls[i]; !c.mute {
				c.conn.out = append(c.conn.out, c.reply...)
			}
		}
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
