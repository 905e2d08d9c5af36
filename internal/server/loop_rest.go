package server

import (
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/server/partition"
)

// This file lets an idle server sleep.
//
// A loop that has work, or had some recently, wakes up every tick. After that it rests: it waits until a client sends something
// or a message arrives. Meanwhile one goroutine tends the shards of all resting loops, and borrows each shard to do so. It
// would cost more if every loop woke up to tend its own: each time a loop begins to wait in a system call, the runtime's
// monitor wakes up dozens of times until it may take the processor back.
//
// The goroutines that look after the resting shards, the log and the save points rest when all loops do.

// noteWork is called after each wait. If the wait ended early, the loop has work.
func (l *loop) noteWork() {
	if l.now < l.waitedUntilNs {
		l.workedNs = l.now
	}
}

// isResting reports whether the loop has had no work for long enough to survey all its connections once more for INFO.
func (l *loop) isResting() bool {
	surveys := time.Duration(2*len(l.conns)/surveyedAtOnce) * clock.Tick
	return l.now-l.workedNs > int64(restAfter+surveys)
}

// patience returns how long the loop may wait for something to happen.
func (l *loop) patience() time.Duration {
	if l.stopping {
		return time.Millisecond // nobody tells it when the last client has gone
	}
	most := clock.Tick
	if l.isResting() && len(l.full)+len(l.behind)+len(l.standalone) == 0 { // nobody tells it when its lease ends
		most = min(clock.RestMost, l.timeoutLeft())
	}
	return min(most, l.pauseLeft())
}

// tendShards does the periodic work on the shards of resting loops, until the loops have ended.
func (s *Server) tendShards() {
	resting := restTick
	for s.standBy(clock.Tick, resting) {
		resting = clock.RestMost
		for i, p := range s.partitions {
			if hasKeys := s.tend(p, &s.loops[i].rests); hasKeys {
				resting = restTick
			}
		}
	}
}

// tend sweeps a shard for as long as there is work and its loop rests. It reports whether the shard may have keys, which will
// expire at some point.
func (s *Server) tend(p *partition.Partition, rests *atomic.Bool) (hasKeys bool) {
	for more := true; more; {
		if !rests.Load() || !p.Borrow() {
			return true
		}
		p.Lock()
		now := s.clock.Now()
		more = s.sweep(p, now, true)
		p.HandOver(now) // with the keys that were reclaimed, for this may be the last turn for a while
		p.Publish(now)
		hasKeys = p.HasEntries()
		p.Unlock()
		p.GiveBack() // after each turn: the loop may be waiting for it
	}
	return hasKeys
}

// standBy waits for the first duration if any loop has work, and for the second, which may be long, if all loops rest. It
// returns early when a loop has work again, and returns false when the loops have ended.
func (s *Server) standBy(working, resting time.Duration) bool {
	wait, resumed := working, s.bustle.rest()
	if resumed != nil {
		wait = resting
	}
	select {
	case <-time.After(wait):
	case <-resumed:
	case <-s.stopped:
		return false
	}
	return true
}
