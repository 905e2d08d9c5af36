package server

import (
	"maps"
	"slices"
	"time"
)

// This file assigns connections to a loop, and at their end undoes what was set up for them.

// adopt adds the connection to the loop.
func (l *loop) adopt(c *conn) {
	l.conns[c.id] = c
	c.charge(idleConnBytes)
	c.chargeTransport()
	l.survey.add(c)
	l.server.clientIDs.add(c.id)
	if c.inReserve {
		l.server.reserve.add(c)
	}
	if c.standalone {
		l.addStandalone(c)
	}
}

// close ends a connection at once; unwritten output is lost.
func (l *loop) close(c *conn) {
	if c.life == closed {
		return
	}
	if c.isInterrupted() {
		l.closeLater(c)
		return
	}
	c.socket.Closing()
	l.forget(c)
	if c.awaitsEnd {
		l.awaitEnd = append(l.awaitEnd, c.transport)
	} else {
		c.transport.Close()
	}
}

// expel is close for a connection that has done nothing wrong, so it may get the closing notice.
func (l *loop) expel(c *conn) {
	if c.getsNotice() {
		l.closeWithNotice(c)
	} else {
		l.close(c)
	}
}

// closeKilled ends a connection that is marked as killed. One that asks for the closing notice first
// gets a short time for replies that are held back or unsent. flush closes it after those.
func (l *loop) closeKilled(c *conn) {
	awaitsReplies := c.life != closed && (c.batch != nil || c.stalled())
	if !awaitsReplies || !c.asksForNotice() {
		l.expel(c)
		return
	}
	time.AfterFunc(l.server.stopTimes.close, func() {
		l.server.cutting.Lock() // the loop may have ended: see closePollers
		defer l.server.cutting.Unlock()
		l.post(&envelope{Deliver: func(l *loop) { l.close(c) }})
	})
}

// closeWritten ends a connection whose output is all written.
func (l *loop) closeWritten(c *conn) {
	if c.getsNotice() {
		l.closeWithNotice(c)
		return
	}
	if c.standalone && !l.stopping && !c.awaitsEnd {
		l.closeStandalone(c)
		return
	}
	if !l.stopping || c.awaitsEnd || c.follows() {
		l.close(c)
		return
	}
	l.forget(c)
	l.server.closeLast(c.transport, c.lastUseNs)
}

// forget undoes what was set up for a connection, and leaves only its transport.
func (l *loop) forget(c *conn) {
	freed := c.memoryBytes - idleConnBytes // the next client can reuse an idle connection's memory
	c.charge(-c.memoryBytes)
	c.life = closed
	c.out, c.task = nil, nil
	c.input, c.multi = input{}, nil
	c.dropUnsent()
	delete(l.conns, c.id)
	l.survey.remove(c)
	l.server.clientIDs.remove(c.id)
	l.unwatch(c)
	l.leave(c)
	l.stopMonitoring(c)
	l.detach(c)
	c.socket.Forget()
	l.poller.Remove(c.transport)
	if c.inReserve {
		l.server.reserve.remove(c)
	}
	if c.standalone {
		l.removeStandalone(c)
	}
	l.connections.Add(-1)
	l.afterChores(func() { l.server.memory.LetGo(freed) })
}

// leave ends all subscriptions of one of the loop's connections. The registry is updated a piece at a time.
func (l *loop) leave(c *conn) {
	subs := c.subs
	if subs == nil {
		return
	}
	c.subs = nil
	c.charge(-subs.bytes)
	subs.over.Store(true)
	for kind := range channelKinds {
		names := slices.Collect(maps.Keys(subs.names[kind]))
		l.do(inPieces(names, pieceLength, func(name string) { l.server.pubsub.remove(subs, kind, name) }))
	}
}

// stopMonitoring stops feeding a connection.
func (l *loop) stopMonitoring(c *conn) {
	if !c.monitoring {
		return
	}
	c.monitoring = false
	delete(l.monitors, c)
	l.monitorCount.Add(-1)
	l.server.monitors.Add(-1)
}

// dropUnsent discards the unsent output when the connection ends.
func (c *conn) dropUnsent() {
	c.holdUnsent(-c.unsent.held)
	c.unsent = unsent{}
	delete(c.loop.full, c)
}

// closedAtOnce is how many connections are closed between two looks at the clock: each takes some 10 microseconds.
const closedAtOnce = 8

// closeAll closes connections, which must already be marked as killed. If the server needs their
// memory, it waits for no replies.
func (l *loop) closeAll(conns []*conn, needsMemory bool) {
	closeOne := l.closeKilled
	if needsMemory {
		closeOne = l.expel
	}
	l.do(inPieces(conns, closedAtOnce, closeOne))
}
