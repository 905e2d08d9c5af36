package server

import "testing"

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
			{"DEBUG ADVANCE-CLOCK 1", "-ERR the clock advances only *"},

			{"DEBUG REJECTED-CALLS", "[]"},
			{"CL.CHECK a apii 1", "-ERR *"},
			{"CL.THROTTLE a", "-*"},
			{"DEBUG REJECTED-CALLS", `["ERR *polic*" "*cl.throttle*"]`},
			{"DEBUG REJECTED-CALLS", "[]"},
		}.run(t, start(true))
	})
}
