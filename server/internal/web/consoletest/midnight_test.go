package consoletest

import (
	"testing"
	"time"
)

// avoidMidnight waits for the next day in UTC, if less of this one is left than the test may take on
// a busy machine. Call it before the first server starts, in a test in which the console works out
// when a top-up ends: the console goes by the machine's clock, and would be a period ahead of a server
// that was frozen before midnight.
func avoidMidnight(t *testing.T, mayTake time.Duration) {
	t.Helper()
	const day = 24 * time.Hour
	if left := time.Until(time.Now().Truncate(day).Add(day)); left < mayTake {
		t.Log("waiting for midnight, which is in", left)
		time.Sleep(left)
	}
}
