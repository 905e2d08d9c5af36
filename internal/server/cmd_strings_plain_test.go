package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/keyspace"
)

// stringsTime is when the clock stands in these tests. A TAT of aheadTAT is 60 s later.
var stringsTime = time.Unix(4_000_000_000, 0)

const (
	aheadTAT     = "4000000060000000000"
	pastTAT      = "3999999999999999999"
	plainRefused = "-ERR * works on plain strings, which 'limits-only yes' refuses: *"
)

func refusePlainStrings(c *Config) { c.LimitsOnly = true }

// startForStrings starts a frozen server with several shards.
func startForStrings(t *testing.T, configure ...func(*Config)) *Server {
	return startFrozenServer(t, stringsTime, func(c *Config) {
		c.Shards, c.EnableDebugCommand = 3, debugForAll
		for _, each := range configure {
			each(c)
		}
	})
}

// TestTATOrString: which values are TATs, and what turns a TAT into a plain string.
func TestTATOrString(t *testing.T) {
	parallel(t)
	c := dial(t, startForStrings(t))
	for _, row := range []struct {
		commands   string
		pttl, kind string // as PTTL and OBJECT ENCODING tell: a TAT is embstr, and the same digits as a string int
	}{
		{"SET k AHEAD", "60000", `"embstr"`},
		{"SET k AHEAD KEEPTTL", "60000", `"embstr"`},
		{"SET k AHEAD EX 61", "60000", `"embstr"`},
		{"SET k x; MSET k AHEAD", "60000", `"embstr"`},
		{"SET k AHEAD; EXPIRE k 600", "60000", `"embstr"`},
		{"SET k AHEAD; PEXPIRE k 59500", "60000", `"embstr"`},
		{"SET k AHEAD; SET k PAST", "-2", "nil"},
		{"SET k AHEAD; GETSET k PAST", "-2", "nil"},
		{"SET k AHEAD; SET k PAST PX 500", "-2", "nil"},

		{"SET k PAST", "-1", `"int"`},
		{"SETNX k PAST", "-1", `"int"`},
		{"SET k PAST PX 500", "500", `"int"`},
		{"SET k x; SET k PAST", "-1", `"int"`},
		{"SET k x EX 5; SET k PAST KEEPTTL", "5000", `"int"`},
		{"SET k AHEAD; SET k PAST EX 30", "30000", `"int"`},
		{"SET k AHEAD EX 600", "600000", `"int"`},
		{"SET k x; SET k AHEAD KEEPTTL", "-1", `"int"`},
		{"SET k AHEAD; SET k 5 KEEPTTL", "60000", `"int"`},
		{"SET k AHEAD; EXPIRE k 10", "10000", `"int"`},
		{"SET k AHEAD; GETEX k EX 10", "10000", `"int"`},
		{"SET k AHEAD; PERSIST k", "-1", `"int"`},
		{"SET k AHEAD; DECRBY k 5000000000", "60000", `"int"`},

		{"SET k AHEAD; INCR k", "60001", `"embstr"`},
		{"SET k AHEAD; PERSIST k; EXPIRE k 60", "60000", `"embstr"`},
		{"SET k AHEAD EX 600; CL.THROTTLE k 100 1 1", "61000", `"embstr"`},
	} {
		c.run("DEL k")
		for line := range strings.SplitSeq(strings.NewReplacer("AHEAD", aheadTAT, "PAST", pastTAT).Replace(row.commands), "; ") {
			if got := c.run(line); strings.HasPrefix(got, "-ERR") {
				t.Errorf("%s: %s", line, got)
			}
		}
		if pttl, kind := c.run("PTTL k"), c.run("OBJECT ENCODING k"); pttl != row.pttl || kind != row.kind {
			t.Errorf("%s: PTTL %s and %s, want %s and %s", row.commands, pttl, kind, row.pttl, row.kind)
		}
	}
}

// TestCounterExpires: a counter keeps its expiry, lives through that millisecond, and starts again.
func TestCounterExpires(t *testing.T) {
	parallel(t)
	s := startForStrings(t)
	c := dial(t, s)
	const window = "INCREX w UBOUND 2 EX 10 ENX"
	dialogue{{"INCR k", "1"}, {"EXPIRE k 10 NX", "1"}, {window, "[1 1]"}, {"INCRBYFLOAT f 0.1", `"0.1"`}}.run(t, c)
	setTime(s, stringsTime.Add(10*time.Second))
	dialogue{{"INCRBY k 4", "5"}, {"PTTL k", "0"}, {window, "[2 1]"}, {window, "[2 0]"}}.run(t, c)
	setTime(s, stringsTime.Add(10001*time.Millisecond))
	dialogue{{"DECR k", "-1"}, {"TTL k", "-1"}, {window, "[1 1]"}, {"TTL w", "10"}, {"INCRBYFLOAT f 0.2", `"0.3"`}}.run(t, c)
}

// TestLongestValue: one byte more is refused by every command, and changes nothing.
func TestLongestValue(t *testing.T) {
	parallel(t)
	const tooLong = "-ERR string exceeds maximum allowed size (16384 bytes in cellserver)"
	longest := strings.Repeat("x", engine.MaxStringBytes)
	over := longest + "x"
	d := dialogue{{"SET k " + longest, "OK"}}
	for _, line := range []string{"SET k " + over, "SET k " + over + " GET", "SETNX a " + over, "SETEX k 9 " + over, "GETSET k " + over,
		"MSET a 1 k " + over, "MSETNX a 1 b " + over, "APPEND k x", "APPEND a " + over, "SETRANGE k 16384 x", "SETRANGE a 9223372036854775807 x"} {
		d = append(d, dialogue{{line, tooLong}}...)
	}
	append(d, dialogue{{"KEYS *", `["k"]`}, {"GET k", `"` + longest + `"`}, {"SETRANGE k 16383 y", "16384"}}...).run(t, dial(t, startForStrings(t)))
}

// TestLimitsOnly: plain strings are refused, and the state of a limit is handled as any string.
func TestLimitsOnly(t *testing.T) {
	parallel(t)
	c := dial(t, startForStrings(t, refusePlainStrings))
	for _, line := range []string{"INCR k", "DECR k", "INCRBY k 1", "DECRBY k 1", "INCRBYFLOAT k 1", "INCREX k", "APPEND k x", "SETRANGE k 0 x"} {
		dialogue{{line, plainRefused}}.run(t, c)
	}
	dialogue{{"SET k " + pastTAT, "OK"}, {"DBSIZE", "0"}, {"CL.THROTTLE k LOG 2 60", "[0 2 1 -1 60]"}}.run(t, c)
	c.send(encode("GET", "k"))
	state := c.read().Text
	if got := c.do("SET", "a", state, "EX", "60"); got != "OK" {
		t.Error("a sound state:", got)
	}
	if got := c.do("SET", "b", state[:len(state)-1]); !fits(noTAT, got) {
		t.Error("a damaged state:", got)
	}
	dialogue{
		{"RENAME a b", "OK"}, {"COPY b c", "1"}, {"EXPIRE c 30", "1"}, {"TTL c", "30"},
		{"CL.THROTTLE c LOG 2 60", "[0 2 0 -1 60]"}, {"DEL k b c", "3"},
	}.run(t, c)
}

// TestStringsAreKeys: the commands on whole databases, INFO and the metrics see both kinds of keys.
func TestStringsAreKeys(t *testing.T) {
	parallel(t)
	s := startForStrings(t, withMetrics(t))
	c := dial(t, s)
	empty := c.run("DEBUG DIGEST")
	dialogue{
		{"INCR a", "1"}, {"RANDOMKEY", `"a"`}, {"KEYS *", `["a"]`}, {"SCAN 0 TYPE string", `["0" ["a"]]`},
		{"MEMORY USAGE a", fmt.Sprint(keyspace.StringBytes(1, 1))},
		{"DEBUG OBJECT a", "Value at:* encoding:int serializedlength:2"},
		{"DEBUG DIGEST-VALUE a", "[356a192b7913b04c54574d18c28d46e6395428ab]"}, // the SHA-1 of 1
	}.run(t, c)
	if got := infoField(c, "keyspace", "db0"); got != "keys=1,expires=0,avg_ttl=0" {
		t.Error(got)
	}
	digests := []string{empty}
	for _, line := range []string{"PING", "INCR a", "SET b x EX 60", "SET c " + aheadTAT} {
		c.run(line)
		digest := c.run("DEBUG DIGEST")
		if slices.Contains(digests, digest) {
			t.Error("the digest is not new after", line)
		}
		digests = append(digests, digest)
	}
	if got := infoField(c, "keyspace", "db0"); !fits("keys=3,expires=2,avg_ttl=6000*", got) {
		t.Error(got)
	}
	metrics := get200(t, s, "/metrics")
	for _, want := range []string{`cellserver_keys{db="0"} 3`, `cellserver_string_keys{db="0"} 2`, `cellserver_keys_without_expiry{db="0"} 1`} {
		if !strings.Contains(metrics, want+"\n") {
			t.Error("the metrics lack", want)
		}
	}
}

// TestGuardsOnStrings: WATCH, ACLs and maxmemory apply to the commands that change strings.
func TestGuardsOnStrings(t *testing.T) {
	parallel(t)
	s := startForStrings(t)
	c, watcher, reader, other := dial(t, s), dial(t, s), dial(t, s), dial(t, s)
	c.expect("ACL SETUSER reader on nopass +@all %R~*", "OK")
	c.expect("ACL SETUSER other on nopass +@all -@string ~*", "OK")
	reader.expect("AUTH reader x", "OK")
	other.expect("AUTH other x", "OK")
	changes := []string{"INCR k", "DECR k", "INCRBY k 2", "DECRBY k 1", "INCRBYFLOAT k 1", "INCREX k", "APPEND k 0", "SETRANGE k 0 1", "SET k 7 IFNE 7"}
	for _, line := range changes {
		watcher.expect("WATCH k", "OK")
		c.run(line)
		dialogue{{"MULTI", "OK"}, {"EXEC", "nil"}}.run(t, watcher)
		dialogue{{line, "-NOPERM * keys *"}}.run(t, reader)
		dialogue{{line, "-NOPERM * command*"}}.run(t, other)
	}
	watcher.expect("WATCH k", "OK")
	dialogue{{"INCREX k UBOUND 7 EX 5", "[7 0]"}, {"SET k 8 IFEQ 9", "nil"}, {"PERSIST k", "0"}, {"CONFIG SET maxmemory 1", "OK"}}.run(t, c)
	watcher.expect("WATCH new", "OK")
	for _, line := range changes {
		dialogue{{strings.Replace(line, " k", " new", 1), errOOMReply}}.run(t, c)
	}
	dialogue{{"GET k", `"7"`}, {"EXISTS new", "0"}, {"CONFIG SET maxmemory 0", "OK"}}.run(t, c)
	dialogue{{"MULTI", "OK"}, {"EXEC", "[]"}}.run(t, watcher)
}

// TestOtherTypesGetAdvice: their commands are unknown, and the error names the native algorithm.
func TestOtherTypesGetAdvice(t *testing.T) {
	parallel(t)
	dialogue{
		{"HSET k f 1", "-ERR unknown command 'HSET', with args beginning with: 'k' 'f' '1' - cellserver has no hashes: * CL.THROTTLE"},
		{"zadd k 1 a", "-ERR unknown command 'zadd', * no sorted sets: * LOG, * CL.ACQUIRE"},
		{"LPUSH k a", "-ERR unknown command 'LPUSH', * no lists: * LOG, * CL.SCHEDULE"},
		{"SADD k a", "-ERR unknown command 'SADD', * no sets: * CL.ACQUIRE"},
		{"EVAL redis.call('ZCARD','k') 0", "-ERR Unknown Redis command called from script: 'ZCARD' * no sorted sets: *"},
		{"XADD k", "-ERR unknown command 'XADD', with args beginning with: 'k' "},
		{"COMMAND INFO hset", "[nil]"},
	}.run(t, dial(t, startServer(t, nil)))
}
