package server

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/persistence"
)

// A fakeMaster is a connection of a replica to a test that plays the master.
type fakeMaster struct{ *client }

// playMaster makes a server follow the test, which sends it an empty keyspace.
func playMaster(t *testing.T, s *Server) fakeMaster {
	t.Helper()
	listener := listenAsMaster(t, s)
	defer listener.Close()
	m, file := meetReplica(t, s, listener), emptyFile(t)
	m.send("+FULLRESYNC " + strings.Repeat("1", 40) + " 1000\r\n\n\n" + fmt.Sprintf("$%d\r\n%s", len(file), file))
	m.expect(`["REPLCONF" "ACK" "1000"]`, "")
	linkIsUp(t, s)
	return m
}

// listenAsMaster makes a server follow the test.
func listenAsMaster(t *testing.T, s *Server) net.Listener {
	t.Helper()
	listener, err := listenOnLoopback(t)
	if err != nil {
		t.Fatal(err)
	}
	host, port, _ := net.SplitHostPort(listener.Addr().String())
	dial(t, s).do("REPLICAOF", host, port)
	return listener
}

// meetReplica accepts the next connection of a replica, and reads everything up to PSYNC.
func meetReplica(t *testing.T, s *Server, listener net.Listener) fakeMaster {
	t.Helper()
	nc, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	m := fakeMaster{newClient(t, nc)}
	m.expect(`["PING"]`, "+PONG\r\n")
	m.expect(fmt.Sprintf(`["REPLCONF" "listening-port" "%d"]`, s.config().Port), "+OK\r\n")
	m.expect(`["REPLCONF" "capa" "eof" "capa" "psync2" "capa" "reclaims" "capa" "policies:none"]`, "+OK\r\n")
	m.expect(`["REPLCONF" "version" "9.2.0"]`, "-ERR Unrecognized REPLCONF option: version\r\n")
	if got := m.reply(); !strings.HasPrefix(got, `["PSYNC" `) {
		t.Fatal(got)
	}
	return m
}

// emptyFile returns an RDB file without keys.
func emptyFile(t *testing.T) string {
	t.Helper()
	var file strings.Builder
	if err := persistence.NewRDBWriter(&file, persistence.RDBHeader{ForReplica: true}).Close(); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

// syncedOffset is what a replica with an AOF adds to an acknowledgement. It depends on the disk's progress.
var syncedOffset = regexp.MustCompile(` "FACK" "\d+"`)

// expect reads a command, and answers it.
func (m fakeMaster) expect(command, answer string) {
	m.t.Helper()
	if got := m.reply(); got != command && syncedOffset.ReplaceAllString(got, "") != command {
		m.t.Fatalf("got %s, want %s", got, command)
	}
	m.send(answer)
}

// TestAcknowledgements: a master is told each second how far the replica is, and at once when it asks.
func TestAcknowledgements(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards = 2 })
	m := playMaster(t, s)
	ping, getAck := encode("ping"), encode("REPLCONF", "GETACK", "*")
	m.send(ping + getAck)
	offset := 1000 + len(ping+getAck)
	m.expect(fmt.Sprintf(`["REPLCONF" "ACK" "%d"]`, offset), "")
	open := encode("MULTI") + encode("DEL", "k") + getAck
	m.send(open)
	m.expect(fmt.Sprintf(`["REPLCONF" "ACK" "%d"]`, offset), "") // the one of each second
	m.send(encode("EXEC"))
	offset += len(open) + len(encode("EXEC"))
	m.expect(fmt.Sprintf(`["REPLCONF" "ACK" "%d"]`, offset), "")
}

// TestOldKeysAreServed until all new ones have come.
func TestOldKeysAreServed(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.AppendOnly = true })
	c, file := dial(t, s), emptyFile(t)
	c.run("CL.THROTTLE old 1 1 60")
	listener := listenAsMaster(t, s)
	defer listener.Close()
	for _, whole := range []bool{false, true} {
		m := meetReplica(t, s, listener)
		m.send("+FULLRESYNC " + strings.Repeat("1", 40) + fmt.Sprintf(" 7\r\n$%d\r\n%s", len(file), file[:len(file)/2]))
		eventually(t, "the copy is coming", func() bool { return field(c, "replication", "master_sync_in_progress") == "1" })
		if got := c.run("EXISTS old"); got != "1" {
			t.Errorf("whole %t: the old key is gone too soon", whole)
		}
		expectFields(c, "persistence", map[string]string{"loading": "0", "async_loading": "1"})
		if !whole {
			m.Close()
			continue
		}
		m.send(file[len(file)/2:])
		m.expect(`["REPLCONF" "ACK" "7"]`, "") // without FACK, since the copy is not on disk yet
		if got := c.run("EXISTS old"); got != "0" {
			t.Error("the old key is still there")
		}
	}
}

// TestOffsetForSentinel: a replica that waits for a copy has the keys of another history, so it must not seem to be ahead of the others.
func TestOffsetForSentinel(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	playMaster(t, s)
	listener := listenAsMaster(t, s)
	defer listener.Close()
	c := dial(t, s)
	offsetIs := func(want string) {
		t.Helper()
		eventually(t, "the offset is "+want, func() bool { return field(c, "replication", "slave_repl_offset") == want })
	}
	m := meetReplica(t, s, listener)
	offsetIs("1000")
	const answer = "+FULLRESYNC 2222222222222222222222222222222222222222 50\r\n"
	m.send(answer)
	offsetIs("0")
	m.Close()
	m = meetReplica(t, s, listener)
	offsetIs("0")
	file := emptyFile(t)
	m.send(answer + fmt.Sprintf("$%d\r\n%s", len(file), file))
	offsetIs("50")
}

// TestMasterClock: the store's clock is never behind the master's, and never goes back.
func TestMasterClock(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startRealTimeServer(t, nil)
		m := playMaster(t, s)
		now := time.Now().UnixNano()
		for _, c := range []struct{ told, ahead time.Duration }{{time.Hour, time.Hour}, {-time.Hour, time.Hour}, {2 * time.Hour, 2 * time.Hour}} {
			m.send(encode("PING", strconv.FormatInt(now+int64(c.told), 10)))
			m.reply()
			if off := time.Duration(s.clock.Now()-time.Now().UnixNano()) - c.ahead; off < -time.Minute || off > time.Minute {
				t.Errorf("after hearing of %v the clock is %v off", c.told, off)
			}
		}
		m.send(encode("PING", "9223372036854775807") + encode("PING", "hello"))
		m.reply()
		if s.clock.Now() > now+int64(3*time.Hour) {
			t.Error("the clock shows what no clock can show")
		}
	})
}

// TestMasterPublishes: what clients of the master publish reaches the replica's subscribers, and commands that no limiter needs do no harm.
func TestMasterPublishes(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	m, subscriber := playMaster(t, s), dial(t, s)
	subscriber.run("SUBSCRIBE news")
	m.send(encode("HSET", "h", "f", "v") + encode("MULTI") + encode("PUBLISH", "news", "a") + encode("EXEC") + encode("SELECT", "99") + encode("PUBLISH", "news", "b"))
	for _, want := range []string{"a", "b"} {
		if got := subscriber.reply(); got != fmt.Sprintf(`["message" "news" "%s"]`, want) {
			t.Error(got)
		}
	}
	if !s.status().link.IsUp() {
		t.Error("the link is down")
	}
}

// TestStaleData: what a replica answers without its master.
func TestStaleData(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	m, c := playMaster(t, s), dial(t, s)
	stale := "-" + errMasterDown.Error()
	for _, step := range []struct{ command, want string }{
		{"GET k", "nil"},
		{"CONFIG SET replica-serve-stale-data no", "OK"},
		{"GET k", "nil"},
		{"", ""}, // the link is cut
		{"GET k", stale},
		{"PING", stale},
		{"CL.THROTTLE k 1 1 1", "-" + errReadOnly.Error()},
		{"MULTI", "OK"},
		{"GET k", stale},
		{"EXEC", "-EXECABORT Transaction discarded because of previous errors."},
		{"EVAL return(1) 0", stale},
		{"CONFIG SET replica-serve-stale-data yes", "OK"},
		{"GET k", "nil"},
		{"CONFIG SET replica-read-only no", "OK"},
		{"CL.THROTTLE k 1 1 1", "[0 2 1 -1 1]"},
		{"REPLICAOF NO ONE", "OK"},
	} {
		if step.command == "" {
			m.Close()
			eventually(t, "the link is down", func() bool { return !s.status().link.IsUp() })
			continue
		}
		if got := c.run(step.command); got != step.want {
			t.Errorf("%s: got %s, want %s", step.command, got, step.want)
		}
	}
}

// TestReplicaAnswersLikeRedis compares a replica with a Redis that follows the same master, and then has lost it.
func TestReplicaAnswersLikeRedis(t *testing.T) {
	realredis.NeedReference(t)
	parallel(t)
	master := realredis.Start(t, "--repl-diskless-sync-delay", "0")
	host, port, _ := net.SplitHostPort(master.Address)
	s := startServer(t, func(c *Config) { c.ReplicaServeStaleData = false })
	redis := dialTo(t, "tcp", realredis.Start(t, "--replica-serve-stale-data", "no").Address)
	ours := dial(t, s)
	const writes = "#!lua\nreturn redis.call('DEL', KEYS[1])"
	commands := [][]string{
		{"GET", "k"}, {"DEL", "k"}, {"FLUSHALL"}, {"PING"}, {"INFO", "nothing"}, {"PUBLISH", "news", "x"},
		{"EVAL", "return 1", "0"}, {"EVAL", "return redis.call('DEL', KEYS[1])", "1", "k"}, {"EVAL", "return redis.pcall('GET', KEYS[1])", "1", "k"},
		{"EVAL", writes, "1", "k"}, {"EVAL", strings.Replace(writes, "lua", "lua flags=no-writes", 1), "1", "k"},
		{"EVAL", "#!lua flags=no-writes,allow-stale\nreturn redis.pcall('GET', KEYS[1])", "1", "k"},
		{"EVAL", "#!lua flags=no-writes,allow-stale\nreturn redis.pcall('ECHO', KEYS[1])", "1", "k"},
		{"MULTI"}, {"GET", "k"}, {"EXEC"}, {"MULTI"}, {"DEL", "k"}, {"EXEC"}, {"MULTI"}, {"PING"}, {"EXEC"},
		{"REPLICAOF", "localhost", "x"}, {"REPLICAOF", "localhost", "65536"}, {"REPLICAOF", host, port}, {"CONFIG", "GET", "replicaof"},
	}
	for _, c := range []*client{redis, ours} {
		if got := c.do("REPLICAOF", host, port); got != "OK" {
			t.Fatal(got)
		}
		eventually(t, "the link is up", func() bool { return field(c, "replication", "master_link_status") == "up" })
	}
	compare := func(when string) {
		for _, words := range commands {
			if got, want := ours.do(words...), redis.do(words...); got != want {
				t.Errorf("%s: %q gets %s, from Redis %s", when, words, got, want)
			}
		}
		if got, want := ours.do("ROLE"), redis.do("ROLE"); strings.Split(got, " ")[0] != strings.Split(want, " ")[0] || when == "following" && got != want {
			t.Errorf("%s: ROLE gets %s, from Redis %s", when, got, want)
		}
	}
	caughtUp(t, redis, ours)
	compare("following")
	dialTo(t, "tcp", master.Address).send(encode("SHUTDOWN", "NOSAVE"))
	<-master.Ended
	for _, c := range []*client{redis, ours} {
		eventually(t, "the link is down", func() bool { return field(c, "replication", "master_link_status") == "down" })
	}
	compare("without a master")
}

// TestLinkIsUpWhenComplete: a copy is made while keys change, so the link is up only when the changes of that time have come too.
func TestLinkIsUpWhenComplete(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	listener := listenAsMaster(t, s)
	defer listener.Close()
	var file strings.Builder
	w, ping := persistence.NewRDBWriter(&file, persistence.RDBHeader{ForReplica: true}), encode("PING")
	w.CompleteAt(int64(7 + len(ping)))
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	m := meetReplica(t, s, listener)
	m.send("+FULLRESYNC " + strings.Repeat("1", 40) + fmt.Sprintf(" 7\r\n$%d\r\n%s", file.Len(), file.String()))
	m.expect(`["REPLCONF" "ACK" "7"]`, "")
	c := dial(t, s)
	if status, offset := field(c, "replication", "master_link_status"), field(c, "replication", "slave_repl_offset"); status != "down" || offset != "0" {
		t.Errorf("changes are missing, and the link is %s at %s", status, offset)
	}
	m.send(ping)
	linkIsUp(t, s)
}
