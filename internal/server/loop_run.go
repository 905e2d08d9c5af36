package server

import (
	"time"

	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/partition"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/sys/invariants"
)

func (l *loop) run() {
	l.work.Begin()
	defer l.work.End()
	for !l.stopping || l.server.clients() > 0 {
		l.readClock()
		l.lookAtLease()
		l.noteWork()
		l.shard.StepAside(l.pause)
		if l.now-l.tickedNs >= int64(clock.Tick) {
			l.tickedNs = l.now
			if !l.isResting() {
				l.server.bustle.goesOn()
			}
			l.lookAtDisk() // the last look may be as long ago as the loop has rested
			l.server.maxmemory.WeighOthers(l.server.memory.Look(process.AllocatedBytes()).Startup)
			l.server.fitHeap()
			l.server.memory.PaceCollector(l.server.bounds.Load().Allowed)
			l.surveyClients()
			l.judgeFull()
		}
		l.drain()
		l.flushPushed()
		l.lookAround()
		l.lookAtReplicas()
		l.lookAfterClients()
		l.closeRecords()
		l.pass()
		l.evictClients()
		l.dismissWaiting()
		l.dismissStandalone()
		l.partWithReplicas()
		l.doChores()
		if invariants.Enabled {
			l.check()
		}
		more := l.sweep()
		putOff := l.feedReplicas()
		l.bookPass()
		l.wait(more || putOff)
	}
	l.shard.Release() // for the loops that are still running
}

// sweepEvery is how often a busy loop sweeps: often enough to keep up, but not so often that the cost shows.
const sweepEvery = time.Millisecond

// sweep reclaims dead entries and reports whether an idle loop should continue at once.
func (l *loop) sweep() (more bool) {
	if l.now-l.sweepNs < int64(sweepEvery) && !l.idle() {
		return false
	}
	l.sweepNs = l.now
	l.lookAtDisk()
	l.withOwnShard(func() {
		l.shard.HandOver(l.now)
		more = l.server.sweep(l.shard, l.now, l.idle())
	})
	l.publish()
	return more
}

// sweep does the periodic work on a shard that the caller has: it reclaims dead entries, and makes room. It reports whether
// there is more to do at once.
func (s *Server) sweep(p *partition.Partition, now int64, isIdle bool) (more bool) {
	p.CountChanges()
	p.Events.PublishRefusals(now)
	if s.keepsDead() {
		return false
	}
	started := s.clock.Uptime()
	p.Engine().Advance(now)
	more = p.Engine().Sweep(isIdle)
	spent := s.clock.Uptime() - started
	p.Figures.CountSweep(spent, more)
	s.noteEvent(observe.EventExpireCycle, spent)
	return s.maxmemory.MakeRoom(p, now) || more
}

// idle reports whether the loop's connections have been quiet lately.
func (l *loop) idle() bool { return l.now-l.quietNs > int64(netio.IdleAfter) }

// wait blocks until a connection is ready, a message has arrived or it is time to sweep. A step over all shards may run
// meanwhile.
func (l *loop) wait(more bool) {
	timeout := min(l.patience(), l.confirmLeft())
	if more || l.hasTurns() || l.pushed.len() > 0 || len(l.chores) > 0 {
		timeout = 0
	}
	l.waitedUntilNs = l.now + int64(timeout)
	rests := timeout > clock.Tick
	if rests { // a busy loop need not pay for the store
		l.rests.Store(true)
	}
	l.woken.Store(false) // it may be from a wait in busyPass, and then nobody would wake the loop again
	l.shard.Release()
	if !l.inbox.IsEmpty() || l.owesReplicas() || l.heardReplicas() {
		timeout = 0 // a flooded inbox must not keep the loop from looking at its connections
	}
	l.work.End()
	l.look(timeout, l.idle())
	l.work.Begin()
	l.shard.Acquire(l.pause)
	if rests {
		l.rests.Store(false)
	}
}
