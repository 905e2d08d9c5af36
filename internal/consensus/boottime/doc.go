// Package boottime is the clock of a cluster's leases.
//
// A lease must end on time even if the machine sleeps meanwhile, which Go's monotonic clock overlooks.
package boottime

import "time"

var read = systemBootTime

// Now returns the time since a fixed point in the past. Nobody can set it, and on Linux it goes on
// while the machine sleeps.
func Now() time.Duration { return read() }

// FollowFakeTime makes Now go by package time, which testing/synctest controls. Only TestMain may
// call it.
func FollowFakeTime() {
	// Fake time begins in 2000. Outside of it, Since uses the monotonic reading that Add keeps.
	now := time.Now()
	booted := now.Add(time.Date(1999, time.December, 31, 0, 0, 0, 0, time.UTC).Sub(now))
	read = func() time.Duration { return time.Since(booted) }
}
