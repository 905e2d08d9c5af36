package server

import (
	"fmt"
	"testing"
	"time"
)

func TestTestMode(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		start := func(testMode bool) *client {
			return dial(t, startRealTimeServer(t, func(c *Config) {
				configure(c)
				c.EnableDebugCommand, c.TestMode, c.AppendOnly, c.Save = debugForLocal, testMode, false, nil
			}))
		}
		dialogue{
			{"DEBUG ADVANCE-CLOCK 1", "-" + errNoTestMode},
			{"DEBUG STOP-CLOCK", "-" + errNoTestMode},
			{"DEBUG REJECTED-CALLS", "-" + errNoTestMode},
			{"CONFIG SET test-mode yes", "-ERR *immutable*"},
		}.run(t, start(false))
		dialogue{
			{"CL.THROTTLE a 0 1 86400", "[0 *]"},
			{"DEBUG ADVANCE-CLOCK 80000000", "OK"},
			{"CL.THROTTLE a 0 1 86400", "[1 *]"},
			{"DEBUG ADVANCE-CLOCK 6400000", "OK"},
			{"CL.THROTTLE a 0 1 86400", "[0 *]"},
			{"DEBUG ADVANCE-CLOCK -1", "-ERR the time must be *"},
			{"DEBUG ADVANCE-CLOCK 1.5", "-ERR the time must be *"},
			{"DEBUG ADVANCE-CLOCK 9223372036854775807", "-ERR the time must be *"},
			{"CONFIG SET appendonly yes", "OK"},
			{"DEBUG ADVANCE-CLOCK 1", "-ERR the clock advances or stops only *"},
			{"DEBUG STOP-CLOCK", "-ERR the clock advances or stops only *"},

			{"DEBUG REJECTED-CALLS", "[]"},
			{"CL.CHECK a apii 1", "-ERR *"},
			{"CL.THROTTLE a", "-*"},
			{"DEBUG REJECTED-CALLS", `["ERR *polic*" "*cl.throttle*"]`},
			{"DEBUG REJECTED-CALLS", "[]"},
		}.run(t, start(true))
	})
}

// TestStopClock: on every shard, time passes for limits only by ADVANCE-CLOCK. The server's own timers go on.
func TestStopClock(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		c := dial(t, startRealTimeServer(t, func(c *Config) {
			c.EnableDebugCommand, c.TestMode, c.AppendOnly, c.Save, c.Shards = debugForLocal, true, false, nil, 4
		}))
		expectEach := func(want string) {
			t.Helper()
			for key := range 20 {
				c.expect(fmt.Sprintf("CL.PTHROTTLE %d 0 1 10000", key), want)
			}
		}
		c.expect("DEBUG STOP-CLOCK", "OK")
		stoppedAt := c.run("TIME")
		expectEach("[0 1 0 -1 10000]")
		time.Sleep(time.Hour)
		c.expect("DEBUG STOP-CLOCK", "OK")
		c.expect("TIME", stoppedAt)
		expectEach("[1 1 0 10000 10000]")
		c.expect("DEBUG ADVANCE-CLOCK 9999", "OK")
		time.Sleep(time.Hour)
		expectEach("[1 1 0 1 1]")
		c.expect("DEBUG ADVANCE-CLOCK 1", "OK")
		expectEach("[0 1 0 -1 10000]")
		c.expect("CLIENT PAUSE 1000", "OK")
		c.expect("PING", "PONG")
	})
}
