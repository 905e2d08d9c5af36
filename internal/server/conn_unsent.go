package server

import (
	"bytes"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/observe"
)

// This file keeps the output that a connection's peer has not read.
//
// Many clients send a whole pipeline before they read the first reply. If the server stopped reading such a connection while
// its output waits, both sides would wait for ever. So the server keeps reading and stores the replies, up to a share of the
// memory for all connections. A peer that never reads costs that much, and then the server stops reading from it until it does.
// The output lies in a queue of buffers, from which it is written without ever being moved, however much there is.

const (
	// unsentShare is the part of what is left of the memory for unsent output that one connection may take: a third. A single
	// connection can thus have 64 MiB, some 2.5 million replies to CL.THROTTLE. A connection that takes all it can leaves three
	// quarters of what was free, so that later ones get some too.
	unsentShare = 3
	// sendBytes is the most unsent output that a connection is sent per turn: a peer that reads as fast as the server writes
	// must not keep the others waiting. It is what a stream accepts at a time.
	sendBytes = netio.StreamBytes
)

// strangersOutputLimit replaces the configured limit for a connection that has not authenticated. Anyone may be at the other
// end, so next to nothing is kept for it: while any output waits, the server does not read from the connection, and soon closes
// it. Redis closes it as soon as it would have to keep 1 KiB (CVE-2025-21605); the seconds here are for a peer that reads, but
// late.
var strangersOutputLimit = config.OutputLimit{
	HardBytes:   8 << 10, // more than the replies to one turn's commands, except those that repeat long words
	SoftBytes:   1,
	SoftSeconds: 2,
}

// exceedsShare reports whether a connection's unsent output exceeds its share. total is the unsent output of all connections,
// and most is the limit for it, all in bytes of memory.
func exceedsShare(held, total, most int64) bool { return held > (most-total)/unsentShare }

// put writes to the transport and counts the bytes.
func (c *conn) put(p []byte) (n int, err error) {
	n, err = c.transport.Write(p)
	c.socket.Moved(n)
	c.chargeTransport()
	if n > 0 {
		c.lastUseNs = c.loop.now
	}
	c.loop.tally.Writes++
	c.loop.tally.OutputBytes += uint64(n)
	return n, err
}

// setAside adds the output, except for the part already written, to the unsent output. If that exceeds the client's limit, the
// connection is closed.
func (c *conn) setAside(written int) {
	u, out := &c.unsent, c.out
	c.out = nil
	u.bytes += len(out) - written
	if last := len(u.buffers) - 1; last >= 0 && len(out) <= cap(u.buffers[last])-len(u.buffers[last]) {
		u.buffers[last] = append(u.buffers[last], out...)
		c.loop.outputs.give(out)
	} else {
		if c.mustAuthenticate() { // it is not read from now on, so nothing more will be added to the buffer
			c.loop.outputs.give(out)
			out, written = bytes.Clone(out[written:]), 0
		}
		u.buffers = append(u.buffers, out)
		c.holdUnsent(cap(out))
		u.written += written // nothing of out is written while other buffers are ahead of it
	}
	if c.exceedsOutput() {
		c.closeBehind()
		return
	}
	c.judge()
}

// sendUnsent writes as much of the unsent output as the peer accepts and the connection's turn allows.
func (c *conn) sendUnsent() error {
	u := &c.unsent
	for allowed := sendBytes; c.stalled(); {
		if allowed == 0 {
			return netio.ErrWouldBlock // for this turn; the transport will report room again
		}
		first := u.buffers[0]
		n, err := c.put(first[u.written:min(len(first), u.written+allowed)])
		u.written += n
		u.bytes -= n
		allowed -= n
		if u.written == len(first) {
			u.buffers[0] = nil // the queue's memory outlives it
			u.buffers, u.written = u.buffers[1:], 0
			c.holdUnsent(-cap(first))
			c.loop.outputs.give(first)
		}
		if err != nil {
			return err
		}
	}
	u.buffers = nil
	c.letGo(u.most)
	u.most = 0
	return nil
}

// judge decides, by the unsent output, whether to read from the connection.
func (c *conn) judge() {
	l, wasFull := c.loop, c.full
	c.full = c.stalled() && (c.mustAuthenticate() || exceedsShare(int64(c.unsent.held), l.server.unsentMemory.Load(), l.server.unsentLimit()))
	c.updateInterest()
	if c.full {
		l.full[c] = struct{}{}
	} else if wasFull {
		delete(l.full, c)
		l.requeue(c)
	}
}

// judgeFull resumes reading from connections that are allowed to continue because others have less unsent output now.
func (l *loop) judgeFull() {
	for c := range l.full {
		c.judge()
	}
}

// outputLimit returns the connection's limit. Monitors have that of subscribers. In Redis they count as normal clients, which
// have no limit, and a monitor that does not read fills the memory.
func (c *conn) outputLimit() *config.OutputLimit {
	switch {
	case c.follows():
		return &c.loop.server.config().OutputLimits.Replica
	case c.subs != nil || c.monitoring:
		return &c.loop.server.config().OutputLimits.PubSub
	case c.mustAuthenticate():
		return &strangersOutputLimit
	}
	return &c.loop.server.config().OutputLimits.Normal
}

// exceedsOutput reports whether the connection must be closed because of its unread output, and records when it passed its soft
// limit.
func (c *conn) exceedsOutput() bool {
	l, unsent, limit := c.loop, int64(c.unsentBytes()), c.outputLimit()
	hard := limit.HardBytes
	if hard > 0 && c.follows() {
		hard = max(hard, l.server.config().ReplBacklogSize) // as in Redis: the replica would come back and be sent as much again
	}
	if hard > 0 && unsent >= hard {
		return true
	}
	switch {
	case limit.SoftBytes == 0 || unsent < limit.SoftBytes:
		c.behindSinceNs = 0
	case c.behindSinceNs == 0:
		c.behindSinceNs = l.now
		l.behind[c] = struct{}{}
	default:
		return l.now-c.behindSinceNs > limit.SoftSeconds*int64(time.Second)
	}
	return false
}

// closeBehind closes a connection that has not read its output.
func (c *conn) closeBehind() {
	c.loop.published.Use(func(r *observe.Record) { r.OutputLimitCloses++ })
	c.loop.server.log.Warning("Client %d closed for overcoming of output buffer limits: %d bytes are unsent.", c.id, c.unsentBytes())
	c.loop.close(c)
}
