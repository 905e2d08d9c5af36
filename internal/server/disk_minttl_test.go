package server

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// lastSeconds is 2 seconds before the end of a month, and so of an hour.
var lastSeconds = time.Date(2099, 1, 31, 23, 59, 58, 0, time.UTC)

const minTTLPolicies = `
api    minute  100/1m burst 20
api    month   10000/month
login  tries   1/15m log  ban 2s
`

// startSkipping starts a server at lastSeconds with aof-min-ttl 5.
func startSkipping(t *testing.T, policy string, configure func(*Config)) (*Server, *client) {
	t.Helper()
	s := startFrozenServer(t, lastSeconds, policyFileWith(t, minTTLPolicies, withLog(policy, configure),
		func(c *Config) { c.AOFMinTTLSeconds = 5 }))
	return s, dial(t, s)
}

// keysAfterKill returns what a server would have at lastSeconds after kill -9.
func keysAfterKill(t *testing.T, s *Server) map[string]string {
	t.Helper()
	return allKeys(dial(t, startFrozenServer(t, lastSeconds, withLog("no", func(c *Config) { c.Dir = copyOfDir(t, s.config().Dir) }))))
}

// wantLost checks that kill -9 would lose the keys with "lost" or "minute" in their names, and no others.
func wantLost(t *testing.T, when string, s *Server) {
	t.Helper()
	want := allKeys(dial(t, s))
	maps.DeleteFunc(want, func(name, _ string) bool { return strings.Contains(name, "lost") || strings.Contains(name, "minute") })
	wantKeys(t, when, keysAfterKill(t, s), want)
}

func wantKeys(t *testing.T, when string, got, want map[string]string) {
	t.Helper()
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))) {
		if got[name] != want[name] {
			t.Errorf("%s, %q is %q, want %q", when, name, got[name], want[name])
		}
	}
}

func runAll(t *testing.T, c *client, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		if got := c.run(strings.TrimSpace(line)); strings.HasPrefix(got, "-") {
			t.Fatal(line, got)
		}
	}
}

func TestMinTTLSkipsOnlyShortLivedLimits(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		for _, policy := range []string{"no", "everysec"} {
			s, c := startSkipping(t, policy, configure)
			runAll(t, c, fmt.Sprintf(`
				CL.THROTTLE lostBucket 19 100 60
				CL.THROTTLE lostAtTheBound 0 1 5
				CL.PTHROTTLE pastTheBound 0 1 5001
				CL.TAKE lostTake 19 100 60 2
				CL.DEBIT lostDebit 0 100 60 3
				CL.SCHEDULE lostSchedule 19 100 60 1 0
				CL.THROTTLE lostWindow WINDOW 10 1
				CL.THROTTLE lostSliding SLIDING 10 2
				CL.THROTTLE lostLog LOG 10 5
				CL.MTHROTTLE {a}lost 19 100 60 1 {a}long 19 1 60 1 {a}lostLog LOG 10 1 1
				CL.MTHROTTLE {a}lost 19 100 60 1 {a}long 19 1 60 1 {a}lostLog LOG 10 1 1
				CL.MTHROTTLE lostApart 19 100 60 1 longApart 19 1 60 1
				CL.CHECK acme api 1
				CL.CHECK acme api 1
				CL.CHARGE acme api 1
				CL.CHARGE acme api 1 AGO 1
				MULTI
				CL.THROTTLE lostInMulti 19 100 60
				CL.THROTTLE inMulti 19 1 60
				EXEC
				EVAL return(redis.call('cl.throttle',KEYS[1],19,100,60)) 1 lostInScript
				CL.THROTTLE hour WINDOW 10 3600
				CL.THROTTLE grown 19 100 60
				CL.THROTTLE grown 19 100 60 10
				CL.CHECK guesser login 1
				CL.CHECK guesser login 1
				CL.ASSIGN visitor BLOCK EX 2
				CL.ACQUIRE permit 1 2000 holder
				SET text hello PX 2000
				SET number %d PX 2000
				CL.THROTTLE overwritten SLIDING 10 2
				SET overwritten hello KEEPTTL
				CL.THROTTLE persisted 19 100 60
				PERSIST persisted
				CL.THROTTLE expired LOG 10 2
				EXPIRE expired 100
				CL.THROTTLE old 19 100 60
				RENAME old renamed
				COPY lostBucket copied
				CL.THROTTLE moved 19 100 60
				MOVE moved 1
				CL.THROTTLE incremented 19 100 60
				INCRBY incremented 1
				CL.THROTTLE refunded 19 1 60
				CL.DEBIT refunded 19 1 1 -59
				CL.THROTTLE reset 19 1 60
				DEL reset
				CL.THROTTLE shorterWindow WINDOW 10 604800
				CL.THROTTLE shorterWindow WINDOW 10 1
				CL.THROTTLE longerWindow WINDOW 10 1
				CL.THROTTLE longerWindow WINDOW 10 2
				CL.THROTTLE shorterSliding SLIDING 10 900
				CL.THROTTLE shorterSliding SLIDING 10 1
				CL.THROTTLE shorterLog LOG 10 900
				CL.THROTTLE shorterLog LOG 10 1
				CL.THROTTLE wasLasting 19 100 60
				PERSIST wasLasting
				CL.THROTTLE wasLasting 19 100 60`, lastSeconds.Add(2*time.Second).UnixNano()))
			wantLost(t, "after the calls", s)
			rewriteLog(t, c)
			wantLost(t, "after a rewrite", s)
		}
	})
}

func TestMinTTLSkippedCallsNeedNoDisk(t *testing.T) {
	parallel(t)
	s, c := startSkipping(t, "no", nil)
	before := s.store.AOF().Stats()
	runAll(t, c, "CL.THROTTLE a 19 100 60\nCL.THROTTLE b LOG 10 1\nCL.THROTTLE b LOG 10 1")
	if after := s.store.AOF().Stats(); after != before {
		t.Errorf("the AOF went from %+v to %+v", before, after)
	}
	if got := field(c, "persistence", "aof_skipped_changes"); got != "3" {
		t.Errorf("aof_skipped_changes is %s", got)
	}
}

func TestMinTTLSkippedCallsAreWrittenLater(t *testing.T) {
	parallel(t)
	const calls = "CL.THROTTLE lostBucket 19 100 60\nCL.THROTTLE lostLog LOG 10 5\n"
	everyShardCount(t, func(t *testing.T, configure func(*Config)) {
		for _, how := range []string{
			"CONFIG SET aof-min-ttl 0",
			"CONFIG SET aof-min-ttl 4",
			"MULTI\nCONFIG SET AOF-MIN-TTL 0\nEXEC",
			"CONFIG SET sync-replicas 1",
		} {
			s, c := startSkipping(t, "everysec", configure)
			runAll(t, c, calls+how)
			wantKeys(t, "after "+how, keysAfterKill(t, s), allKeys(c))
			rewriteLog(t, c)
			wantKeys(t, "after "+how+" and a rewrite", keysAfterKill(t, s), allKeys(c))
		}
		s, c := startSkipping(t, "everysec", configure)
		runAll(t, c, calls)
		want := allKeys(c)
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantKeys(t, "after a shutdown", keysAfterKill(t, s), want)
	})
}

func TestMinTTLAtRunTime(t *testing.T) {
	parallel(t)
	file := filepath.Join(t.TempDir(), "cellserver.conf")
	replaceFile(t, file, "")
	s, logged := startLogged(t, withoutAOF(func(c *Config) { c.File = file }))
	c := dial(t, s)
	expectReplies(t, c, `
		CONFIG GET aof-min-ttl => ["aof-min-ttl" "0"]
		CONFIG SET aof-min-ttl -1 => -ERR CONFIG SET failed * argument must be between 0 and 2147483647 inclusive
		CONFIG SET aof-min-ttl 5s => -ERR CONFIG SET failed * argument couldn't be parsed into an integer
		CONFIG SET aof-min-ttl 2147483647 => OK
		CL.THROTTLE a 19 100 60 => *
		CONFIG SET appendonly yes => OK
		CONFIG REWRITE => OK`)
	if text, err := os.ReadFile(file); !strings.Contains(string(text), "\naof-min-ttl 2147483647\n") {
		t.Errorf("the file has %q: %v", text, err)
	}
	eventually(t, "the AOF is on", func() bool { return s.store.AOF().Stats().Rewrites > 0 })
	runAll(t, c, `
		CL.THROTTLE b 19 1 3600
		CONFIG SET sync-replicas 1
		CONFIG SET sync-replicas 0
		CL.THROTTLE c 19 1 3600
		CONFIG SET aof-min-ttl 0
		CL.THROTTLE d 19 100 60`)
	if got := field(c, "persistence", "aof_skipped_changes"); got != "2" {
		t.Errorf("aof_skipped_changes is %s, want those of b and c", got)
	}
	eventually(t, "the log says so", func() bool { return strings.Contains(logged(), "aof-min-ttl has no effect while sync-replicas") })
}

// TestMinTTLKeepsNothingFromOthers: replicas, their own AOF and WATCH get every change.
func TestMinTTLKeepsNothingFromOthers(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		master, m := startSkipping(t, "everysec", nil)
		replica, r := startSkipping(t, "everysec", nil)
		runAll(t, m, "CL.THROTTLE lostBefore 19 100 60")
		follows(t, replica, address(master))
		runAll(t, m, "CL.THROTTLE lostBucket 19 100 60\nCL.THROTTLE lostLog LOG 10 5")
		sameKeys(t, m, r)
		expectReplies(t, m, "WAITAOF 1 1 0 => [1 1]")
		wantLost(t, "on the master", master)
		eventually(t, "the replica's rewrite is over", func() bool { return !replica.store.AOF().Stats().Rewriting })
		wantKeys(t, "on the replica", keysAfterKill(t, replica), allKeys(m))

		runAll(t, m, "WATCH lostBucket")
		runAll(t, dial(t, master), "CL.THROTTLE lostBucket 19 100 60")
		expectReplies(t, m, "MULTI => OK\nEXEC => nil")
	})
}
