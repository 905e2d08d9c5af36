package server

import (
	"math"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
)

// This file makes commands wait for the end of a CLIENT PAUSE. No loop is blocked: a connection whose next command must wait is
// left alone until its loop sees that the pause is over.

// pauseClients sets a pause or extends the current one: the later end and the stricter kind win.
func (s *Server) pauseClients(now int64, length time.Duration, all bool) {
	end := now + int64(length)
	for {
		old := s.pause.Load()
		next := &clientPause{endNs: end, all: all}
		if old != nil && old.endNs > now {
			next.endNs, next.all = max(next.endNs, old.endNs), next.all || old.all
		}
		if s.pause.CompareAndSwap(old, next) {
			return
		}
	}
}

// unpauseClients ends the pause and makes all loops notice.
func (s *Server) unpauseClients() {
	s.pause.Store(nil)
	s.tell((*loop).lookAround)
}

// failoverPause makes writes wait while a replica is about to take over.
var failoverPause = clientPause{endNs: math.MaxInt64}

// yieldPause makes everything wait while a node's replica is about to take over in a cluster.
var yieldPause = clientPause{endNs: math.MaxInt64, all: true}

// lookAtLease finds out for how long this node of a cluster may decide. It does so once a pass, with a clock that counts the time for which
// the machine was suspended; until the next pass the server's own clock will do.
func (l *loop) lookAtLease() {
	if l.server.member == nil {
		return
	}
	l.decidesTill = 0
	if left := l.server.decidesFor(); left > 0 {
		l.decidesTill = l.server.clock.Uptime() + min(left, clock.Tick) // the next lease may be shorter
	}
}

// lookAround updates what applies to all commands of the next batch: whether there are monitors, whether the server is a replica, and
// whether clients are paused. After a pause, the waiting connections continue.
func (l *loop) lookAround() {
	l.monitored = l.server.monitors.Load() > 0
	status := l.server.status()
	if master := status.link; master != nil {
		c := l.server.config()
		l.readOnly, l.stale = c.ReplicaReadOnly, !c.ReplicaServeStaleData && !master.IsUp() || l.server.follower.KeysDropped()
	} else {
		l.readOnly, l.stale = false, false
	}
	l.isAlone = l.server.lacksReplicas(l.now)
	if l.view = l.server.view.Load(); l.view != nil && l.decidesTill <= 0 {
		l.view = l.view.WithoutLease()
	}
	l.paused = l.server.pause.Load()
	if l.paused != nil && l.paused.endNs <= l.now {
		l.paused = nil
	}
	switch pause := status.Role.Pause(); {
	case pause == lifecycle.PauseAll:
		l.paused = &yieldPause
	case pause == lifecycle.PauseWrites && l.paused == nil:
		l.paused = &failoverPause
	}
	if l.paused == nil && len(l.waiting) > 0 {
		l.resumeWaiting()
	}
}

// awaitLookAround returns when all loops go by the server's present state, and have executed all calls
// that they accepted before; or ErrServerClosed if the loops end first. The replies to those calls may still be
// waiting for the AOF or for replicas. A loop must not call it.
func (s *Server) awaitLookAround() error {
	// A loop takes work on its shard only between batches, and never in a busy pass, which may interrupt one.
	return s.onEachShard((*loop).lookAround)
}

// holdsBack reports whether the pause makes a command wait. Replicas are exempt, and monitors, which Redis treats as a kind of replica; and
// CLUSTER BUS with the AUTH before it, for the nodes of a cluster have to talk to end the pause.
func (l *loop) holdsBack(c *conn, cmd *operation) bool {
	isNode := cmd.Action == command.EntersBus || (cmd.Action == command.LogsIn && l.server.member != nil)
	return l.paused != nil && !c.monitoring && !c.follows() && !isNode && (l.paused.all || c.mayWrite(cmd))
}

// mayWrite reports whether the command may change the keyspace or reach other clients, so that a pause of writes applies to it.
func (c *conn) mayWrite(cmd *operation) bool {
	if c.runsQueue(cmd) {
		return slices.ContainsFunc(c.multi.commands, func(queued queuedCommand) bool { return c.mayWrite(queued.command) })
	}
	return cmd.Has(command.Write) || cmd.Has(command.Publishes) || cmd.isScript()
}

// awaitUnpause leaves a connection alone until the pause is over.
func (l *loop) awaitUnpause(c *conn) {
	c.suspend()
	l.waiting = append(l.waiting, c)
}

func (l *loop) resumeWaiting() {
	for _, c := range l.waiting {
		if c.life == closed {
			continue
		}
		c.waiting = false
		c.updateInterest()
		if c.batch == nil {
			l.requeue(c)
		}
	}
	clear(l.waiting)
	l.waiting = l.waiting[:0]
}

// pauseLeft returns how long the loop may sleep without delaying the connections that wait for the pause to end.
func (l *loop) pauseLeft() time.Duration {
	if l.paused == nil || len(l.waiting) == 0 {
		return clock.RestMost
	}
	return max(0, time.Duration(l.paused.endNs-l.now)) + time.Millisecond // the poller truncates to whole milliseconds
}
