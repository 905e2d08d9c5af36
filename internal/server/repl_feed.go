package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/netio"
)

// This file sends replicas the stream of changes.
//
// A replica is a connection of a loop like any other. The loop writes to it from the stream's own memory, as much as the peer
// accepts; whatever a slow replica has not read waits in the stream, which bounds it by client-output-buffer-limit.
//
// Any loop may append to the stream. While it has other work it tells the loops that have replicas only every feedEvery, so that
// one write carries the changes of many calls; before it sleeps it tells them at once. No change is overlooked: a loop with replicas
// announces that it is waiting before it looks at the stream for the last time, and wakeFeeders looks at the loop's state after
// the change is in the stream.

// feedEvery is how often busy loops send the stream: the longest that a change waits for others.
const feedEvery = 500 * time.Microsecond

// feedReplicas sends the loop's replicas what is new in the stream, and has the other loops do the same. If the loop has other work, it
// may put that off, and returns true.
func (l *loop) feedReplicas() (putOff bool) {
	s := l.server
	if s.stream.Offset() == l.fedTo && !s.replicas.asked.Load() {
		return false
	}
	if l.now-l.fedNs < int64(feedEvery) && (len(l.ready) > 0 || l.hasTurns()) {
		return true
	}
	if s.replicas.asked.Swap(false) {
		s.stream.Ask()
	}
	l.fedTo, l.fedNs = s.stream.Offset(), l.now
	s.wakeFeeders()
	for c := range l.replicas {
		c.feed()
	}
	return false
}

// owesReplicas reports whether the stream has grown since the loop's replicas were last fed.
func (l *loop) owesReplicas() bool { return len(l.replicas) > 0 && l.server.stream.Offset() != l.fedTo }

// wakeFeeders makes all loops that have replicas look at the stream, which has grown. Any goroutine may call it.
func (s *Server) wakeFeeders() {
	for _, l := range s.loops {
		if l.feeds.Load() {
			l.wake()
		}
	}
}

// cutReplicas disconnects the replicas that follow an id which the stream does not have any more. They come back and learn the new one.
func (s *Server) cutReplicas() {
	s.tell(func(l *loop) {
		for c := range l.replicas {
			c.feed()
		}
	})
}

// feed writes to a replica what is due, as much as it accepts and its turn allows.
func (c *conn) feed() {
	if c.life != alive {
		return
	}
	r, l := c.replica, c.loop
	for allowed := sendBytes; ; {
		due, ok := r.due()
		if !ok {
			l.close(c) // the stream has become another one, so the replica has to ask again
			return
		}
		if len(due) == 0 {
			break
		}
		if allowed == 0 {
			l.rouse(c)
			break
		}
		n, err := c.put(due[:min(len(due), allowed)])
		allowed -= n
		r.pass(n)
		l.server.replicas.sentBytes.Add(l.now, int64(n))
		if err != nil && err != netio.ErrWouldBlock {
			l.close(c)
			return
		}
		if r.stalled = err != nil; r.stalled {
			break
		}
	}
	c.updateInterest()
	if c.exceedsOutput() {
		c.closeBehind()
	}
}

// due returns the next bytes for the replica, or none if it has to wait. It returns ok = false if the stream has another id now.
func (r *replica) due() (data []byte, ok bool) {
	if len(r.first) > 0 || !r.streams {
		return r.first, r.reader == nil || !r.reader.IsLost()
	}
	return r.reader.Next()
}

// pass says that the first n bytes of what was due have been written.
func (r *replica) pass(n int) {
	if len(r.first) == 0 {
		r.reader.Pass(n)
		return
	}
	if n > 0 {
		r.heardNs.Store(r.conn.loop.now)
	}
	if r.first = r.first[n:]; len(r.first) == 0 && r.sent != nil {
		r.sent <- struct{}{}
	}
}
