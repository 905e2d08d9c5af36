package server

import (
	"math"
	"sync/atomic"
	"time"
)

// This file keeps the server responsive while a script runs for a long time. A script holds all shards, so no command on keys
// can run meanwhile. Once the script has run for busy-reply-threshold, the loops go back to serving their connections: the
// script's own loop whenever the script yields, the others while they wait for their shards. As in Redis, they answer BUSY to
// all but the few commands that end the script or concern only the connection. Unlike in Redis, WATCH is not among those few,
// because it needs the shard of its key.
//
// So a busy pass can interrupt a loop wherever it waits for a shard, which is in StepAside, Acquire and any step over all shards,
// and also within a script or job.awaitIn. The interrupted code needs no care for that, because of these rules:
//
//   - The busy pass has an execution and batches of its own.
//   - The connection whose turn it interrupts runs no command, keeps its replies and stays open: see conn.isInterrupted. Any
//     other may be closed, as can always happen to a connection that waits in a queue or a batch.
//   - It may empty the queues and the inbox, so those hand out one element at a time, and say when there is none.
//   - It takes no shard, so it is never interrupted itself.
//   - It ends before the script does, so a later step over all shards finds the loop standing still: see busyPeriod.

const (
	// busyWait is how long a loop that waits for its shard polls for input at a time.
	busyWait = 5 * time.Millisecond
	// busyEvery is how often the loop that runs the script looks at its connections.
	busyEvery = time.Millisecond
)

// A busyPeriod is the time in which a script lets the other loops use their connections, although it has their shards.
type busyPeriod struct {
	on     atomic.Bool
	passes atomic.Int32 // of other loops, under way
}

func (p *busyPeriod) isOn() bool { return p.on.Load() }

func (p *busyPeriod) begin() { p.on.Store(true) }

// join runs a loop's busy pass if the period is on, and reports whether it has.
func (p *busyPeriod) join(pass func()) bool {
	p.passes.Add(1) // before the look, so that either end sees this pass, or the pass sees the end
	defer p.passes.Add(-1)
	if !p.isOn() {
		return false
	}
	pass()
	return true
}

// end returns when no other loop is in a busy pass. It calls wake to shorten their waits for input.
func (p *busyPeriod) end(wake func()) {
	p.on.Store(false)
	wake()
	for spins := 0; p.passes.Load() > 0; spins++ {
		waitForShard(spins)
	}
}

// endBusyPeriod is called by the loop of a script that has begun one, while it still has all shards.
func (s *Server) endBusyPeriod() {
	s.busy.end(func() {
		for _, l := range s.loops {
			l.wake()
		}
	})
}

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
	outer := l.execution
	l.execution = execution{now: l.server.clock.Now(), refusing: true, interrupted: outer.client}
	defer func() { l.execution = outer }()
	l.woken.Store(false)
	l.commitBatches() // their calls are decided, so their replies need not wait for the script
	l.drain()
	l.flushPushed()
	if l.turns.len()+l.pushed.len() > 0 {
		timeout = 0
	}
	l.look(timeout, true)
	for _, queue := range []*connQueue{&l.turns, &l.heavy} {
		for left := queue.len(); left > 0; {
			b := l.takeBatch()
			left = l.fill(b, queue, left)
			l.finish(b)
		}
	}
	l.evictClients()
}

// isInterrupted reports whether the connection's turn is under way beneath a busy pass. Only its own loop may ask.
func (c *conn) isInterrupted() bool { return c == c.loop.interrupted }

// closeLater ends an interrupted connection. Its command can finish, but no further one begins.
func (l *loop) closeLater(c *conn) {
	c.life = killed
	l.post(&envelope{OnShard: true, Deliver: func(l *loop) { l.close(c) }}) // which no busy pass delivers
}
