package boottime

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// readingLasts is how long the clock need not be read again.
	readingLasts = 100 * time.Millisecond
	// readingTolerance is by how much the clocks may have moved apart meanwhile. If it is more, the machine has slept, or somebody has set
	// the time.
	readingTolerance = time.Millisecond
	// readingTakes is how long a reading may take to be used again: what it takes is its error.
	readingTakes = 20 * time.Microsecond
)

// A bootReading is what the clock has said at a time.
type bootReading struct {
	boot      time.Duration
	at        time.Time
	wallNanos int64 // at that time: the Unix time
}

var lastBootReading atomic.Pointer[bootReading]

// systemBootTime returns the time since the machine has started, by a clock that nobody can set and that goes on while the machine sleeps.
//
// Each pass of a loop asks for it, and reading that clock is a system call. So the time since the last reading comes from the clock that the
// runtime reads by itself. That one stands still while the machine sleeps, but the time of day does not, and tells.
func systemBootTime() time.Duration {
	now := time.Now()
	if last := lastBootReading.Load(); last != nil {
		if since := now.Sub(last.at); since < readingLasts && (time.Duration(now.UnixNano()-last.wallNanos)-since).Abs() < readingTolerance {
			return last.boot + since
		}
	}
	var boot unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot); err != nil {
		panic(err) // every Linux that Go runs on has this clock
	}
	reading := &bootReading{time.Duration(boot.Nano()), now, now.UnixNano()}
	if time.Since(now) < readingTakes {
		lastBootReading.Store(reading)
	}
	return reading.boot
}
