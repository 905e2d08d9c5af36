package server

import (
	"runtime"
	"time"

	"github.com/cellserver/cellserver/internal/shard"
)

// This file gets a loop access to shards, by the rules of package shard.

// How a spinning loop waits: for about the time of a short step it retries at once, then it lets other goroutines run, then
// it leaves the processor to the thread that it is waiting for. If that thread runs a long script, the loop serves its own
// connections meanwhile.
const (
	spinsHot   = 200
	spinsYield = 20
	spinSleep  = 20 * time.Microsecond
	spinsSleep = 1000 // after as many, the sleep doubles: the shard's holder may be waiting for a disk
)

// pause is the loop's shard.Wait. loop_busy.go says what its callers can rely on.
func (l *loop) pause(spins int) {
	if spins < spinsHot+spinsYield || !l.server.busy.join(func() { l.busyPass(busyWait) }) {
		waitForShard(spins)
	}
}

// waitForShard is the shard.Wait of a goroutine that has nothing else to do.
func waitForShard(spins int) {
	switch {
	case spins < spinsHot:
	case spins < spinsHot+spinsYield:
		runtime.Gosched()
	default:
		time.Sleep(min(spinSleep<<min(spins/spinsSleep, 10), busyWait))
	}
}

// exclusively runs step while nothing else uses any of the shards, so that it is one atomic step over all of them. It first
// tells their engines the time. Only the loop itself may call it, between calls. A step over all shards also stops the other
// loops, so it may use their connections, change the server's state and take long.
//
// If the loop already holds the shards for an outer step, that of EXEC or of a script, it just runs the inner one.
func (l *loop) exclusively(shards []int, step func()) {
	l.runStep(shards, len(shards) == l.server.shards.Count(), step)
}

// withKeys is exclusively for a step that uses only keys. It stops no loop, even if those keys are in all shards.
func (l *loop) withKeys(shards []int, step func()) { l.runStep(shards, false, step) }

func (l *loop) runStep(shards []int, stopsLoops bool, step func()) {
	if l.holds == nil {
		l.takeShards(shards, stopsLoops, step)
		return
	}
	for _, shard := range shards {
		if !l.holds[shard] {
			panic("server: a step uses a shard that it has not taken")
		}
	}
	step()
}

func (l *loop) takeShards(shards []int, stopsLoops bool, step func()) {
	if l.refusing {
		panic("server: a busy pass takes shards")
	}
	set := l.server.shards
	l.holds = append(l.lastHolds[:0], make([]bool, set.Count())...)
	for _, i := range shards {
		l.holds[i] = true
	}
	before := l.server.logPosition()
	l.hold(shards, stopsLoops, func() {
		l.bookedTo = l.server.clock.Uptime()
		l.advanceHeld()
		l.stepped.Include(shard.Position{Stream: set.AtOnce(shards, step)})
		set.LogTogether(shards, l.now)
		for _, i := range shards {
			set.At(i).HandOver(l.now)
			l.server.partitions[i].Publish(l.now)
		}
	})
	l.holds, l.lastHolds = nil, l.holds
	if after := l.server.logPosition(); after != before {
		l.stepped.Log = after
	}
}

// advanceHeld sets the time of the loop, and of the engines that it holds, to the last reading of the clock.
func (l *loop) advanceHeld() {
	l.now = l.server.clock.At(l.bookedTo)
	for i, held := range l.holds {
		if held {
			l.server.shards.At(i).Engine().Advance(l.now)
		}
	}
}

// hold runs a step on the shards of l.holds.
func (l *loop) hold(shards []int, stopsLoops bool, step func()) {
	set := l.server.shards
	if stopsLoops {
		set.Exclusively(l.shard.Shard, shards, l.pause, step)
		return
	}
	for i, wanted := range l.holds { // in ascending order
		if wanted && !set.At(i).TryLock() {
			l.published.ShardWaits.Add(1)
			set.At(i).Lock()
		}
	}
	step()
	for _, i := range shards {
		set.At(i).Unlock()
	}
}

// withOwnShard does the loop's work on the shard that it looks after. It must not be called within a step.
func (l *loop) withOwnShard(work func()) {
	l.shard.Lock()
	work()
	l.shard.Publish(l.now)
	l.shard.Unlock()
}
