package server

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/partition"
)

// This file keeps one machine's clock from changing a cluster's limits, and logs a difference.

// clockLookEvery is how often the store's clock is compared with the machine's.
const clockLookEvery = 5 * time.Second

// startAtFiles keeps a node from loading its files by a clock that nobody has confirmed.
func (s *Server) startAtFiles(c *Config) {
	if nanos := s.store.ClockOfFiles(c); nanos > 0 && !c.AcceptMachineClock {
		s.clock.StartAtFiles(nanos)
	}
}

// hearTime takes the cluster's time from the leader, before the lease that comes with it. A master that
// started without files has had to trust its machine. It can still go back while it has no keys, but if
// it has slots, only on the word of a majority.
func (s *Server) hearTime(nanos int64, clocks int) {
	if s.config().AcceptMachineClock {
		return
	}
	s.clock.HearCluster(nanos)
	ahead := time.Duration(s.clock.Now() - nanos)
	isOwnFault := s.clock.Offset().Abs() <= clock.Tolerance
	mayBeDelay := ahead <= clock.Tolerance+s.nodeTimeout()
	if mayBeDelay || !isOwnFault || s.store.IsLoading() || s.isToFollow() ||
		clocks < 3 && s.view.Load().Census.Own > 0 || s.hasKeys() {
		return
	}
	s.setClockBack(ahead, func() (done bool) {
		s.shards.ExclusivelyAll(waitForShard, func() { done = s.rewindEmptyMaster() })
		return done
	})
}

// rewindEmptyMaster gives the shards, files and replicas of a master without keys an earlier time. The
// caller has all shards.
func (s *Server) rewindEmptyMaster() (done bool) {
	if s.isReplica() || slices.ContainsFunc(s.partitions, (*partition.Partition).HasEntries) {
		return false
	}
	s.shards.Rewind(s.clock.Now())
	if aof := s.store.AOF(); aof != nil {
		aof.StartOver()
	}
	s.restartStream()
	s.cutReplicas()
	return true
}

// setClockBack sets the store's clock back, and calls rewind once no loop has the later time any more.
// That must rewind the shards, or return false to have the clock restored.
func (s *Server) setClockBack(by time.Duration, rewind func() bool) (done bool) {
	s.moveClock(-by)
	if !rewind() {
		s.moveClock(by)
		return false
	}
	s.log.Warning("This node's time was %v ahead of the cluster's, and has been set back", by.Round(time.Millisecond))
	return true
}

func (s *Server) moveClock(by time.Duration) {
	s.clock.Move(by)
	if pause := s.pause.Load(); pause != nil {
		s.pause.CompareAndSwap(pause, &clientPause{endNs: pause.endNs + int64(by), all: pause.all})
	}
	_ = s.onEachShard((*loop).restartTimers) // or else the server ends
}

// restartTimers keeps the loop's periodic work from waiting for a time that the clock has left.
func (l *loop) restartTimers() {
	l.readClock()
	for _, at := range []*int64{
		&l.quietNs, &l.sweepNs, &l.tickedNs, &l.lookedAfterNs, &l.nextTimeoutNs, &l.evictedNs, &l.readsUntilNs,
		&l.workedNs, &l.waitedUntilNs, &l.fedNs,
	} {
		*at = min(*at, l.now)
	}
	for _, c := range l.conns {
		c.lastUseNs, c.behindSinceNs = l.now, min(c.behindSinceNs, l.now)
	}
	for _, b := range l.unconfirmed {
		b.parkedNs = min(b.parkedNs, l.now)
	}
	l.published.RestartTimers()
	l.shard.Figures.RestartTimers()
}

// watchClock logs each change in the difference to the machine's clock, until the loops have ended.
func (s *Server) watchClock() {
	for logged := time.Duration(0); s.standBy(clockLookEvery, time.Minute); {
		offset, side := s.clock.Offset(), "behind"
		if (offset - logged).Abs() <= clock.Tolerance {
			continue
		}
		logged = offset
		if offset < 0 {
			side = "ahead of"
		}
		if offset.Abs() <= clock.Tolerance {
			s.log.Notice("This machine's clock agrees with the server's time again")
			continue
		}
		s.log.Warning("This machine's clock is %v %s the time by which limits are decided. "+
			"See \"Clock faults\" in docs/operate/persistence.md", offset.Abs().Round(time.Second), side)
	}
}
