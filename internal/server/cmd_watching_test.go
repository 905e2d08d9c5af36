package server

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestInspect: CL.INSPECT describes a key under a limit, of either kind, and changes nothing.
func TestInspect(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, nil))
	dialogue{
		{"CL.INSPECT k 2 1 60", `["remaining" 3 "limit" 3 "owed" 0 "next_token_in" nil "full_in" nil "tat" nil]`},
		{"CL.THROTTLE k 2 1 60 2", "[0 3 1 -1 120]"},
		{"CL.INSPECT k 2 1 60", `["remaining" 1 "limit" 3 "owed" 0 "next_token_in" "*s" "full_in" "*m*s" "tat" "20*T*Z"]`},
		{"CL.DEBIT k 2 1 60 5", "[1 3 0 300 420]"},
		{"CL.INSPECT k 2 1 60", `["remaining" 0 "limit" 3 "owed" 4 "next_token_in" "*m*s" "full_in" "*m*s" "tat" "20*T*Z"]`},
		{"CL.INSPECT w WINDOW 5 86400", `["remaining" 5 "limit" 5 "owed" 0 "next_token_in" nil "full_in" nil "tat" nil]`},
		{"CL.INSPECT k -2 1 60", "-ERR max_burst is out of range, must be between -1 and 9223372036854775806"},
		{"CL.INSPECT k x 1 60", "-ERR Couldn't parse as integer: x"},
		{"CL.INSPECT k 1 60", "-ERR wrong number of arguments. Usage: cl.inspect <key> <max_burst> <count per period> <period>"},
		{"HELLO 3", "*"},
		{"CL.INSPECT none 0 1 1", `{"remaining" 1 "limit" 1 "owed" 0 "next_token_in" nil "full_in" nil "tat" nil}`},
	}.run(t, c)
}

// TestWaitText: waits are short to read, and none that is still to pass looks like none.
func TestWaitText(t *testing.T) {
	parallel(t)
	for nanos, want := range map[uint64]string{
		0: "", 1: "1ns", 1_500_000: "1.5ms", 1_234_567_890: "1.235s", 3_723_000_400_000: "1h2m3s", 1 << 63: "2562047h47m16.854775807s",
	} {
		if got := waitText(nanos); got != want {
			t.Errorf("%d: %s, want %s", nanos, got, want)
		}
	}
}

// TestTop: CL.TOP has the keys of the selected database that were refused most, with how often, whichever shards they are in.
func TestTop(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, configure)
		c := dial(t, s)
		for i := range 12 {
			setTime(s, frozenTime(t).Add(time.Duration(i))) // many refusals at one instant would be sampled
			for range i + 2 {                               // the first call passes
				c.run(fmt.Sprintf("CL.THROTTLE user:%02d 0 1 3600", i))
			}
		}
		c.run("CL.THROTTLE big 99999 1 1 50000")
		c.run("SELECT 1")
		c.run("CL.MTHROTTLE other 0 1 3600 2 a 5 1 1 1")
		dialogue{
			{"CL.TOP WITHSCORES", `["other" 1]`},
			{"SELECT 0", "OK"},
			{"CL.TOP 3", `["user:11" "user:10" "user:09"]`},
			{"CL.TOP 2 denied withscores", `["user:11" 12 "user:10" 11]`},
			{"CL.TOP 1 COST", `["big"]`},
			{"MULTI", "OK"}, {"CL.TOP 1", "QUEUED"}, {"EXEC", `[["user:11"]]`},
			{"CL.TOP 0", "-ERR count must be at least 1"},
			{"CL.TOP MOST", "-ERR syntax error"},
			{"CL.TOP 1 DENIED WITHSCORES 3", "-ERR syntax error"},
			{"CONFIG SET top-keys-privacy cut", "OK"},
			{"CL.TOP 1", `["use..."]`},
			{"CONFIG SET top-keys-privacy hash", "OK"},
			{"CL.TOP 1", `["a78892d993b0ea78"]`}, // printf user:11 | sha256sum
			{"CONFIG SET top-keys-privacy no", "OK"},
		}.run(t, c)
		if got := strings.Count(c.run("CL.TOP"), "user"); got != defaultTop {
			t.Errorf("%d keys without a count", got)
		}
		long := strings.Repeat("x", 900)
		c.do("CL.THROTTLE", long, "0", "1", "1", "2")
		if got := c.run("CL.TOP 100"); !strings.Contains(got, `"`+long[:768]+`..."`) {
			t.Error(got)
		}
	})
}

// TestTopWithLimits: each way to be refused leaves its limit, and the last one counts.
func TestTopWithLimits(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startServer(t, configure))
		for call, rule := range map[string]string{
			"CL.THROTTLE k 15 30 60 17":                       `"30/1m burst 16"`,
			"CL.PTHROTTLE k 0 1 250 2":                        `"1/250ms"`,
			"CL.THROTTLE k -1 30 60":                          `"0/1m"`,
			"CL.THROTTLE k WINDOW 5 MONTH:15@Europe/Berlin 6": `"5/month:15@Europe/Berlin"`,
			"CL.THROTTLE k SLIDING 5 60 6":                    `"5/1m sliding"`,
			"CL.MTHROTTLE a 5 1 1 1 k LOG 5 900 6":            `"5/15m log"`,
			"CL.SCHEDULE k 1 3 60 5 1000":                     `"3/1m burst 2"`,
			"CL.MCHECK k 7/1h 8":                              `"7/1h"`,
			"CL.ACQUIRE k 0 1000 job":                         `"0 concurrent"`,
		} {
			c.run(call)
			dialogue{{"CL.TOP WITHLIMITS", `["k" ` + rule + `]`}}.run(t, c)
		}
		dialogue{{"CL.TOP COST WITHLIMITS", "-ERR WITHLIMITS needs the ranking DENIED"}}.run(t, c)
	})
}
