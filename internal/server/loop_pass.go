package server

// pass gives every waiting connection one turn, and as many heavy ones as there is time for. In a turn, the connection is read
// at most once, and one batch of its commands is executed. The rest has its turn in the next pass, so that newcomers, on
// connections and in the inbox, wait for one turn of each of the others and not for everything that they have sent.
func (l *loop) pass() {
	heavy := l.heavy.len() // not those that become heavy in this pass: they have had their turn
	for left := l.turns.len(); left > 0; {
		b := l.beginBatch()
		left = l.fill(b, &l.turns, left)
		if left > 0 && l.server.clientsExceedLimit() {
			left = 0 // clients are evicted between passes, and until then keys would make room for them
		}
		b.isFollowed = left > 0
		l.endBatch(b)
		if left > 0 && len(l.uncommitted) == 0 {
			l.work.Advance()
			l.feedReplicas() // a long pass makes more changes than a replica is sent in one turn
		}
	}
	l.commitBatches()
	if heavy == 0 {
		return
	}
	l.heavyTurn = true
	for began := l.server.clock.Uptime(); heavy > 0 && l.server.clock.Uptime()-began < heavyTime; heavy-- {
		b := l.beginBatch()
		l.fill(b, &l.heavy, 1)
		l.endBatch(b)
	}
	l.heavyTurn = false
}

// fill gives the first n connections of a queue their turns, until the batch is full, and returns how many of them still wait.
func (l *loop) fill(b *batch, queue *connQueue, n int) (left int) {
	for ; n > 0 && !b.full(); n-- {
		c, found := queue.pop()
		if !found {
			return 0 // a busy pass has served the others
		}
		l.client = c
		l.serve(b, c)
		l.client = nil
	}
	return n
}

func (l *loop) beginBatch() *batch {
	l.shard.StepAside(l.pause)
	l.drain()
	l.closeRecords()
	l.lookAround()
	if l.isBehind() {
		l.lookAtDisk() // a remedy applies to the very next command
	}
	l.lookAtRoom()
	l.quietNs = l.now
	b := l.takeBatch()
	b.view = l.view
	return b
}

func (l *loop) endBatch(b *batch) {
	l.runScripts(b)
	l.execute(b)
	if len(l.feed) > 0 {
		l.shareFeed()
	}
}

// serve gives a connection its turn. It writes what waits to be written, and then puts the connection into the batch, with the
// input that it still has to process or else with what can be read. If the connection has a task, serve does one step of that
// instead.
//
// Reading nothing before the rest is processed limits the input held in memory. It also means that the end of the input, which
// a client may send right after its last command, is seen after all commands.
func (l *loop) serve(b *batch, c *conn) {
	c.queued = false
	if l.refusing && c.task != nil {
		l.enqueue(c) // its next step may need a shard, or is the very one that is interrupted
		return
	}
	wasFull, roused := c.full, c.roused
	c.roused = false
	if roused && c.batch == nil && c.stalled() {
		c.flush()
		c.heavy = c.stalled() || c.task != nil
	}
	if roused && c.follows() {
		c.feed() // which rouses the connection again if there is more to send
	}
	switch {
	case c.discards:
		c.discardInput(b)
		return
	case wasFull || c.full:
		return // it is queued again when it is no longer full
	case c.life != alive || c.waiting || c.batch != nil:
		return // it is queued again when the pause is over or its batch answered
	case c.task != nil:
		l.server.writeAOF() // a task replies outside the batch, and may have deleted keys
		l.goOn(c)
		return
	}
	if c.isNode {
		l.enterBus(c)
		return
	}
	data, alive := c.in, true
	if !c.pending {
		c.readable = false
		data, alive = l.read(b, c)
	}
	if !alive {
		return
	}
	c.batch = b
	if c.out == nil {
		c.out = l.outputs.take()
	}
	if !c.authenticated {
		c.limitInput()
	}
	calls, keys := len(b.calls), b.furtherKeys
	l.spent, l.ranStep = 0, false
	rest, pending, others := l.parse(b, c, data)
	b.entries = append(b.entries, entry{c, rest, pending})
	if others > 0 || len(b.calls) > calls {
		c.heavy = l.spent > turnTime || others >= turnCommands || b.furtherKeys-keys > wideWords || c.task != nil ||
			pending && len(b.calls)-calls == cap(b.calls)
	}
	c.heavy = c.heavy || c.held != nil && len(c.held.words) > wideWords || !pending && len(rest) > wideBytes
}
