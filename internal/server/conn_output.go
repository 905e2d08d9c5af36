package server

import (
	"math"
	"time"

	"github.com/cellserver/cellserver/internal/netio"
)

// This file writes to connections: the replies to their commands, and pushed output, which is messages and the feed of MONITOR.
// conn_unsent.go deals with what the peer does not accept at once.

// pauseOutputBytes is how much output a connection may collect before it has to be written, and the next command waits for
// that. So the replies to a pipeline of KEYS are never all in memory together.
const pauseOutputBytes = 64 << 10

// flush writes as much of the output as it can, and closes the connection if that is due.
func (c *conn) flush() {
	if c.life == closed {
		return
	}
	if len(c.out) > 0 && c.follows() {
		c.loop.server.log.Warning("Replica %s sent a command that has a reply, disconnecting it", c.replica.name())
		c.loop.close(c) // a reply in the middle of the stream would spoil the replica's data
		return
	}
	if (c.stalled() || len(c.out) > 0) && !c.send() {
		return
	}
	c.letGo(cap(c.out))
	c.loop.outputs.give(c.out)
	c.out, c.behindSinceNs = nil, 0
	switch {
	case c.life == ending:
		c.loop.closeWritten(c)
	case c.life == killed:
		c.loop.expel(c)
	case c.awaits&netio.ForRoom != 0:
		c.judge()
	}
}

// send writes output and reports whether all of it is gone. What the peer does not accept is set aside.
func (c *conn) send() bool {
	written, err := 0, error(nil)
	if c.stalled() {
		err = c.sendUnsent()
	}
	if err == nil && len(c.out) > 0 {
		written, err = c.put(c.out)
	}
	switch err {
	case nil:
		return true
	case netio.ErrWouldBlock:
		c.setAside(written)
	default:
		c.loop.close(c)
	}
	return false
}

// push appends to a connection's output. It is called between batches, as the inbox is drained; loop.flushPushed writes the
// output once per pass.
func (c *conn) push(data []byte) {
	if c.life != alive {
		return
	}
	l := c.loop
	if c.out == nil {
		c.out = l.outputs.takeFor(len(data))
	}
	c.out = append(c.out, data...)
	if !c.pushed {
		c.pushed = true
		l.pushed.push(c)
	}
	if len(c.out) > pauseOutputBytes {
		c.flushPushed()
	}
	if c.life != closed && c.exceedsOutput() {
		c.closeBehind()
	}
}

// flushPushed writes what was pushed, unless it will be written anyway: after the connection's batch or turn, or once the peer has
// read what it was sent before.
func (c *conn) flushPushed() {
	switch {
	case c.batch != nil || c.isInterrupted():
	case c.stalled():
		c.setAside(0)
	default:
		c.flush()
	}
}

// flushedAtOnce is how many connections with pushed output are written to in one go: about 0.3 ms of system calls.
const flushedAtOnce = 64

// flushPushed writes to the connections whose pushed output has waited longest.
func (l *loop) flushPushed() {
	for range flushedAtOnce {
		c, found := l.pushed.pop()
		if !found {
			return
		}
		c.pushed = false
		c.flushPushed()
	}
}

// lookAfterEvery is how often a loop looks for clients that have been silent, or behind, for too long.
const lookAfterEvery = time.Second

// lookAfterClients closes the connections past their soft limit, and those that have been idle for longer than the
// configuration allows. Subscribers, monitors and waiting connections may stay silent for ever; for replicas see keepStream.
func (l *loop) lookAfterClients() {
	if l.now-l.lookedAfterNs < int64(lookAfterEvery) {
		return
	}
	l.lookedAfterNs = l.now
	for c := range l.behind {
		if c.life != closed && c.exceedsOutput() {
			c.closeBehind()
		}
		if c.life == closed || c.behindSinceNs == 0 {
			delete(l.behind, c)
		}
	}
	l.nextTimeoutNs = math.MaxInt64
	timeout := int64(l.server.config().TimeoutSeconds) * int64(time.Second)
	if timeout == 0 {
		return
	}
	for _, c := range l.conns {
		switch {
		case c.subs != nil || c.monitoring || c.follows() || c.waiting || c.batch != nil:
		case l.now-c.lastUseNs > timeout:
			l.server.log.Verbose("Closing idle client %d", c.id)
			l.expel(c)
		default:
			l.nextTimeoutNs = min(l.nextTimeoutNs, c.lastUseNs+timeout)
		}
	}
}

// timeoutLeft returns how long no client will time out. It counts whole seconds, because the loop does not check clients more
// often.
func (l *loop) timeoutLeft() time.Duration {
	return max(0, time.Duration(l.nextTimeoutNs-l.now)).Truncate(lookAfterEvery) + lookAfterEvery
}
