package server

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// These tests follow a Redis that holds more than limits.

// startRedisMaster starts a Redis with 32 databases.
func startRedisMaster(t *testing.T, options ...string) (address string, c *client) {
	t.Helper()
	options = append(options, "--save", "", "--repl-diskless-sync-delay", "0", "--databases", "32")
	address = realredis.Start(t, options...).Address
	return address, dialTo(t, "tcp", address)
}

// mustRun runs commands that are separated by semicolons. $LIMIT stands for the value and expiry of
// a limit, $TAT and $EXPIRY for each alone, and $LIBRARY for a library of functions.
func mustRun(c *client, commands string) {
	c.t.Helper()
	_, limit := tat(1000)
	commands = strings.NewReplacer("$LIMIT", strings.Join(limit, " "), "$TAT", limit[0], "$EXPIRY", limit[2]).Replace(commands)
	for command := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(command)
		if last := &words[len(words)-1]; *last == "$LIBRARY" {
			*last = "#!lua name=library\nredis.register_function('f', function() return 1 end)"
		}
		if got := c.do(words...); strings.HasPrefix(got, "-") {
			c.t.Fatalf("%.100s: %s", command, got)
		}
	}
}

func keepLimitsOnly(c *Config) { c.LimitsOnly = true }

func expectField(c *client, section, name, want string) {
	c.t.Helper()
	if got := field(c, section, name); got != want {
		c.t.Errorf("%s is %s, want %s", name, got, want)
	}
}

// refusesFailover checks that neither Sentinel nor FAILOVER would promote the replica.
func refusesFailover(t *testing.T, redis, replica *client) {
	t.Helper()
	caughtUp(t, redis, replica)
	expectField(replica, "replication", "slave_priority", "0")
	mustRun(redis, "FAILOVER")
	eventually(t, "the failover has ended", func() bool { return field(redis, "replication", "master_failover_state") == "no-failover" })
	expectField(redis, "replication", "role", "master")
	expectField(replica, "replication", "role", "slave")
}

// TestFailoverSparesOtherKeys: a Redis that has more than limits does not become the replica of a
// server without the rest, whether that came with the full resync or in the stream.
func TestFailoverSparesOtherKeys(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "list/stream=false", "limits-only string/stream=true")
	for name, commands := range map[string]string{
		"limits-only string":         "SET other x",
		"limits-only timestamp":      "SET other $TAT",
		"limits-only renamed string": "SET k x; RENAME k other",
		"long string":                "SETRANGE other 16384 x",
		"list":                       "RPUSH other x",
		"function":                   "FUNCTION LOAD $LIBRARY",
		"long key":                   "SET " + strings.Repeat("k", 1<<17) + " $LIMIT",
		"database 16":                "SELECT 16; SET k $LIMIT",
		"moved to 16":                "SET k $LIMIT; MOVE k 16",
	} {
		for _, inStream := range []bool{false, true} {
			testenv.Run(t, fmt.Sprint(name, "/stream=", inStream), func(t *testing.T) {
				parallel(t)
				master, redis := startRedisMaster(t)
				if !inStream {
					mustRun(redis, commands)
				}
				s := startServer(t, func(c *Config) { c.LimitsOnly = strings.HasPrefix(name, "limits-only") })
				follows(t, s, master)
				if inStream {
					mustRun(redis, commands)
				}
				refusesFailover(t, redis, dial(t, s))
			})
		}
	}
}

// TestOtherKeysAreRemembered through partial resyncs, until a full resync shows that they are gone.
func TestOtherKeysAreRemembered(t *testing.T) {
	parallel(t)
	master, redis := startRedisMaster(t)
	s := startServer(t, keepLimitsOnly)
	replica := dial(t, s)
	follows(t, s, master)
	mustRun(redis, "SET gone x; DEL gone; SET k $TAT; PEXPIREAT k $EXPIRY; SELECT 20; FLUSHDB; SELECT 0")
	sameKeys(t, redis, replica)
	expectField(replica, "replication", "slave_priority", "100")

	mustRun(redis, "SET other x")
	caughtUp(t, redis, replica)
	wire := newWire(t, master)
	follows(t, s, wire.Addr().String())
	expectField(redis, "stats", "sync_full", "1")
	refusesFailover(t, redis, replica)

	other, redis := startRedisMaster(t)
	mustRun(redis, "SET k $TAT; PEXPIREAT k $EXPIRY")
	wire.lead(other)
	eventually(t, "the replica may be promoted", func() bool { return field(replica, "replication", "slave_priority") == "100" })
}

// TestOtherKeysEndWithPromotion: once a cellserver has replaced the Redis, its replicas lack nothing.
func TestOtherKeysEndWithPromotion(t *testing.T) {
	parallel(t)
	master, redis := startRedisMaster(t, "--repl-ping-replica-period", "3600")
	promoted, sibling, chained := startServer(t, nil), startServer(t, nil), startServer(t, nil)
	follows(t, promoted, master)
	follows(t, sibling, master)
	follows(t, chained, address(promoted))
	mustRun(redis, "SET string x; RPUSH list x")
	for _, s := range []*Server{promoted, sibling, chained} {
		caughtUp(t, redis, dial(t, s))
		expectField(dial(t, s), "replication", "slave_priority", "0")
	}
	mustRun(dial(t, promoted), "REPLICAOF NO ONE")
	follows(t, sibling, address(promoted))
	for _, s := range []*Server{sibling, chained} {
		caughtUp(t, dial(t, promoted), dial(t, s))
		expectField(dial(t, s), "replication", "slave_priority", "100")
	}
}

// everyType returns commands that make values of each type and encoding, under the name of a command
// that a server must know to have that type.
func everyType() map[string]string {
	long := strings.Repeat("x", 10_000) // too long for the compact encodings
	return map[string]string{
		"set":      "SET s x; SET S " + long + "; INCR n; SETBIT bits 99 1; PFADD hll a; MSET m x; SET e x EX 1000",
		"rpush":    "RPUSH l a 1; RPUSH L a " + long,
		"sadd":     "SADD ints 1 2; SADD set a; SADD SET " + long,
		"zadd":     "ZADD z 1 a; ZADD Z inf " + long + "; GEOADD geo 1 2 a",
		"hset":     "HSET h a 1; HSET H a " + long,
		"xadd":     "XADD x 1 a 1; XADD x 2 a 2; XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >; XDEL x 1",
		"function": "FUNCTION LOAD $LIBRARY",
		"hexpire":  "HSET t a 1 b 2; HEXPIRE t 1000 FIELDS 1 a; HSET T a 1 b " + long + "; HEXPIRE T 1000 FIELDS 1 a",
		"hsetex":   "HSETEX u EX 1000 FIELDS 2 a 1 b 2; HPERSIST u FIELDS 1 a; HGETEX u EX 2000 FIELDS 1 b",
		"msetex":   "MSETEX 2 m1 x m2 y EX 1000",
		"increx":   "INCREX counter EX 1000",
		"xnack": "XADD y 1 a 1; XADD y IDMP producer message * a 2; XGROUP CREATE y g 0; " +
			"XREADGROUP GROUP g c STREAMS y >; XNACK y g FAIL IDS 1 1-0",
		"arset": "ARSET array 0 a 1 1.5 " + long + "; ARSET array 1000000 b; ARRING ring 2 a b c",
		"vadd":  "VADD vectors VALUES 2 1 2 a; VADD vectors VALUES 2 3 4 b SETATTR {}",
	}
}

// TestFollowEveryType that the installed Redis or Valkey has: in the stream, and in full resyncs
// with and without a file.
func TestFollowEveryType(t *testing.T) {
	parallel(t)
	master, redis := startRedisMaster(t)
	first, logged := startLogged(t, keepLimitsOnly)
	follows(t, first, master)
	mustRun(redis, "SET limit $LIMIT")
	payload := func(key string) string {
		redis.send(encode("DUMP", key))
		return redis.read().Text
	}
	redis.do("RESTORE", "restored", redis.run("PEXPIRETIME limit"), payload("limit"), "ABSTTL")
	limits := []string{"limit", "restored"}
	for name, commands := range everyType() {
		if redis.do("COMMAND", "INFO", name) != "[nil]" {
			mustRun(redis, commands+"; SET limit:"+name+" $LIMIT")
			limits = append(limits, "limit:"+name)
		}
	}
	t.Log(limits)
	replicas := []*Server{first}
	for _, diskless := range []string{"yes", "no"} {
		mustRun(redis, "CONFIG SET repl-diskless-sync "+diskless)
		s := startServer(t, keepLimitsOnly)
		follows(t, s, master)
		replicas = append(replicas, s)
	}
	for _, s := range replicas {
		replica := dial(t, s)
		caughtUp(t, redis, replica)
		replica.expect("DBSIZE", fmt.Sprint(len(limits)))
		for _, key := range limits {
			replica.expect("GET "+key, redis.run("GET "+key))
		}
	}
	expectField(redis, "stats", "sync_full", "3")
	withStrings := startServer(t, nil)
	follows(t, withStrings, master)
	want := allKeys(redis)
	maps.DeleteFunc(want, func(_, value string) bool { return strings.HasPrefix(value, "-WRONGTYPE") })
	hasKeys(dial(t, withStrings), want)
	if strings.Contains(logged(), "REPLCONF") {
		t.Error(logged())
	}
}

// TestOtherDatabases: whatever a master does in databases from 16 on, a replica and its own replica
// have exactly the limits of the first 16.
func TestOtherDatabases(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "0", "7")
	for i, c := range []struct{ commands, fullResyncs string }{
		{"SELECT 16; SET a $LIMIT; SET b x; SET c $LIMIT; RENAME c a; DEL a; PEXPIREAT b 1; FLUSHDB", "1"},
		{"MULTI; SELECT 20; FLUSHDB; SELECT 15; SET c $LIMIT; EXEC", "1"},
		{"SELECT 20; FLUSHALL", "1"},
		{"SELECT 20; SWAPDB 0 1; MOVE far 21; SWAPDB 20 21", "1"},
		{"MOVE a 20; COPY b c DB 20", "1"},
		{"COPY a c; COPY a d DB 2 REPLACE; MOVE a 1; RENAME b c; RENAMENX c e", "1"},
		{"SWAPDB 20 0", "2"},
		{"SELECT 20; MOVE far 0", "2"},
		{"SELECT 20; SET far $LIMIT; COPY far a DB 0 REPLACE", "2"},
	} {
		testenv.Run(t, fmt.Sprint(i), func(t *testing.T) {
			parallel(t)
			t.Log(c.commands)
			master, redis := startRedisMaster(t)
			mustRun(redis, "SELECT 20; SET far $LIMIT; RPUSH list x; MOVE list 31; SELECT 0; SET a $LIMIT; SET b $LIMIT")
			s, chained := startServer(t, func(c *Config) { c.Shards = 2 }), startServer(t, nil)
			follows(t, s, master)
			follows(t, chained, address(s))
			mustRun(redis, c.commands)
			for _, s := range []*Server{s, chained} {
				replica := dial(t, s)
				eventually(t, "the replica has the same keys", func() bool {
					caughtUp(t, redis, replica)
					return fmt.Sprint(allKeys(replica)) == fmt.Sprint(allKeys(redis))
				})
			}
			expectField(redis, "stats", "sync_full", c.fullResyncs)
		})
	}
}

// TestResumeInOtherDatabase: the master does not repeat its SELECT after a partial resync, nor for
// the replica of a replica.
func TestResumeInOtherDatabase(t *testing.T) {
	parallel(t)
	master, redis := startRedisMaster(t)
	host, port, _ := net.SplitHostPort(master)
	dir := t.TempDir()
	configure := withoutAOF(func(c *Config) { c.Dir, c.ReplicaOf = dir, host+" "+port })
	mustRun(redis, "SET k $LIMIT; SELECT 20")
	keepsLimit := func(t *testing.T, s *Server) {
		t.Helper()
		mustRun(redis, "SET k x; FLUSHDB")
		caughtUp(t, redis, dial(t, s))
		dial(t, s).expect("EXISTS k", "1")
	}
	t.Run("reconnect", func(t *testing.T) {
		s := startServer(t, configure)
		linkIsUp(t, s)
		keepsLimit(t, s)
		mustRun(redis, "CLIENT KILL TYPE replica")
		keepsLimit(t, s)
	})
	s, chained := startServer(t, configure), startServer(t, nil)
	keepsLimit(t, s)
	follows(t, chained, address(s))
	keepsLimit(t, chained)
	expectField(redis, "stats", "sync_full", "1")
}

// TestOtherKeysOutlastRestart: a replica that never saw the other keys learns of them from its
// snapshot, or from the replica that it follows.
func TestOtherKeysOutlastRestart(t *testing.T) {
	parallel(t)
	master, redis := startRedisMaster(t)
	dir := t.TempDir()
	configure := withoutAOF(func(c *Config) { c.Dir, c.ReplicaOf = dir, strings.Replace(master, ":", " ", 1) })
	t.Run("before", func(t *testing.T) {
		s := startServer(t, configure)
		linkIsUp(t, s)
		mustRun(redis, "RPUSH other x")
		caughtUp(t, redis, dial(t, s))
	})
	s, chained := startServer(t, configure), startServer(t, nil)
	follows(t, chained, address(s))
	expectField(redis, "stats", "sync_full", "1")
	expectField(dial(t, chained), "replication", "slave_priority", "0")
	refusesFailover(t, redis, dial(t, s))
}

// TestPendingResyncOutlastsRestart: a snapshot that lacks keys is no basis for a partial resync.
func TestPendingResyncOutlastsRestart(t *testing.T) {
	parallel(t)
	dir, id := t.TempDir(), ""
	var master string
	t.Run("before", func(t *testing.T) {
		s := startServer(t, func(c *Config) { c.Dir = dir })
		playMaster(t, s).send(encode("SWAPDB", "0", "16"))
		eventually(t, "a full resync is due", s.follower.NeedsResync)
		id, master = s.stream.History().ID, s.config().ReplicaOf
	})
	s := startServer(t, func(c *Config) { c.Dir, c.ReplicaOf = dir, master })
	if s.stream.History().ID == id {
		t.Error("it continues the old history")
	}
}

// TestPendingResyncServesNoReplica: keys that lack a part of the history are not passed on, although
// the link stays up until the next full resync is due.
func TestPendingResyncServesNoReplica(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	listener, file := listenAsMaster(t, s), emptyFile(t)
	defer listener.Close()
	for _, offset := range []int{1000, 2000} {
		m := meetReplica(t, s, listener)
		m.send(fmt.Sprintf("+FULLRESYNC %s %d\r\n$%d\r\n%s", strings.Repeat("1", 40), offset, len(file), file))
		m.expect(fmt.Sprintf(`["REPLCONF" "ACK" "%d"]`, offset), encode("SWAPDB", "0", "16"))
	}
	eventually(t, "a full resync is due", s.follower.NeedsResync)
	c := dial(t, s)
	expectField(c, "replication", "master_link_status", "up")
	c.expect("REPLCONF capa eof capa reclaims", "OK")
	c.expect("PSYNC ? -1", "-"+errNoMasterLink.Error())
	c.expect("SYNC", "-"+errNoMasterLink.Error())
}

// TestFetchedKeysReachChainedReplica, which has the database that they came from, so that nothing in
// the stream tells it that they are missing.
func TestFetchedKeysReachChainedReplica(t *testing.T) {
	parallel(t)
	master, s, chained := startServer(t, nil), startServer(t, func(c *Config) { c.Databases = 1 }), startServer(t, nil)
	c, replica := dial(t, master), dial(t, chained)
	mustRun(c, "CONFIG SET repl-ping-replica-period 3600; SELECT 5; SET far $LIMIT")
	follows(t, s, address(master))
	follows(t, chained, address(s))
	mustRun(c, "SWAPDB 0 5")
	eventually(t, "the chained replica has the key", func() bool { return replica.run("EXISTS far") == "1" })
}
