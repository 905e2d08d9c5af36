package server

import (
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// These tests take strings, plain ones and the states of limits, through files and streams.

// storeEveryKind makes keys of every kind, whose names begin with the prefix.
func storeEveryKind(c *client, prefix string) {
	c.t.Helper()
	mustRun(c, strings.ReplaceAll("CL.THROTTLE @tat 5 1 3600; CL.THROTTLE @sliding SLIDING 9 3600 2; CL.THROTTLE @log LOG 1000 3600 1000; "+
		"CL.ACQUIRE @permits 2 3600000 a; CL.ACQUIRE @permits 2 3600000 b; INCR @lasting; INCRBY @counter 70000; EXPIRE @counter 3600; "+
		"SET @gone x; DEL @gone; SET @wasString x; SET @wasString $LIMIT; SET @wasTAT $LIMIT; SET @wasTAT x; "+
		"SELECT 3; SET @full "+strings.Repeat("x", engine.MaxStringBytes)+"; SELECT 0", "@", prefix))
	c.do("SET", prefix+"empty", "")
}

func hasKeys(c *client, want map[string]string) {
	c.t.Helper()
	if got := allKeys(c); !maps.Equal(got, want) {
		c.t.Errorf("got %.60v\nwant %.60v", got, want)
	}
}

func rewriteLog(t *testing.T, c *client) {
	t.Helper()
	before := field(c, "persistence", "aof_rewrites")
	mustRun(c, "BGREWRITEAOF")
	eventually(t, "the log is rewritten", func() bool {
		return field(c, "persistence", "aof_rewrites") != before && field(c, "persistence", "aof_rewrite_in_progress") == "0"
	})
}

// copyOfDir returns a new directory with the same files.
func copyOfDir(t *testing.T, dir string) string {
	t.Helper()
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// TestStringsOutlastRestart from a snapshot, and from the base and the increment of a log. Redis loads
// the files that a stop leaves.
func TestStringsOutlastRestart(t *testing.T) {
	parallel(t)
	for _, appendOnly := range []string{"no", "yes"} {
		s := startServer(t, func(c *Config) { c.Shards, c.StrictLoad, c.AppendOnly = 2, true, appendOnly == "yes" })
		c := dial(t, s)
		if storeEveryKind(c, "a:"); appendOnly == "yes" {
			rewriteLog(t, c)
		}
		storeEveryKind(c, "b:")
		want := allKeys(c)
		mustRun(c, "SAVE")
		killed := copyOfDir(t, s.config().Dir)
		stopServer(t, s)
		dir := s.config().Dir
		c = dial(t, startServer(t, func(c *Config) { c.Dir, c.StrictLoad, c.AppendOnly = killed, true, appendOnly == "yes" }))
		hasKeys(c, want)
		expectField(c, "persistence", "rdb_last_load_keys_expired", "0")
		if got := c.run("CL.ACQUIRE a:permits 2 1000 c"); len(want) != 20 || !strings.HasPrefix(got, "[1 2 2 ") {
			t.Errorf("%d keys; a third holder gets %s", len(want), got)
		}
		t.Run("Redis", func(t *testing.T) {
			hasKeys(dialTo(t, "tcp", realredis.Start(t, "--dir", dir, "--appendonly", appendOnly).Address), want)
		})
	}
}

// TestStringsReachReplicas by full resync and by stream, down a chain with a Redis in it.
func TestStringsReachReplicas(t *testing.T) {
	parallel(t)
	master, replica, last := startServer(t, func(c *Config) { c.Shards = 2 }), startServer(t, withLog("always", nil)), startServer(t, nil)
	redisAddress, redis := startRedisMaster(t)
	c := dial(t, master)
	storeEveryKind(c, "a:")
	follows(t, replica, address(master))
	mustRun(redis, "REPLICAOF "+strings.Replace(address(replica), ":", " ", 1))
	caughtUp(t, c, redis)
	follows(t, last, redisAddress)
	storeEveryKind(c, "b:")
	for _, follower := range []*client{dial(t, replica), redis, dial(t, last)} {
		sameKeys(t, c, follower)
		expectField(follower, "replication", "slave_priority", "100")
	}
}

// changesOfStrings returns what the Redis knows of the commands that change strings.
func changesOfStrings(redis *client) string {
	commands := "INCR n; EXPIRE n 1000; INCRBY n 9; DECR n; DECRBY n 2; SETNX nx 1; GETSET nx 2; MSET m1 a m2 b; MSETNX m3 c; " +
		"APPEND m1 z; SETRANGE m2 5 z; SETBIT m3 20 1; SETEX p 1000 v; PERSIST p; GETEX m1 EX 1000; SET m1 y KEEPTTL; GETDEL nx; " +
		"INCRBYFLOAT n 0.5; COPY n n2; RENAME n2 n3; MOVE n3 2; SET t $TAT; PEXPIREAT t $EXPIRY; SET lzf " + strings.Repeat("ab", 4000)
	for name, more := range map[string]string{
		"msetex":  "MSETEX 2 e1 x e2 y EX 1000; MSETEX 1 e1 z KEEPTTL",
		"increx":  "INCREX x EX 1000; INCREX x BYINT 5",
		"delex":   "SET d 1; SET d 2 IFEQ 1; DELEX d IFEQ 2",
		"delifeq": "SET d 1; DELIFEQ d 1",
	} {
		if redis.do("COMMAND", "INFO", name) != "[nil]" {
			commands += "; " + more
		}
	}
	return commands
}

// TestStringsOfRedis arrive by its stream, its snapshot and its log, with and without a preamble.
func TestStringsOfRedis(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	master, redis := startRedisMaster(t, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always",
		"--aof-disable-auto-gc", "yes", "--repl-diskless-sync", "yes") // no file goes while they are copied
	streamed, chained, copied := startServer(t, nil), startServer(t, nil), startServer(t, nil)
	follows(t, streamed, master)
	follows(t, chained, address(streamed))
	mustRun(redis, changesOfStrings(redis))
	follows(t, copied, master)
	for _, s := range []*Server{streamed, chained, copied} {
		sameKeys(t, redis, dial(t, s))
		expectField(dial(t, s), "replication", "slave_priority", "100")
	}
	for _, preamble := range []string{"", "no", "yes"} {
		if preamble != "" {
			mustRun(redis, "CONFIG SET aof-use-rdb-preamble "+preamble)
			rewriteLog(t, redis)
			mustRun(redis, "APPEND m1 more")
		}
		files := copyOfDir(t, dir)
		s := startServer(t, withLog("no", func(c *Config) { c.Dir, c.StrictLoad = files, true }))
		hasKeys(dial(t, s), allKeys(redis))
	}

	mustRun(redis, "SADD set a; SUNIONSTORE m1 set; BITFIELD m2 SET u8 0 1; APPEND m2 x; SETRANGE lzf 20000 x; APPEND lzf x; RENAME set p")
	replica := dial(t, streamed)
	caughtUp(t, redis, replica)
	replica.expect("EXISTS m1 m2 lzf p", "0")
	expectField(replica, "replication", "slave_priority", "0")
}

// TestCounterExpiresOnReplicaFirst: the master's commands still refer to it, also after the link broke.
func TestCounterExpiresOnReplicaFirst(t *testing.T) {
	parallel(t)
	master, redis := startRedisMaster(t)
	mustRun(redis, "SET copied 5 EX 1000")
	at := time.Now().Add(time.Minute)
	s := startFrozenServer(t, at, nil)
	replica := dial(t, s)
	follows(t, s, master)
	mustRun(redis, "INCR streamed; EXPIRE streamed 1000")
	caughtUp(t, redis, replica)
	setTime(s, at.Add(time.Hour))
	mustRun(redis, "CLIENT KILL TYPE replica; INCR copied; INCR streamed")
	caughtUp(t, redis, replica)
	replica.expect("EXISTS copied streamed", "0")
	mustRun(redis, "PERSIST copied; EXPIRE streamed 100000")
	caughtUp(t, redis, replica)
	replica.expect("MGET copied streamed", `["6" "2"]`)
	expectField(redis, "stats", "sync_full", "1")
}

// TestLimitsOnlyKeepsStates from a snapshot, a full resync and a stream. A replica that lacks its
// master's plain strings says so, though that master is a cellserver.
func TestLimitsOnlyKeepsStates(t *testing.T) {
	parallel(t)
	master, streamed, copied := startServer(t, nil), startServer(t, keepLimitsOnly), startServer(t, keepLimitsOnly)
	c := dial(t, master)
	follows(t, streamed, address(master))
	storeEveryKind(c, "")
	mustRun(c, "SAVE; CONFIG SET repl-ping-replica-period 1")
	follows(t, copied, address(master))
	dir := copyOfDir(t, master.config().Dir)
	loaded, logged := startLogged(t, func(c *Config) { c.Dir, c.LimitsOnly = dir, true })
	offset := master.stream.Offset()
	eventually(t, "the master has told its clock", func() bool { return master.stream.Offset() > offset })
	for _, s := range []*Server{streamed, copied, loaded} {
		kept := dial(t, s)
		if s != loaded {
			caughtUp(t, c, kept)
			expectField(kept, "replication", "slave_priority", "0")
		}
		kept.expect("EXISTS tat sliding log permits wasString", "5")
		kept.expect("DBSIZE", "5")
	}
	if !strings.Contains(logged(), "left out: 5 strings that are not TATs") {
		t.Error(logged())
	}
}

// The same goes for a replica that was 0.2.0: its snapshot lacks the same field.
func TestReplicaFetchesStringsThatItSkipped(t *testing.T) {
	parallel(t)
	master, dir := startServer(t, nil), t.TempDir()
	c := dial(t, master)
	mustRun(c, "SET counter 7")
	for _, run := range []struct {
		limitsOnly       bool
		fullSyncs, value string
	}{{true, "1", "nil"}, {true, "1", "nil"}, {false, "2", `"7"`}, {false, "2", `"7"`}} {
		t.Run("", func(t *testing.T) {
			s := newServer(t, withoutAOF(func(c *Config) {
				c.Dir, c.LimitsOnly, c.ReplicaOf = dir, run.limitsOnly, strings.Replace(address(master), ":", " ", 1)
			}))
			serveLoaded(t, s)
			linkIsUp(t, s)
			replica := dial(t, s)
			replica.expect("GET counter", run.value)
			replica.expect("SAVE", "OK")
			expectField(dial(t, master), "stats", "sync_full", run.fullSyncs)
		})
	}
}
