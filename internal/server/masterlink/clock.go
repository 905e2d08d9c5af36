package masterlink

import (
	"time"

	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
)

// This file gives a cluster's replica its master's time at a full resync, even if that is earlier.
//
// Under accept-machine-clock it keeps its machine's time instead, and moves each key back as it arrives.
// Once it is promoted, all others copy its keys and take its time. That is how a cluster that is ahead
// returns to the right time without stopping.

// A masterClock is the time in a full resync. The zero value stands for a resync that has none.
type masterClock struct {
	nanos     int64
	asked, at time.Duration // the uptimes when the replica asked for it, and when it arrived
}

// readMasterClock makes a cluster's replica load a full resync by the time at its head.
func (f *Follower) readMasterClock(options *persistence.RDBOptions, data *shard.Load, asked time.Duration) *masterClock {
	heard := new(masterClock)
	if !f.Config().ClusterEnabled {
		return heard
	}
	options.HearClock = func(nanos int64) {
		if ahead := nanos - f.Clock.Machine(); f.Config().AcceptMachineClock && time.Duration(ahead) > clock.Tolerance {
			data.PutBackNanos, data.PutBackFromNanos = ahead, nanos
		}
		*heard = masterClock{nanos - data.PutBackNanos, asked, f.Clock.Uptime()}
	}
	return heard
}

// inStepAt is InStep for the step that replaces all keys, and sets the clock back for it if need be.
func (f *Follower) inStepAt(k *Link, heard *masterClock, step func(int64)) (follows bool) {
	ahead := time.Duration(f.Clock.At(heard.at) - heard.nanos)
	if heard.nanos == 0 || ahead-(heard.at-heard.asked) <= clock.Tolerance { // a slow master is not behind
		return f.InStep(k, step)
	}
	return f.SetClockBack(ahead, func() bool {
		return f.InStep(k, func(now int64) {
			step(now)
			f.Shards.Rewind(now)
		})
	})
}

// MovesKeysBack reports whether the keys have other times here than in the master's stream. No other
// server, and no later start, may then continue that stream from these keys.
func (f *Follower) MovesKeysBack() bool { return f.putBackNanos.Load() != 0 }
