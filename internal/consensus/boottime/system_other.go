//go:build !linux

package boottime

import "time"

var started = time.Now()

// systemBootTime returns the time since the program has started, by a clock that nobody can set. On some systems it stands still while
// the machine sleeps.
func systemBootTime() time.Duration { return time.Since(started) }
