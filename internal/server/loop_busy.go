package server

import (
	"math"
	"time"
)

// This file keeps the server responsive while a script runs for a long time. A script holds all shards, so no command on keys
// can run meanwhile. Once the script has run for busy-reply-threshold, the loops go back to serving their connections: the
// script's own loop whenever the script yields, the others while they wait for their shards. As in Redis, they answer BUSY to
// all but the few commands that end the script or concern only the connection. Unlike in Redis, WATCH is not among those few,
// because it needs the shard of its key.

const (
	// busyWait is how long a loop that waits for its shard polls for input at a time, and so roughly how late it notices that
	// the script has ended.
	busyWait = 5 * time.Millisecond
	// busyEvery is how often the loop that runs the script looks at its connections.
	busyEvery = time.Millisecond
)

// busyFrom returns the server's uptime at which other clients start to get BUSY because of a script that began then.
func (l *loop) busyFrom(began time.Duration) time.Duration {
	millis := l.server.config().BusyReplyThresholdMillis
	if millis == 0 {
		return math.MaxInt64 // never
	}
	return began + time.Duration(millis)*time.Millisecond
}

// busyPass gives every connection that has sent something one turn, as pass does, but uses no shard. If none has, it waits for
// up to timeout. The loop may be in the middle of a pass, or even of a command.
func (l *loop) busyPass(timeout time.Duration) {
	interrupted := l.execution
	l.execution = execution{now: l.server.clock.Now(), refusing: true}
	defer func() { l.execution = interrupted }()
	l.woken.Store(false)
	l.drain()
	l.flushPushed()
	if l.turns.len()+l.pushed.len() > 0 {
		timeout = 0
	}
	l.look(timeout, true)
	for left := l.turns.len() + l.heavy.len(); left > 0; {
		b := l.takeBatch()
		for ; left > 0 && !b.full(); left-- {
			l.serveBusy(b)
		}
		l.finish(b)
	}
	l.evictClients()
}

// serveBusy serves the next connection. A connection with a task keeps waiting, since the task may need a shard.
func (l *loop) serveBusy(b *batch) {
	queue := &l.turns
	if queue.len() == 0 {
		queue = &l.heavy
	}
	c := queue.pop()
	if c.task != nil && c.life != closed {
		queue.push(c)
		return
	}
	l.serve(b, c)
}
