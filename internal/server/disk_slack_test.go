package server

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// midMonth is the start of an hour.
var midMonth = time.Date(2099, 1, 15, 12, 0, 0, 0, time.UTC)

const slackPolicies = `
api       month  10000/month
api:pro   month  1000000/month
api:max   month  unlimited/month
api:off   month  0/month
`

// startWithSlack starts a server at midMonth with aof-slack-percent 0.1.
func startWithSlack(t *testing.T, configure func(*Config)) (*Server, *client) {
	t.Helper()
	s := startFrozenServer(t, midMonth, policyFileWith(t, slackPolicies, withLog("everysec", configure),
		func(c *Config) { c.AOFSlackPercent = 0.1 }))
	return s, dial(t, s)
}

// afterKill returns a client of a server that has started from what kill -9 would leave.
func afterKill(t *testing.T, s *Server, at time.Time) *client {
	t.Helper()
	return dial(t, startFrozenServer(t, at, withLog("no", func(c *Config) { c.Dir = copyOfDir(t, s.config().Dir) })))
}

// usedIn returns the usage of a key under a limit such as "WINDOW %d MONTH".
func usedIn(t *testing.T, c *client, key, limit string) int {
	t.Helper()
	const count = 100_000_000
	reply := c.run(fmt.Sprintf("CL.THROTTLE %s "+limit+" 0", key, count))
	remaining, err := strconv.Atoi(strings.Fields(reply + " ? ?")[2])
	if err != nil {
		t.Fatal(reply)
	}
	return count - remaining
}

// runTimes runs lines, each of which may begin with a number of repetitions.
func runTimes(t *testing.T, c *client, script string) {
	t.Helper()
	for line := range strings.SplitSeq(script, "; ") {
		first, rest, _ := strings.Cut(line, " ")
		if times, err := strconv.Atoi(first); err == nil {
			line = strings.Repeat(rest+"\n", times)
		}
		runAll(t, c, line)
	}
}

func TestSlackForgetsNoMoreThanItsShare(t *testing.T) {
	parallel(t)
	const window, sliding = "WINDOW %d MONTH", "SLIDING %d 3600"
	cases := []struct {
		script string // ID stands for a key or a caller of its own
		limit  string // "": the counter of the policy
		kept   int
	}{
		{"29 CL.THROTTLE ID WINDOW 10000 MONTH", window, 20},
		{"29 CL.THROTTLE ID SLIDING 10000 3600", sliding, 20},
		{"29 CL.TAKE ID WINDOW 10000 MONTH 1", window, 20},
		{"29 CL.DEBIT ID WINDOW 10000 MONTH 1", window, 20},
		{"9 CL.THROTTLE ID WINDOW 3998 MONTH", window, 9},
		{"9 CL.THROTTLE ID WINDOW 4000 MONTH", window, 5},
		{"3 CL.THROTTLE ID WINDOW 10000 MONTH 11", window, 33},
		{"CL.THROTTLE ID WINDOW 10003 MONTH 10000; 3 CL.THROTTLE ID WINDOW 10003 MONTH", window, 10003},
		{"CL.THROTTLE ID SLIDING 10003 3600 10000; 3 CL.THROTTLE ID SLIDING 10003 3600", sliding, 10003},
		{"CL.THROTTLE ID SLIDING 10003 3600 10000; 3 CL.MTHROTTLE ID SLIDING 10003 3600 1", sliding, 10003},
		{"CL.THROTTLE ID SLIDING 10003 3600 10000; CL.TAKE ID SLIDING 10003 3600 9", sliding, 10003},
		{"CL.THROTTLE ID SLIDING 10003 3600 10000; 5 CL.DEBIT ID SLIDING 10003 3600 1", sliding, 10005},
		{"9 CL.THROTTLE ID WINDOW 10000 MONTH; CL.DEBIT ID WINDOW 10000 MONTH -1", window, 8},
		{"9 CL.THROTTLE ID SLIDING 10000 3600; CL.DEBIT ID SLIDING 10000 3600 -1", sliding, 8},
		{"CL.THROTTLE ID WINDOW 10000 YEAR 50; 2 CL.THROTTLE ID WINDOW 10000 MONTH", window, 1},
		// Under steps of 10 and 11, each of these calls would cross only a multiple of the other's.
		{"CL.THROTTLE ID WINDOW 10000 MONTH 10; CL.THROTTLE ID WINDOW 9000 MONTH 9; CL.THROTTLE ID WINDOW 10000 MONTH 2", window, 21},

		{"29 CL.CHECK ID api 1", "", 20},
		{"29 CL.CHARGE ID api 1", "", 20},
		{"29 CL.MCHECK ID api 1", "", 20},
		{"9 CL.CHECK ID api 1; CL.CHARGE ID api -2", "", 7},
		{"CL.CHECK ID api 1; CL.RESERVE r 60000 ID api 1", "", 2},
		{"CL.RESERVE r 60000 ID api 1; CL.SETTLE r 60000 0 ID api 2", "", 2},
		{"CL.ASSIGN ID PLAN pro; 7 CL.CHECK ID api 101", "", 707},
		{"CL.ASSIGN ID PLAN pro; 6 CL.CHECK ID api 101", "", 0},
		{"CL.ASSIGN ID PLAN pro; 6 CL.CHECK ID api 101; CL.UNASSIGN ID PLAN", "", 606},
		{"9 CL.CHECK ID api 1; CL.ASSIGN ID LIMIT api month 20/month", "", 9},
		// These counts can fall without a command.
		{"CL.ASSIGN ID PLAN pro EX 60; 29 CL.CHECK ID api 1", "", 20},
		{"29 CL.CHECK ID api:pro 1", "", 20},
		{"CL.CHECK ID api:pro 80000; 99 CL.CHECK ID api:pro 1", "", 80080},
		{"CL.ASSIGN ID LIMIT api month 20/month; CL.ASSIGN ID LIMIT api month 10000/month EX 60; 9 CL.CHECK ID api 1", "", 9},
		{"CL.ASSIGN ID PLAN off; CL.ASSIGN ID EXTRA api month 20; CL.ASSIGN ID PLAN pro EX 60; 9 CL.CHECK ID api 1", "", 9},
		{"CL.ASSIGN ID PLAN max; 29 CL.CHECK ID api 1", "", 29},
		{"CL.ASSIGN ID PLAN max; CL.CHECK ID api 80000; 99 CL.CHECK ID api 1", "", 80080},
	}
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s, c := startWithSlack(t, configure)
		for i, each := range cases {
			runTimes(t, c, strings.ReplaceAll(each.script, " ID ", fmt.Sprint(" id", i, " ")))
		}
		restored := afterKill(t, s, midMonth)
		for i, each := range cases {
			key, limit := fmt.Sprint("id", i), each.limit
			if limit == "" {
				key, limit = "cl:{"+key+"}:api:month:w/month", window
			}
			if got := usedIn(t, restored, key, limit); got != each.kept {
				t.Errorf("after %s, a crash keeps %d tokens, want %d", each.script, got, each.kept)
			}
		}
		rewriteLog(t, c)
		wantKeys(t, "after a rewrite", allKeys(afterKill(t, s, midMonth)), allKeys(c))
	})
}

// TestSlackOfASlidingCounterIsInOneWindow: otherwise it could lack its share twice.
func TestSlackOfASlidingCounterIsInOneWindow(t *testing.T) {
	parallel(t)
	s, c := startWithSlack(t, nil)
	nextHour := midMonth.Add(time.Hour)
	runTimes(t, c, "CL.THROTTLE k SLIDING 10000 3600 7")
	setTime(s, nextHour)
	runTimes(t, c, "CL.THROTTLE k SLIDING 10000 3600 8; CL.THROTTLE k SLIDING 10000 3600 1")
	if got := usedIn(t, afterKill(t, s, nextHour), "k", "SLIDING %d 3600"); got != 15 {
		t.Errorf("a crash keeps %d of 16 tokens, want 15", got)
	}
}

const slackCalls = "19 CL.CHECK acme api 1; 9 CL.THROTTLE k SLIDING 10000 3600"

func TestSlackIsWrittenLater(t *testing.T) {
	parallel(t)
	everyShardCount(t, func(t *testing.T, configure func(*Config)) {
		for _, how := range []string{"CONFIG SET aof-slack-percent 0", "CONFIG SET aof-slack-percent 0.09", "CONFIG SET sync-replicas 1"} {
			s, c := startWithSlack(t, configure)
			runTimes(t, c, slackCalls+"; "+how)
			wantKeys(t, "after "+how, allKeys(afterKill(t, s, midMonth)), allKeys(c))
		}
		for percentage, rewrites := range map[string]int64{"100": 1, "0": 0} {
			s, c := startWithSlack(t, configure)
			runTimes(t, c, slackCalls+"; CONFIG SET auto-aof-rewrite-percentage "+percentage)
			want, before := allKeys(c), s.store.AOF().Stats().Rewrites
			if err := s.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			wantKeys(t, "after a shutdown", allKeys(afterKill(t, s, midMonth)), want)
			if got := int64(s.store.AOF().Stats().Rewrites - before); got != rewrites {
				t.Errorf("with auto-aof-rewrite-percentage %s, the shutdown has made %d rewrites", percentage, got)
			}
		}
	})
}

func TestSlackIsWrittenAfterAnEditOfThePolicies(t *testing.T) {
	parallel(t)
	s, c := startWithSlack(t, nil)
	runTimes(t, c, slackCalls)
	before := s.store.AOF().Stats().Rewrites
	replaceFile(t, s.config().PolicyFile, "api month 100/month")
	runAll(t, c, "CL.POLICY LOAD")
	eventually(t, "the AOF is rewritten", func() bool { return s.store.AOF().Stats().Rewrites > before })
	wantKeys(t, "after the edit", allKeys(afterKill(t, s, midMonth)), allKeys(c))
}

// TestSlackIsWrittenByAFormerMaster: it would not hear that its new master has written a caller's counters.
func TestSlackIsWrittenByAFormerMaster(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		master, m := startWithSlack(t, nil)
		replica, r := startWithSlack(t, nil)
		follows(t, replica, address(master))
		runTimes(t, m, slackCalls)
		sameKeys(t, m, r)
		before := master.store.AOF().Stats().Rewrites
		runAll(t, m, "FAILOVER")
		eventually(t, "the AOF is rewritten", func() bool { return master.store.AOF().Stats().Rewrites > before })
		wantKeys(t, "after the failover", allKeys(afterKill(t, master, midMonth)), allKeys(r))
		if got := field(r, "stats", "sync_full"); got != "0" {
			t.Errorf("sync_full is %s, and would explain the rewrite", got)
		}
	})
}

func TestSlackAtRunTime(t *testing.T) {
	parallel(t)
	s, logged := startLogged(t, withLog("everysec", nil))
	c := dial(t, s)
	for _, bad := range []string{"-1", "100.5", "0.1%", "0,1", "nan"} {
		expectReplies(t, c, "CONFIG SET aof-slack-percent "+bad+" => -ERR CONFIG SET failed * between 0 and 100 inclusive, such as 0.1")
	}
	expectReplies(t, c, `
		CONFIG GET aof-slack-percent => ["aof-slack-percent" "0"]
		CL.THROTTLE a WINDOW 10000 YEAR => *
		CONFIG SET aof-slack-percent .50 => OK
		CONFIG GET aof-slack-percent => ["aof-slack-percent" "0.5"]
		CL.THROTTLE b WINDOW 10000 YEAR => *
		CONFIG SET sync-replicas 1 => OK
		CONFIG SET sync-replicas 0 => OK
		CL.THROTTLE c WINDOW 10000 YEAR => *
		CONFIG SET aof-slack-percent 0 => OK
		CL.THROTTLE d WINDOW 10000 YEAR => *`)
	if got := field(c, "persistence", "aof_skipped_changes"); got != "2" {
		t.Errorf("aof_skipped_changes is %s, want those of b and c", got)
	}
	eventually(t, "the log says so", func() bool { return strings.Contains(logged(), "aof-slack-percent has no effect while sync-replicas") })
}

// TestSlackKeepsNothingFromOthers: replicas, their own AOF and WATCH get every change.
func TestSlackKeepsNothingFromOthers(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		master, m := startWithSlack(t, nil)
		replica, r := startWithSlack(t, nil)
		follows(t, replica, address(master))
		runTimes(t, m, slackCalls)
		sameKeys(t, m, r)
		expectReplies(t, m, "WAITAOF 1 1 0 => [1 1]")
		eventually(t, "the replica's rewrite is over", func() bool { return !replica.store.AOF().Stats().Rewriting })
		wantKeys(t, "on the replica", allKeys(afterKill(t, replica, midMonth)), allKeys(m))

		runAll(t, m, "WATCH w")
		runAll(t, dial(t, master), "CL.THROTTLE w WINDOW 10000 MONTH")
		expectReplies(t, m, "MULTI => OK\nEXEC => nil")
	})
}
