package server

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

const wrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value"

func TestSlidingCounter(t *testing.T) {
	parallel(t)
	s := startFrozenServer(t, manualTime, nil)
	c := dial(t, s)
	c.expect("CL.THROTTLE k SLIDING 100 60 80", "[0 100 20 -1 120]")
	setTime(s, manualTime.Add(75*time.Second))
	dialogue{
		{"CL.THROTTLE k sliding 100 60 30", "[0 100 10 -1 105]"},
		{"CL.PPROBE k SLIDING 100 60000 11", "[1 100 10 750 105000]"},
		{"CL.THROTTLE k SLIDING 100 60 101", "[1 100 10 -1 105]"},
		{"CL.TAKE k SLIDING 100 60 25", "[10 100 0 1 105]"},
		{"CL.PDEBIT k SLIDING 100 60000 3", "[1 100 0 3000 105000]"},
		{"CL.INSPECT k SLIDING 100 60", `["remaining" 0 "limit" 100 "owed" 3 "next_token_in" "3s" "full_in" "1m45s" "tat" nil]`},
		{"CL.THROTTLE k SLIDING 100 60 -43", "[0 100 40 -1 45]"},
		{"CL.THROTTLE k SLIDING 100 60 -80", "[0 100 100 -1 0]"},
		{"EXISTS k", "0"},
	}.run(t, c)
}

func TestSlidingLog(t *testing.T) {
	parallel(t)
	s := startFrozenServer(t, manualTime, nil)
	c := dial(t, s)
	c.expect("CL.THROTTLE k LOG 3 900 2", "[0 3 1 -1 900]")
	setTime(s, manualTime.Add(10*time.Minute))
	c.expect("CL.THROTTLE k LOG 3 900", "[0 3 0 -1 900]")
	setTime(s, manualTime.Add(15*time.Minute-1))
	c.expect("CL.PTHROTTLE k LOG 3 900000", "[1 3 0 1 600001]")
	setTime(s, manualTime.Add(15*time.Minute))
	dialogue{
		{"CL.THROTTLE k LOG 3 900 3", "[1 3 2 600 600]"},
		{"CL.PTAKE k LOG 3 900000 3", "[2 3 0 600000 900000]"},
		{"CL.THROTTLE k LOG 1000 900 997", "[0 1000 0 -1 900]"},
		{"CL.THROTTLE k LOG 1001 900", "-ERR count is out of range, LOG takes at most 1000: use SLIDING for more"},
	}.run(t, c)
	setTime(s, manualTime.Add(30*time.Minute+time.Millisecond))
	c.expect("EXISTS k", "0")
}

func TestCalendarWindows(t *testing.T) {
	parallel(t)
	leapDay := time.Date(2028, time.February, 29, 22, 0, 0, 0, time.UTC) // a Tuesday
	s := startFrozenServer(t, leapDay, nil)
	c := dial(t, s)
	dialogue{
		{"CL.THROTTLE utc WINDOW 1 month", "[0 1 0 -1 7200]"},
		{"CL.THROTTLE berlin WINDOW 1 MONTH@Europe/Berlin", "[0 1 0 -1 3600]"},
		{"CL.PTHROTTLE week WINDOW 1 WEEK", "[0 1 0 -1 439200000]"},
		{"CL.THROTTLE k WINDOW 1 DAY@Europe/Atlantis", "-ERR unknown time zone, want an IANA name such as Europe/Berlin"},
		{"CL.THROTTLE k SLIDING 1 DAY", "-ERR DAY, WEEK, MONTH and YEAR are periods of WINDOW only"},
		{"CL.THROTTLE k 1 1 DAY", "-Cell error: Store error: Couldn't parse as integer: DAY"},
		{"CL.THROTTLE k WINDOW 1 HOUR", "-Cell error: Store error: Couldn't parse as integer: HOUR"},
	}.run(t, c)
	setTime(s, leapDay.Add(time.Hour))
	dialogue{
		{"CL.THROTTLE utc WINDOW 1 MONTH", "[1 1 0 3600 3600]"},
		{"CL.THROTTLE berlin WINDOW 1 MONTH@Europe/Berlin", fmt.Sprintf("[0 1 0 -1 %d]", (31*24-1)*3600)}, // summer time begins
		{"CL.THROTTLE bucket 4 1 60", "[0 5 4 -1 60]"},                                                    // in the same memory of the batch
	}.run(t, c)
}

// Keys without a common hash tag are in several shards, and take another path than those with one.
func TestMixedLimitsAreAllOrNothing(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startFrozenServer(t, manualTime, configure))
		for _, tag := range []string{"", "{u}"} {
			all := strings.ReplaceAll("#b 9 10 60 1 #s SLIDING 10 60 1 #l LOG 2 60 1 #w WINDOW 10 DAY 1", "#", tag)
			dialogue{
				{"CL.MPROBE " + all, "[0 2 -1 [[0 10 9 -1 6] [0 10 9 -1 120] [0 2 1 -1 60] [0 10 9 -1 43200]]]"},
				{"CL.MTHROTTLE " + all, "[0 2 -1 [[0 10 9 -1 6] [0 10 9 -1 120] [0 2 1 -1 60] [0 10 9 -1 43200]]]"},
				{"CL.ACQUIRE " + tag + "p 1 1000 a", "[0 1 1 -1]"},
				{"CL.MTHROTTLE " + all + " " + tag + "p LOG 5 60 1", wrongType},
				{"CL.MTHROTTLE " + all + " " + tag + "p 5 5 60 1", wrongType},
				{"CL.MTHROTTLE " + all, "[0 2 -1 [[0 10 8 -1 12] [0 10 8 -1 120] [0 2 0 -1 60] [0 10 8 -1 43200]]]"},
				{"CL.MTHROTTLE " + all, "[1 2 60000 [[0 10 8 -1 12] [0 10 8 -1 120] [1 2 0 60 60] [0 10 8 -1 43200]]]"},
				{"CL.MTHROTTLE " + all, "[1 2 60000 [[0 10 8 -1 12] [0 10 8 -1 120] [1 2 0 60 60] [0 10 8 -1 43200]]]"},
			}.run(t, c)
		}
	})
}

func TestPermits(t *testing.T) {
	parallel(t)
	s := startFrozenServer(t, manualTime, nil)
	c := dial(t, s)
	dialogue{
		{"CL.ACQUIRE k 2 1000 a", "[0 2 1 -1]"},
		{"CL.ACQUIRE k 1 1000 low", "[1 1 1 1000]"},
		{"CL.ACQUIRE k 2 3000 b", "[0 2 2 -1]"},
		{"CL.ACQUIRE k 2 2000 a", "[0 2 2 -1]"},
		{"CL.ACQUIRE k 2 1000 c", "[1 2 2 2000]"},
		{"CL.ACQUIRE k 0 1000 c", "[1 0 2 -1]"},
		{"CL.TOP WITHSCORES", `["k" 3]`},
		{"CL.INSPECT k permits 1", `["remaining" 0 "limit" 1 "owed" 1 "next_token_in" "3s" "full_in" "3s" "tat" nil]`},
	}.run(t, c)
	setTime(s, manualTime.Add(2*time.Second))
	dialogue{
		{"CL.ACQUIRE k 2 5000 c", "[0 2 2 -1]"},
		{"CL.RELEASE k a", "0"},
		{"CL.RENEW k 1000 a", "0"},
		{"CL.RENEW k 9000 b", "1"},
		{"CL.ACQUIRE k 2 1000 a", "[1 2 2 5000]"},
		{"CL.RELEASE k b", "1"},
		{"CL.RELEASE k c", "1"},
		{"EXISTS k", "0"},
		{"CL.RENEW k 0 a", "-ERR ttl_ms is out of range*"},
		{"CL.ACQUIRE k 1001 1 a", "-ERR limit is out of range, must be between 0 and 1000"},
		{"CL.ACQUIRE k 1 soon a", "-ERR Couldn't parse as integer: soon"},
		{"CL.RELEASE k", "-ERR wrong number of arguments. Usage: cl.release <key> <id>"},
		{"CL.THROTTLE k 1 1 60", "[0 2 1 -1 60]"},
		{"CL.RELEASE k a", wrongType},
		{"CL.INSPECT k PERMITS 1", wrongType},
	}.run(t, c)
}

func TestPermitsHoldUnderContention(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startFrozenServer(t, manualTime, configure)
		var inside, granted atomic.Int64
		var holders sync.WaitGroup
		for id := range 6 {
			c := dial(t, s)
			holders.Go(func() {
				for range 40 {
					if !strings.HasPrefix(c.run(fmt.Sprintf("CL.ACQUIRE k 2 1000 %d", id)), "[0") {
						continue
					}
					if granted.Add(1); inside.Add(1) > 2 {
						t.Error("three hold a permit")
					}
					c.run("PING")
					inside.Add(-1)
					if got := c.run(fmt.Sprintf("CL.RELEASE k %d", id)); got != "1" {
						t.Errorf("CL.RELEASE: %s", got)
					}
				}
			})
		}
		if holders.Wait(); granted.Load() == 0 {
			t.Error("no permit was granted")
		}
	})
}

func TestSchedule(t *testing.T) {
	parallel(t)
	dialogue{
		{"CL.SCHEDULE k 1 2 1 1 1000", "[0 0]"},
		{"CL.SCHEDULE k 1 2 1 1 0", "[0 0]"},
		{"CL.SCHEDULE k 1 2 1 1 499", "[1 500]"},
		{"CL.SCHEDULE k 1 2 1 1 500", "[0 500]"},
		{"CL.PSCHEDULE k 1 1 500 2 9000", "[0 1500]"},
		{"CL.SCHEDULE k 1 2 1 3 9000", "[1 -1]"},
		{"CL.PTHROTTLE k 1 2 1000", "[1 2 0 2000 2500]"},
		{"CL.SCHEDULE k LOG 2 1 1 0", "-ERR a call is scheduled on a bucket*"},
		{"CL.SCHEDULE k 1 2 1 1 -1", "-ERR max_wait_ms is out of range, must not be negative"},
		{"CL.SCHEDULE k 1 2 1 1", "-ERR wrong number of arguments. Usage: cl.schedule <key> <max_burst> <count per period> <period> <quantity> <max_wait_ms>"},
	}.run(t, dial(t, startFrozenServer(t, manualTime, nil)))
}

func TestNewAlgorithmsInTransactionsScriptsAndACLs(t *testing.T) {
	parallel(t)
	s := startFrozenServer(t, manualTime, nil)
	c, other := dial(t, s), dial(t, s)
	for _, call := range []string{"CL.THROTTLE k LOG 1 60", "CL.THROTTLE k SLIDING 1 60", "CL.ACQUIRE k 1 1000 a"} {
		c.run("DEL k")
		for _, want := range []string{"nil", "[PONG]"} { // the second call is refused, and changes nothing
			c.run("WATCH k")
			other.run(call)
			call = strings.Replace(call, " a", " b", 1)
			dialogue{{"MULTI", "OK"}, {"PING", "QUEUED"}, {"EXEC", want}}.run(t, c)
		}
	}
	if got := c.do("EVAL", "return {redis.call('CL.ACQUIRE', KEYS[1], 1, 50, 7), redis.call('CL.THROTTLE', KEYS[2], 'LOG', 2, 9)}", "2", "p", "l"); got != "[[0 1 1 -1] [0 2 1 -1 9]]" {
		t.Errorf("from a script: %s", got)
	}
	dialogue{
		{"ACL SETUSER app on nopass ~app:* +cl.acquire +cl.schedule", "OK"},
		{"AUTH app x", "OK"},
		{"CL.ACQUIRE app:1 1 1000 other:1", "[0 1 1 -1]"},
		{"CL.ACQUIRE other:1 1 1000 app:1", "-NOPERM*"},
		{"CL.SCHEDULE other:1 1 1 1 1 0", "-NOPERM*"},
		{"CL.RELEASE app:1 other:1", "-NOPERM*"},
	}.run(t, c)
}

// The slow log and redirections rebuild a call's words from its parsed limit.
func TestWordsOfLimits(t *testing.T) {
	parallel(t)
	for _, words := range []string{"LOG 2 60 1", "SLIDING 2 60 1", "WINDOW 2 MONTH@Europe/Berlin 1"} {
		limit, quantity, err := parseLimit(bytes.Fields([]byte(words)), gcra.Seconds)
		if got := fmt.Sprintf("%s", appendLimit(nil, &limit, quantity)); err != nil || got != "["+words+"]" {
			t.Errorf("%s is shown as %s, %v", words, got, err)
		}
	}
}
