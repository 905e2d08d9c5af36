package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
)

const roomPolicies = `
api      minute  60/1m
tokens   minute  600/1m
tokens   month   10000/month
login    tries   2/15m log  ban 24h
trial    minute  60/1m
trial    month   100/month  shadow
streams  open    2 concurrent  lease 30s
`

// startForRoom starts a server with several shards and the default maxmemory-policy.
func startForRoom(t *testing.T) (*Server, *client) {
	withPolicies := policyFileWith(t, roomPolicies)
	s := startServer(t, func(c *Config) {
		withPolicies(c)
		c.Shards, c.EnableDebugCommand = 3, debugForLocal
	})
	eventually(t, "memory is weighed", func() bool { return s.maxmemory.OtherBytes() > 0 })
	return s, dial(t, s)
}

// causeShortage sets maxmemory so that the kept memory is in the middle of the range for ForNewKeys or
// ForAssignments, or beyond it.
func causeShortage(t *testing.T, s *Server, c *client, shortage engine.Shortage) {
	t.Helper()
	most := s.maxmemory.KeptBytes()
	switch shortage {
	case engine.ForNewKeys:
		most = most * 64 / 61
	case engine.ForAssignments:
		most = most * 64 / 63
	}
	c.expect(fmt.Sprint("CONFIG SET maxmemory ", most), "OK")
	if got := s.maxmemory.Shortage(); got != shortage {
		t.Fatalf("the shortage is %d, want %d", got, shortage)
	}
}

// expectNoEffect sends calls that must get OOM, and change nothing.
func expectNoEffect(t *testing.T, c *client, calls ...[]string) {
	t.Helper()
	state := func() string {
		_, changes, _ := strings.Cut(c.run("INFO persistence"), "rdb_changes_since_last_save")
		return c.run("DEBUG DIGEST") + c.run("DBSIZE") + changes[:strings.Index(changes, "rdb_")]
	}
	before := state()
	for _, words := range calls {
		if got := c.do(words...); !strings.HasPrefix(got, "-") || !strings.Contains(got, "OOM command not allowed") {
			t.Errorf("%q: got %s, want OOM", words, got)
		}
		if after := state(); after != before {
			t.Fatalf("%q has changed the keys from %s to %s", words, before, after)
		}
	}
}

func lines(script string) (calls [][]string) {
	for line := range strings.Lines(strings.TrimSpace(script)) {
		calls = append(calls, strings.Fields(line))
	}
	return calls
}

func TestEveryWriterOfLongKeysIsRefusedAtTheCap(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	expectReplies(t, c, `
		CL.THROTTLE {a}old WINDOW 100 MONTH => [0 *
		CL.THROTTLE {a}short 9 10 60 => [0 *
		SET brief 1 EX 60 => OK
		SET daily 1 EX 86400 => OK
		CL.CHECK acme tokens 1 => [0 *`)
	c.send(encode("DUMP", "daily"))
	dump := c.read().Text
	causeShortage(t, s, c, engine.ForNewKeys)
	expectNoEffect(t, c, append(lines(`
		CL.THROTTLE new 99 100 86400
		CL.THROTTLE new 100000 1 1
		CL.THROTTLE new WINDOW 100 DAY
		CL.THROTTLE new WINDOW 100 3601
		CL.THROTTLE new SLIDING 100 86400
		CL.THROTTLE new LOG 100 86400
		CL.THROTTLE {a}short 99 100 86400
		CL.PTHROTTLE new 99 100 3600001
		CL.TAKE new 99 100 86400 5
		CL.DEBIT new 99 100 86400 5
		CL.SCHEDULE new 99 100 86400 1 1000
		CL.MTHROTTLE {a}short 9 10 60 1 {a}old WINDOW 100 MONTH 1 {a}new WINDOW 100 MONTH 1
		CL.MTHROTTLE a 9 10 60 1 b 9 10 60 1 c 9 10 60 1 d 9 10 60 1 {a}old WINDOW 100 MONTH 1 new WINDOW 100 MONTH 1
		CL.ACQUIRE new 1 86400000 id
		CL.CHECK new tokens 1
		CL.CHECK new tokens 0
		CL.MCHECK new 5/month 0
		CL.PTHROTTLE new WINDOW 100 MONTH 0
		CL.MTHROTTLE {a}old WINDOW 100 MONTH 1 {a}new WINDOW 100 MONTH 0
		CL.MTHROTTLE a 9 10 60 1 b 9 10 60 1 c 9 10 60 1 d 9 10 60 1 new WINDOW 100 MONTH 0
		CL.CHECK new api 1 trial 1 tokens 1
		CL.CHARGE new tokens 1
		CL.MCHECK acme tokens 1 b api 1 new tokens 1
		CL.RESERVE t 60000 new tokens 0
		CL.SETTLE t 259200000 0 acme tokens 5
		CL.SETTLE t 60000 0 new tokens 5
		SET new 1
		SET new 1 EX 3601
		SET brief 1 EX 86400
		SETEX new 86400 1
		SETNX new 1
		GETSET new 1
		MSET daily 2 a 1 b 1
		MSETNX a 1 b 1
		INCR new
		INCREX new EX 86400
		APPEND new x
		SETRANGE new 0 x
		COPY daily new
		EXPIRE brief 86400
		PERSIST brief
		GETEX brief PERSIST`), []string{"RESTORE", "new", "60000", dump})...)
}

func TestKnownCallersAndShortLimitsAreDecidedAtTheCap(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	expectReplies(t, c, `
		CL.THROTTLE month WINDOW 2 MONTH => [0 2 1 *
		CL.THROTTLE log LOG 100 86400 => [0 100 99 *
		CL.THROTTLE sliding SLIDING 100000 86400 => [0 100000 99999 *
		SET daily 1 EX 86400 => OK
		INCR lasting => 1
		CL.CHECK acme tokens 1 => [0 *`)
	causeShortage(t, s, c, engine.ForNewKeys)
	expectReplies(t, c, `
		CL.THROTTLE log LOG 100 86400 20 => [0 100 79 *
		CL.RESERVE t 86400000 acme tokens 50 acme streams 1 => [0 *
		CL.SETTLE u 120000 0 acme tokens 7 => [0 *
		CL.ACQUIRE permit 1 60000 id => [0 1 1 -1]
		CL.ASSIGN acme EXEMPT EX 1 => OK
		CL.UNASSIGN acme ALL => 1`)
	causeShortage(t, s, c, engine.ForAssignedCallers)
	expectNoEffect(t, c, lines(`
		CL.THROTTLE log LOG 100 86400 20
		CL.RESERVE v 60000 acme tokens 50
		CL.ACQUIRE other 1 60000 id
		CL.ASSIGN acme EXEMPT
		APPEND daily `+strings.Repeat("0", 30))...)
	expectReplies(t, c, `
		CL.THROTTLE month WINDOW 2 MONTH => [0 2 0 *
		CL.THROTTLE month WINDOW 2 MONTH => [1 2 0 *
		CL.THROTTLE log LOG 100 86400 80 => [1 100 79 *
		CL.THROTTLE new WINDOW 2 MONTH 3 => [1 2 2 *
		CL.THROTTLE new WINDOW 2 MONTH 0 => [0 2 2 *
		CL.PPROBE new WINDOW 2 MONTH => [0 2 1 *
		CL.PTHROTTLE new WINDOW 2 MONTH -1 => [0 2 2 *
		CL.PTHROTTLE month WINDOW 2 MONTH 0 => [0 2 0 *
		CL.MTHROTTLE month WINDOW 2 MONTH 1 {month}new WINDOW 2 MONTH 0 => [1 *
		CL.CHECK acme tokens 0 => [0 *
		CL.CHECK new tokens 10001 => [1 *
		CL.THROTTLE sliding SLIDING 100000 86400 50000 => [0 100000 49999 *
		INCRBY daily 1000000000000 => 1000000000001
		EXPIRE lasting 86400 => 1
		RENAME daily renamed => OK
		CL.SETTLE t 259200000 0 acme tokens 20 acme streams 0 => [0 *
		CL.CHECK acme tokens 2 => [0 *
		CL.USAGE acme tokens => * "month" * "used" 30 *
		CL.THROTTLE a 100 100 3600 => [0 *
		CL.THROTTLE b SLIDING 100 3600 => [0 *
		CL.THROTTLE c LOG 100 3600 => [0 *
		SET d 0 NX EX 3600 => OK
		INCR d => 1
		RENAME d e => OK
		CL.CHECK new api 1 => [0 *
		CL.ASSIGN mallory BLOCK => OK
		CL.CHECK mallory api 1 => [2 *`)
}

func TestShadowLimitsAndBansCauseNoOOM(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	expectReplies(t, c, "CL.CHECK old trial 1 => [0 *")
	causeShortage(t, s, c, engine.ForNewKeys)
	expectReplies(t, c, `
		CL.CHECK new trial 1 => [0 *
		CL.CHARGE new trial 1 => [0 *
		CL.RESERVE t 60000 new trial 5 => [0 *
		CL.SETTLE t 60000 0 new trial 9 => [0 *
		CL.USAGE new trial => * "minute" * "used" 11 * "month" * "used" 0 *
		CL.CHECK old trial 1 => [0 *
		CL.USAGE old trial => * "month" * "used" 2 *
		CL.CHECK guesser login 2 => [0 *
		CL.CHECK guesser login 1 => [1 0 3600000 *
		CL.CHECK guesser login 1 => [2 0 3600000 *`)
}

func TestStepsAreWholeAtTheCap(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	listener := dial(t, s)
	c.expect("CONFIG SET notify-keyspace-events EAn", "OK")
	c.expect("SET daily 1 EX 86400", "OK")
	listener.run("PSUBSCRIBE __keyevent@0__:*")
	causeShortage(t, s, c, engine.ForNewKeys)
	const count = "redis.call('INCR', 'daily') redis.call('INCR', 'n') redis.call('EXPIRE', 'n', ARGV[1]) "
	const publish = "redis.call('PUBLISH', '__keyevent@0__:early', 'x') "
	expectNoEffect(t, c,
		[]string{"EVAL", count + "return 1", "0", "86400"},
		[]string{"EVAL", "redis.call('DEL', 'daily') redis.pcall('SET', string.rep('x', 99), 1, 'EX', 86400) return 1", "0"},
		[]string{"EVAL", "redis.call('INCR', 'n') " + publish, "0"},
		[]string{"EVAL", "redis.call('INCR', 'daily') " + publish + "redis.call('SET', 'new', 1)", "0"},
		[]string{"EVAL", publish + "redis.call('SET', 'new', 1)", "0"},
		[]string{"EVAL", publish + "redis.pcall('SET', 'new', 1, 'EX', 86400) return 'published'", "0"},
		[]string{"EVAL", "redis.call('INCR', 'daily') redis.call('PUBSUB', 'NUMPAT') redis.call('SET', 'new', 1)", "0"},
		[]string{"EVAL", "for i = 1, 20 do redis.pcall('PUBLISH', '__keyevent@0__:early', string.rep('x', 2^20)) end", "0"},
		[]string{"EVAL", "redis.call('CL.ASSIGN', 'acme', 'EXEMPT') return redis.call('CL.CHECK', 'new', 'tokens', 1)", "0"})
	expectReplies(t, c, `
		MULTI => OK
		CL.THROTTLE short 9 10 60 => QUEUED
		INCR daily => QUEUED
		PUBLISH __keyevent@0__:early x => QUEUED
		SELECT 1 => QUEUED
		CL.THROTTLE new WINDOW 5 MONTH => QUEUED
		EXEC => -EXECABORT Transaction discarded because of: OOM *
		MGET short daily => [nil "1"]`)
	c.send(encode("MULTI") + encode("CL.THROTTLE", "{a}1", "9", "10", "60") + encode("CL.THROTTLE", "{a}2", "9", "10", "86400") + encode("EXEC"))
	if got := fmt.Sprint(c.reply(), c.reply(), c.reply(), c.reply()); !fits("*EXECABORT *", got) || c.run("EXISTS {a}1") != "0" {
		t.Errorf("a pipelined transaction got %s", got)
	}

	expectReplies(t, c, `
		MULTI => OK
		INCR m => QUEUED
		EXPIRE m 60 => QUEUED
		EXEC => [1 1]`)
	for _, want := range []string{"new", "incrby", "expire"} { // and none from before
		if got := listener.reply(); !fits(`* "__keyevent@0__:`+want+`" "m"]`, got) {
			t.Errorf("got the event %s, want %s", got, want)
		}
	}
	if got := c.do("EVAL", count+"redis.call('PUBLISH', 'news', 'x') return redis.call('INCR', 'daily')", "0", "60"); got != "3" {
		t.Errorf("a script that needs no long key got %s", got)
	}
}

func TestMessagesOfAStepThatFitsArriveAtTheCap(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	listener := dial(t, s)
	listener.run("SUBSCRIBE news")
	listener.run("PSUBSCRIBE n*")
	causeShortage(t, s, c, engine.ForNewKeys)
	const script = "redis.call('SET', 'short', 1, 'EX', 60) return {redis.call('PUBLISH', 'news', 'a' .. 1), redis.call('PUBLISH', 'news', 'b' .. 2)}"
	if got := c.do("EVAL", script, "0"); got != "[2 2]" {
		t.Errorf("the script counts %s receivers, want [2 2]", got)
	}
	expectReplies(t, c, `
		MULTI => OK
		PUBLISH news c3 => QUEUED
		SET short 2 EX 60 => QUEUED
		EXEC => [2 OK]`)
	for _, want := range []string{"a1", "a1", "b2", "b2", "c3", "c3"} {
		if got := listener.reply(); !fits(`* "news" "`+want+`"]`, got) {
			t.Errorf("got the message %s, want %s", got, want)
		}
	}
}

func TestCachedScriptsGiveWayToKeys(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	const stored = "return 'stored'"
	c.loadScript(stored)
	value := strings.Repeat("x", 10_000)
	for i := range 800 { // so that a client's buffers are a small part of all
		c.do("SET", fmt.Sprint("long:", i), value)
	}
	most := s.maxmemory.KeptBytes() * 100 / 92
	c.expect(fmt.Sprint("CONFIG SET maxmemory ", most), "OK")
	for i := range int(most/10) / len(value) {
		c.do("EVAL", paddedScript(i, len(value)), "0")
	}
	needed := func() int64 { return s.clientMemory() + s.maxmemory.OtherBytes() + s.maxmemory.EntryBytes() }
	eventually(t, "the cache has its share", func() bool {
		return s.maxmemory.UsedBytes()-needed() > most/40 && int64(s.scripts.CacheBytes()) <= most/16+1000
	})
	expectReplies(t, c, "CL.THROTTLE new WINDOW 5 MONTH => [0 5 4 -1 *]")

	for i := 0; needed() < most/100*98; i++ {
		c.do("SET", fmt.Sprint("short:", i), value, "EX", "60")
		if !strings.Contains(c.run("INFO stats"), "evicted_keys:0") {
			t.Fatalf("keys are evicted while scripts take %d bytes", s.scripts.CacheBytes())
		}
	}
	eventually(t, "the scripts have given way", func() bool { return int64(s.scripts.CacheBytes()) < most/100 })
	c.expect("EVALSHA "+shaOf(stored)+" 0", `"stored"`)
}

// The keys of the old month are dead, but no sweep has come to them yet.
func TestNewMonthHasRoomAtOnce(t *testing.T) {
	parallel(t)
	s, c := startForRoom(t)
	c.expect(fmt.Sprint("CONFIG SET maxmemory ", (s.maxmemory.KeptBytes()+roomForKeys)*16/15), "OK")
	now := frozenTime(t).UTC()
	nextMonth := time.Date(now.Year(), now.Month()+2, 1, 0, 0, 0, 0, time.UTC)
	setTime(s, nextMonth.Add(-time.Millisecond))
	fill(t, s, "CL.THROTTLE old:# WINDOW 5 MONTH")
	setTime(s, nextMonth.Add(time.Millisecond))
	if refused := pipeline(t, s, "CL.THROTTLE new:# WINDOW 5 MONTH", 0, 30_000, 1); refused > 0 {
		t.Errorf("%d new keys were refused", refused)
	}
}
