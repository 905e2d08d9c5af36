package server

import "time"

// This file decides the order in which a loop serves its connections.
//
// A connection waits for its turn in one of two queues, both first come, first served. Most wait in turns, and each of those
// has one turn per pass. Connections whose turns take long wait in heavy: they share heavyTime of each pass, in which at least
// one of them is served. So the others wait for one long command per pass, not for one from each client that sends them, and
// how often a connection is served depends on its work, not on its number of commands.
//
// A connection is heavy when it has used up its turn, by time, by the number of commands or with a full batch and more to come;
// when it has sent, or is sending, a very long command; while it has a task; and while it has output that the peer did not
// accept at once. It is light again after a short turn.

const (
	// turnTime is how long a connection's commands outside batches may take before its turn ends. Most commands take a
	// microsecond; one that takes longer than turnTime ends the turn as well.
	turnTime = 100 * time.Microsecond
	// turnCommands is how many commands outside batches may run in a turn.
	turnCommands = batchCalls
	// heavyTime is how long heavy connections are served per pass, and stepTime how long a step of a task may take.
	heavyTime = 500 * time.Microsecond
	stepTime  = heavyTime / 2
	// wideWords is the size of the largest command that may run in a light turn: about 0.1 ms of work.
	wideWords = 1 << 10
	// wideBytes is the equivalent for a command that has not arrived completely.
	wideBytes = 64 << 10
)

// A connQueue is a queue of connections that wait for their turn.
type connQueue struct {
	conns []*conn
	first int
}

func (q *connQueue) len() int { return len(q.conns) - q.first }

func (q *connQueue) push(c *conn) { q.conns = append(q.conns, c) }

// pop removes the first connection, if there is one.
func (q *connQueue) pop() (c *conn, found bool) {
	if q.len() == 0 {
		return nil, false
	}
	c = q.conns[q.first]
	q.conns[q.first] = nil
	q.first++
	switch {
	case q.first == len(q.conns):
		q.conns, q.first = q.conns[:0], 0
	case q.first > len(q.conns)/2 && len(q.conns) == cap(q.conns): // it would grow at the next push
		n := copy(q.conns, q.conns[q.first:])
		clear(q.conns[n:])
		q.conns, q.first = q.conns[:n], 0
	}
	return c, true
}

// enqueue queues a connection for a turn, unless it already is. It does not look at the connection's life, which another loop
// may be changing: this one may be waiting without its shard. For a closed connection, the turn does nothing.
func (l *loop) enqueue(c *conn) {
	switch {
	case c.queued:
		return
	case c.heavy:
		l.heavy.push(c)
	default:
		l.turns.push(c)
	}
	c.queued = true
}

// rouse notes that a connection may be ready, both for reading and for writing what waits.
func (l *loop) rouse(c *conn) {
	c.readable, c.roused = true, true
	l.enqueue(c)
}

// requeue queues a connection again if there is something to do for it.
func (l *loop) requeue(c *conn) {
	if !c.full && !c.waiting && (c.pending || c.readable || c.task != nil) {
		l.enqueue(c)
	}
}

// suspend leaves a connection alone until resume: nothing is read from it, and its next command is not begun.
func (c *conn) suspend() {
	c.waiting = true
	c.updateInterest()
}

// resume lets a connection go on, if it is still there.
func (c *conn) resume() {
	if c.life != closed {
		c.waiting = false
		c.updateInterest()
		c.loop.requeue(c)
	}
}

// hasTurns reports whether any connection waits for its turn.
func (l *loop) hasTurns() bool { return l.turns.len()+l.heavy.len() > 0 }

// A connSet is a set of connections.
type connSet map[*conn]struct{}

// look waits for connections to become ready, and queues them.
func (l *loop) look(timeout time.Duration, idle bool) {
	l.ready = l.poller.Wait(l.ready[:0], timeout, idle)
	for _, handle := range l.ready {
		l.rouse(handle.(*conn))
	}
}
