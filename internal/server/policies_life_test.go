package server

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const lifePolicies = `
api       minute   60/1m burst 20
api       month    1000/month
api:pro   month    5000/month
api:off   minute   0/1m
api:max   minute   unlimited/1m
api:max   month    unlimited/month
berlin    month    10/month@Europe/Berlin
berlin    first    10/month:1
berlin    day      10/day
hourly    fixed    10/1h window
hourly    sliding  10/1h sliding
hourly    log      10/1h log
export    month    0/month
export:pro daily   5/day
export:pro month   5/month
login     tries    5/15m log  ban 1h
search    minute   1/1m sliding  shadow
`

// runLife is expectReplies on a new server. A line such as "+ 90s" lets time pass.
func runLife(t *testing.T, script string) {
	now := manualTime
	s := startFrozenServer(t, now, policyFileWith(t, lifePolicies))
	c := dial(t, s)
	for line := range strings.Lines(strings.TrimSpace(script)) {
		if wait, err := time.ParseDuration(strings.TrimPrefix(strings.TrimSpace(line), "+ ")); err == nil {
			now = now.Add(wait)
			setTime(s, now)
		} else {
			expectReplies(t, c, line)
		}
	}
}

func TestCustomersLife(t *testing.T) {
	parallel(t)
	for name, script := range map[string]string{
		"a billing day leaves the plan in force": `
			CL.ASSIGN a PLAN pro => OK
			CL.ASSIGN a CYCLE 15 => OK
			CL.CHARGE a api 3000 => *["api" "month" "5000/month:15" "local" 0 0 5000 2000 -1 1166400000 1 0]]]
			CL.UNASSIGN a PLAN => 1
			CL.CHECK a api 0 => *["api" "month" "1000/month:15" "local" 0 1 1000 0 1166400000 1166400000 1 0]]]
			CL.ASSIGN a LIMIT api month 4000/month => OK
			CL.USAGE a api => *"rule" "4000/month:15" "rule_from" "override" * "used" 3000 * "cycle" "15"]`,
		"a billing day takes over from an override": `
			CL.ASSIGN a LIMIT api month 1000/month:15 => OK
			CL.CHARGE a api 7 => *
			CL.ASSIGN a CYCLE 15 => OK
			CL.UNASSIGN a LIMIT api month => 1
			CL.USAGE a api => *"rule" "1000/month:15" "rule_from" "policy" * "used" 7 *`,
		"a billing day moves only months that name none": `
			CL.ASSIGN a CYCLE 09 => OK
			CL.CHECK a berlin 0 => *"10/month:9@Europe/Berlin"*"first" "10/month"*"10/day"*
			CL.ASSIGN a CYCLE 31@asia/tokyo => OK
			CL.CHECK a berlin 0 => *"10/month:31@Asia/Tokyo"*"first" "10/month"*"10/day"*
			CL.ASSIGN a CYCLE 1@UTC => OK
			CL.CHECK a berlin 0 => *"month" "10/month"*
			CL.ASSIGN a CYCLE 9 => OK
			CL.ASSIGN a LIMIT berlin month 20/month:1 => OK
			CL.CHECK a berlin 0 => *"month" "20/month"*`,
		"a top-up is granted once, and lies on any plan": `
			CL.CHARGE a api 1000 => *
			CL.ASSIGN a EXTRA api month 500 => OK
			CL.ASSIGN a EXTRA API Month 500 => OK
			CL.CHECK a api 0 => *["api" "month" "1500/month" "local" 0 0 1500 500 -1 2635200000 1 0]]]
			CL.ASSIGN a PLAN pro => OK
			CL.USAGE a api => *"kind" "extra" "policy" "api" "limit" "month" "value" "500" "ends_at" 1769904000 * "rule" "5000/month" "rule_from" "plan" "shadow" 0 "limit" 5500 "used" 1000 * "extra" 500 *
			+ 732h
			CL.CHECK a api 0 => *"5000/month" "local" 0 0 5000 5000 *
			CL.ASSIGN a EXTRA api month 500 EXAT 1769904000 => OK
			CL.UNASSIGN a EXTRA api month => 0
			CL.ASSIGN a EXTRA api month 500 => OK
			CL.ASSIGN a EXTRA api month 0 => OK
			CL.UNASSIGN a EXTRA api month => 0`,
		"a top-up of other windows has an end": `
			CL.ASSIGN a EXTRA hourly fixed 1 EX 60 => OK
			CL.ASSIGN a EXTRA hourly sliding 2 EX 60 => OK
			CL.ASSIGN a EXTRA hourly log 990 EX 60 => OK
			CL.CHECK a hourly 11 => [0 *"11/1h window"*"12/1h sliding"*"1000/1h log"*
			CL.ASSIGN a LIMIT hourly log 500/1h => OK
			CL.USAGE a hourly => *"value" "990" * "state" "unknown"*"rule" "500/1h" * "extra" 0 *
			+ 60s
			CL.CHECK a hourly 0 => [1 *"10/1h window"*`,
		"a top-up of a limit that only a plan in the call has": `
			CL.ASSIGN a EXTRA export daily 2 => OK
			CL.CHECK a export:pro 0 => *"7/day"*
			CL.CHECK a export 0 => [1 0 -1 [["export" "month" "1/month" "closed" 0 1 0 0 -1 0 0 0]]]`,
		"zero refuses everything": `
			CL.CHECK a export 0 => [1 0 -1 [["export" "month" "1/month" "closed" 0 1 0 0 -1 0 0 0]]]
			CL.CHECK a api:off 1 => [1 0 -1 [["api" "minute" "1/1m" "closed" 0 1 0 0 -1 0 0 0] *
			CL.USAGE a export => *"refused_by" "limit" * "rule" "0/month" * "limit" 0 "used" 0 *
			DBSIZE => 0
			CL.ASSIGN a EXTRA export month 1 => OK
			CL.CHECK a export 1 => [0 0 -1 [["export" "month" "1/month" "local" 0 0 1 0 *`,
		"unlimited counts": `
			CL.ASSIGN a PLAN max => OK
			CL.CHECK a api 4000 => [0 -1 -1 [["api" "minute" "60000000000/1m" "local" 1 0 *] ["api" "month" "1000000000000000/month" "local" 1 0 *]]]
			CL.USAGE a api => *"rule" "unlimited/month" "rule_from" "plan" "shadow" 0 "limit" -1 "used" 4000 "remaining" -1 * "unlimited" 1 *
			+ 1s
			CL.ASSIGN a PLAN pro => OK
			CL.CHECK a api 0 => *"5000/month" "local" 0 0 5000 1000 *
			CL.CHECK b api:max 9223372036854775807 => [0 -1 -1 [[* "local" 1 0 *] [* "local" 1 0 *]]]
			CL.CHECK b api:max 1 => [0 *
			CL.CHARGE b api:max 1 => [0 *
			CL.CHECK b api 0 => [1 *
			CL.TOP => ["cl:{b}:api:month:w/month"]`,
		"a late charge reaches the month but not the minute": `
			CL.CHECK a api 1 => *
			CL.CHARGE a api 100 AGO 3600000 => [0 * [["api" "minute" * 20 19 *] ["api" "month" * 1000 899 *]]]
			CL.CHARGE b api 15 AGO 10000 => [0 * [["api" "minute" * 20 15 *] ["api" "month" * 1000 985 *]]]`,
		"an estimate and its correction come to the true cost": `
			CL.CHECK a api 15 => *
			CL.CHECK b api 15 => *
			+ 4s
			CL.CHARGE a api -5 ago 4000 => [0 * [["api" "minute" * 20 14 *] ["api" "month" * 1000 990 *]]]
			CL.CHARGE b api 5 AGO 4000 => [0 * [["api" "minute" * 20 4 *] ["api" "month" * 1000 980 *]]]`,
		"a refund for last month does not erase this one": `
			CL.CHARGE a api 900 => *
			+ 732h
			CL.CHECK a api 20 => *
			CL.CHARGE a api -900 AGO 2635200000 => [0 * [["api" "minute" * 20 0 *] ["api" "month" * 1000 980 *]]]`,
		"each kind of window knows the age": `
			CL.CHECK a hourly 4 => *
			+ 90m
			CL.CHECK a hourly 3 => [0 * [[* 10 7 *] [* 10 5 *] [* 10 7 *]]]
			CL.CHARGE a hourly -4 AGO 5400000 => [0 * [[* 10 7 *] [* 10 7 *] [* 10 7 *]]]
			CL.CHARGE a hourly 2 AGO 2700000 => [0 * [[* 10 7 *] [* 10 6 *] [* 10 5 *]]]
			+ 15m
			CL.CHECK a hourly 0 => [0 * [[* 10 7 *] [* 10 6 *] [* 10 7 *]]]`,
		"a look starts no ban": `
			CL.CHECK a login 5 => [0 *
			CL.CHECK a login 0 => [1 0 900000 [[* 0 0]]]
			CL.CHECK a login 0 api 1 => [1 0 900000 *
			CL.CHECK a api 1 login 1 => [1 2 3600000 [[* 0 0] [* 0 0] ["login" * 0 3600000]]]
			CL.CHECK a login 1 => [2 0 3600000 [[* 0 0]]]`,
		"blocks, bans and shadow limits are ranked": `
			CL.ASSIGN a BLOCK => OK
			CL.CHECK a api 1 => [2 *
			CL.CHECK a login 1 => [2 *
			CL.CHECK b login 6 => [1 *
			CL.CHECK b login 1 => [2 *
			CL.CHECK c search 2 => [0 *
			CL.TOP WITHSCORES => ["cl:{a}:blocked" 2 "cl:{b}:login:ban" 1 "cl:{b}:login:tries:l/15m" 1 "cl:{c}:search:minute:shadow" 1]`,
		"a reset finds the counters of ended overrides": `
			CL.ASSIGN a LIMIT api month 500/100h => OK
			CL.ASSIGN a LIMIT hourly log 500/2h => OK
			CL.CHECK a api 20 hourly 1 => *
			CL.UNASSIGN a ALL => 1
			CL.UNASSIGN a ALL => 0
			CL.THROTTLE cl:{a}:own:1/1h 0 1 3600 => *
			CL.RESET a api => 2
			CL.RESET a => 3
			KEYS * => ["cl:{a}:own:1/1h"]`,
		"errors change nothing": `
			CL.ASSIGN a CYCLE => -ERR syntax error, want CL.ASSIGN *
			CL.ASSIGN a CYCLE 0 => -ERR invalid cycle: want a day from 1 to 31, *
			CL.ASSIGN a CYCLE 32 => -ERR invalid cycle: *
			CL.ASSIGN a CYCLE +5 => -ERR invalid cycle: *
			CL.ASSIGN a CYCLE 2026-01-15 => -ERR invalid cycle: *
			CL.ASSIGN a CYCLE 15@ => -ERR invalid cycle: *
			CL.ASSIGN a CYCLE 15@Berlin => -ERR invalid cycle: unknown time zone*
			CL.ASSIGN a CYCLE 15 EX 60 => -ERR a cycle has no end*
			CL.ASSIGN a EXTRA api month => -ERR syntax error, want CL.ASSIGN *
			CL.ASSIGN a EXTRA api month -1 => -ERR the amount of an extra must be *
			CL.ASSIGN a EXTRA api month 1.5 => -ERR the amount of an extra must be *
			CL.ASSIGN a EXTRA api month 9223372036854775807 => -ERR the limit api month is 1000/month, so an extra can be at most 999999999999000
			CL.ASSIGN a EXTRA shop month 1 => -ERR unknown policy 'shop'
			CL.ASSIGN a EXTRA api year 1 => -ERR unknown limit 'year'
			CL.ASSIGN a EXTRA api minute 1 EX 60 => -ERR the limit api minute is 60/1m burst 20, a bucket, which takes no extra: override it with LIMIT
			CL.ASSIGN a EXTRA hourly fixed 1 => -ERR the limit hourly fixed is 10/1h window, * needs an end: add EX or EXAT
			CL.ASSIGN a EXTRA hourly log 991 EX 60 => -ERR * at most 990
			CL.ASSIGN a ALL => -ERR syntax error, want CL.ASSIGN *
			CL.UNASSIGN a ALL x => -ERR syntax error, want CL.UNASSIGN *
			CL.UNASSIGN a CYCLE 15 => -ERR syntax error, want CL.UNASSIGN *
			CL.CHARGE a api 1 AGO => -ERR syntax error, want CL.CHARGE *
			CL.CHARGE a api 1 login 1 => -ERR syntax error, want CL.CHARGE *
			CL.CHARGE a api 1 AGO -1 => -ERR AGO takes *
			CL.CHARGE a api 1 AGO 1.5 => -ERR AGO takes *
			CL.CHARGE a api 1 AGO 1767268800000 => -ERR AGO takes * not a Unix time
			CL.CHECK a api 1 AGO 1 => -ERR unknown policy 'AGO'
			DBSIZE => 0`,
	} {
		t.Run(name, func(t *testing.T) { runLife(t, script) })
	}
}

// leaveOldCounters gives the identity a four keys of which only one follows from what is in force.
func leaveOldCounters(t *testing.T, s *Server) {
	t.Helper()
	c := dial(t, s)
	c.do("CL.ASSIGN", "a", "LIMIT", "api", "month", "9/100h log")
	expectReplies(t, c, `
		CL.CHECK a api 9 => [0 *
		RENAME cl:{a}:api:month:l/100h {a}aside => OK
		CL.UNASSIGN a ALL => 1
		CL.ASSIGN a CYCLE 9@Asia/Tokyo => OK
		CL.CHARGE a api 900000 => *
		DEL cl:{a} => 1
		RENAME {a}aside cl:{a}:api:month:l/100h => OK
		CL.CHECK a login 6 => [1 *`)
}

// A server erases counters that it has never decided on, or whose limits the file no longer has.
func TestErasingFindsEveryKey(t *testing.T) {
	parallel(t)
	for name, after := range map[string]func(t *testing.T, s *Server) *Server{
		"an edit of the file": func(t *testing.T, s *Server) *Server {
			replaceFile(t, s.config().PolicyFile, "other hour 1/1h\n")
			dial(t, s).expect("CL.POLICY LOAD", "OK")
			return s
		},
		"a restart": restart,
		"a full resync": func(t *testing.T, s *Server) *Server {
			replica := startServer(t, nil)
			dial(t, replica).expect(fmt.Sprint("REPLICAOF 127.0.0.1 ", s.config().Port), "OK")
			sameDigest(t, s, replica)
			eventually(t, "the replica is promoted", func() bool { return dial(t, replica).run("REPLICAOF NO ONE") == "OK" })
			return replica
		},
		"a move": func(t *testing.T, s *Server) *Server {
			target := startServer(t, nil)
			dial(t, s).expect(fmt.Sprint("MIGRATE 127.0.0.1 ", target.config().Port, " cl:{a}:login:ban 0 60000"), "OK")
			for _, key := range []string{"minute:60/1m", "month:l/100h", "month:w/month:9@Asia/Tokyo"} {
				dial(t, s).run(fmt.Sprint("MIGRATE 127.0.0.1 ", target.config().Port, " cl:{a}:api:", key, " 0 60000"))
			}
			return target
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, policyFileWith(t, lifePolicies, withLog("everysec", func(c *Config) { c.Shards = 1 })))
			leaveOldCounters(t, s)
			expectReplies(t, dial(t, after(t, s)), "CL.RESET a => 4\nKEYS * => []")
		})
	}
}

func TestLogOfChanges(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		path := filepath.Join(t.TempDir(), "server.log")
		c := dial(t, startFrozenServer(t, manualTime, policyFileWith(t, lifePolicies, configure, func(c *Config) { c.LogFile = path })))
		expectReplies(t, c, `
			CL.ASSIGN a PLAN pro => OK
			ACL SETUSER support on nopass ~* +@all => OK
			AUTH support x => OK
			CL.ASSIGN a PLAN PRO => OK
			CL.ASSIGN a PLAN gold => -*
			CL.UNASSIGN a BLOCK => 0
			CL.RESET a => 0
			CL.ASSIGN a PLAN max EX 60 => OK
			CL.ASSIGN a PLAN off => OK
			CL.ASSIGN a EXTRA api month 500 => OK
			CL.ASSIGN a CYCLE 15 => OK
			CL.CHECK a login 6 => [1 *
			CL.CHARGE a login 2 => *
			CL.CHARGE a export 70 => *
			CL.RESET a => 3
			CL.UNASSIGN a ALL => 1
			CL.ASSIGN b LIMIT api month 600M/1s => OK
			SELECT 2 => OK`)
		c.do("EVAL", "return redis.call('cl.assign', KEYS[1], 'exempt')", "1", "x\n* \"forged\xff")

		const by = ` by "support" from ADDRESS`
		want := []string{
			`* CL.ASSIGN "a" by "default" from ADDRESS: plan: (none) -> pro`,
			`* CL.ASSIGN "a"` + by + `: plan: (none) -> max until 2026-01-01T12:01:00Z`,
			`* CL.ASSIGN "a"` + by + `: plan: pro -> off`,
			`* CL.ASSIGN "a"` + by + `: extra api month: (none) -> 500 until 2026-02-01T00:00:00Z`,
			`* CL.ASSIGN "a"` + by + `: extra api month: 500 until 2026-02-01T00:00:00Z -> 500 until 2026-01-15T00:00:00Z; cycle: (none) -> 15`,
			`# CL.ASSIGN "a"` + by + `, extra api month: The top-up now ends at 2026-01-15T00:00:00Z in place of 2026-02-01T00:00:00Z.`,
			`* CL.RESET "a"` + by + `: ban login: until 2026-01-01T13:00:00Z -> (none); usage export month w/month:15: 70 -> (none); usage login tries l/15m: 2 -> (none)`,
			`* CL.UNASSIGN "a"` + by + `: cycle: 15 -> (none); plan: max until 2026-01-01T12:01:00Z -> (none); plan: off -> (none); extra api month: 500 until 2026-01-15T00:00:00Z -> (none)`,
			`# CL.ASSIGN "b"` + by + `, limit api month: WARNING`,
			`* CL.ASSIGN "b"` + by + `: limit api month: (none) -> 600000000/1s`,
			`* CL.ASSIGN "x\n* \"forged\xff" in database 2` + by + `: exempt: (none) -> yes`,
		}
		log, err := os.ReadFile(path)
		text := strings.ReplaceAll(string(log), c.LocalAddr().String(), "ADDRESS")
		text = regexp.MustCompile(`(limit api month: ).*refills at.*`).ReplaceAllString(text, "${1}WARNING")
		if got := regexp.MustCompile(`[*#] CL\..*`).FindAllString(text, -1); err != nil || !slices.Equal(got, want) {
			t.Errorf("the log has\n%s\nwant\n%s\n%v", strings.Join(got, "\n"), strings.Join(want, "\n"), err)
		}
	})
}
