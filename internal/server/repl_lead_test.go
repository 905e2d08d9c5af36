package server

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

// TestRedisFollows: a real Redis that follows the server has the same keys, at the same offset, after everything that changes keys here.
func TestRedisFollows(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards = 3 })
	master := dial(t, s)
	for i := range testenv.Size(100, 1000) {
		master.run(fmt.Sprintf("CL.THROTTLE before:%d 5 1 %d", i, 100+i))
	}
	redis := realredis.Start(t, "--replicaof", fmt.Sprintf("127.0.0.1 %d", s.config().Port), "--save", "")
	replica := dialTo(t, "tcp", redis.Address)
	sameKeys(t, master, replica)
	for _, step := range []string{
		"CL.THROTTLE k 5 1 100", "CL.THROTTLE k 5 1 100 100", "CL.PTHROTTLE k 5 1 100000", "RENAME before:1 before:2", "CL.DEBIT k 5 1 100 3",
		"CL.MTHROTTLE a 5 1 100 1 b 5 1 100 1 c 5 1 100 1", "DEL a b c", "SELECT 4", "CL.THROTTLE k 5 1 100", "SWAPDB 0 4", "FLUSHDB", "SELECT 0",
		"PEXPIRE k 500000", "FLUSHALL", "CL.THROTTLE k 5 1 100",
	} {
		if got := master.run(step); strings.HasPrefix(got, "-") {
			t.Fatal(step, got)
		}
		sameKeys(t, master, replica)
	}
	master.do("EVAL", "for i = 1, 1000 do redis.call('CL.THROTTLE', KEYS[1] .. i, 5, 1, 100) end", "1", "s")
	sameKeys(t, master, replica)
	if got, want := field(replica, "replication", "master_replid"), s.stream.History().ID; got != want {
		t.Errorf("the replica has the history %s, the master %s", got, want)
	}
	if got := master.run("WAIT 1 5000"); got != "1" {
		t.Errorf("WAIT: %s", got)
	}
}

// TestRedisCLIFollows: redis-cli makes a snapshot from a distance, and shows the stream.
func TestRedisCLIFollows(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	master := dial(t, s)
	for i := range 1000 {
		master.run(fmt.Sprintf("CL.THROTTLE k%d 5 1 100", i))
	}
	path, port := filepath.Join(t.TempDir(), "copy.rdb"), fmt.Sprint(s.config().Port)
	if out, err := realredis.CLI(t, "-p", port, "--rdb", path).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if found := readCopy(t, file); found.Entries != 1000 {
		t.Errorf("the file has %d keys", found.Entries)
	}

	watching := realredis.CLI(t, "-p", port, "--replica")
	lines, err := watching.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := watching.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = watching.Process.Kill()
		_ = watching.Wait() // says that it was killed
	}()
	eventually(t, "it follows", func() bool { return s.replicas.online() == 1 })
	master.run("SET new 1900000000000000000")
	seen := make([]byte, 0, 4<<10)
	for !strings.Contains(string(seen), `"SET","new"`) {
		n, err := lines.Read(seen[len(seen):cap(seen)])
		if seen = seen[:len(seen)+n]; err != nil {
			t.Fatalf("%v after %q", err, seen)
		}
	}
}

func readCopy(t *testing.T, file io.Reader) persistence.Found {
	t.Helper()
	found, _, err := persistence.ReadRDB(file, persistence.RDBOptions{NowNanos: time.Now().UnixNano(), Databases: 16}, persistence.Discard(func([]byte) bool { return true }))
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// A fakeReplica is a replica whose part the test plays.
type fakeReplica struct {
	*replication.Link
	t      *testing.T
	offset int64 // up to which it has read the stream
}

// newFakeReplica connects to a server as a replica does.
func newFakeReplica(t *testing.T, s *Server) *fakeReplica {
	t.Helper()
	f := &fakeReplica{Link: replication.NewLink(dial(t, s)), t: t}
	if refused, err := f.Introduce(replication.Introduction{Port: 1}); err != nil || len(refused) > 0 {
		t.Fatal(refused, err)
	}
	return f
}

// attach gets a copy of the keys and is online then.
func (f *fakeReplica) attach() {
	f.t.Helper()
	answer, err := f.Ask("", 0, false)
	if err != nil || !answer.Full {
		f.t.Fatal(answer, err)
	}
	payload, err := f.Payload()
	if err != nil {
		f.t.Fatal(err)
	}
	readCopy(f.t, payload)
	if _, err := io.Copy(io.Discard, payload); err != nil {
		f.t.Fatal(err)
	}
	f.offset = answer.Offset
	f.acknowledge(0)
}

// acknowledge says that the replica has all it has read, except for so many bytes.
func (f *fakeReplica) acknowledge(except int64) {
	f.t.Helper()
	f.offset += int64(len(f.Take()))
	if err := f.Acknowledge(f.offset-except, -1); err != nil {
		f.t.Fatal(err)
	}
}

// next returns the next command of the stream, without its TATs.
func (f *fakeReplica) next() string {
	f.t.Helper()
	for {
		words, err := f.Next()
		if err != nil {
			f.t.Fatal(err)
		}
		if len(words) > 0 {
			if string(words[0]) == "SET" {
				words = words[:2]
			}
			return fmt.Sprintf("%s", words)
		}
		f.offset += int64(len(f.Take()))
		if err := f.Receive(); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *fakeReplica) expect(commands ...string) {
	f.t.Helper()
	for _, want := range commands {
		if got := f.next(); got != want {
			f.t.Fatalf("the stream has %s, want %s", got, want)
		}
	}
}

// TestStreamAtOnce: what is one step for clients is one for replicas, and messages have their place in it.
func TestStreamAtOnce(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards = 2; c.ReplPingReplicaPeriodSeconds = 1000 })
	f := newFakeReplica(t, s)
	f.attach()
	c := dial(t, s)
	c.run("CL.THROTTLE {t}a 5 1 100")
	f.expect("[SELECT 0]", "[SET {t}a]")
	c.run("CL.MTHROTTLE {t}b 5 1 100 1 {t}c 5 1 100 1")
	f.expect("[MULTI]", "[SET {t}b]", "[SET {t}c]", "[EXEC]")
	c.run("DEL {t}a {t}c")
	f.expect("[MULTI]", "[DEL {t}a]", "[DEL {t}c]", "[EXEC]")
	c.run("PUBLISH channel hello")
	f.expect("[PUBLISH channel hello]")
	c.run("MULTI")
	c.run("DEL {t}b")
	c.run("PUBLISH channel gone")
	c.run("EXEC")
	f.expect("[MULTI]", "[DEL {t}b]", "[PUBLISH channel gone]", "[EXEC]")
	c.run("CL.THROTTLE k 0 1 100")
	f.expect("[SET k]")
	c.run("CL.THROTTLE k 0 1 100") // is refused, which changes nothing
	c.run("DEL k")
	f.expect("[DEL k]")
}

// TestWait: WAIT answers how many replicas have all changes, as soon as there are enough of them or the time is up.
func TestWait(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startServer(t, func(c *Config) { c.Shards = 2 })
		c, other := dial(t, s), dial(t, s)
		if got := c.run("WAIT 0 0"); got != "0" {
			t.Errorf("without replicas: %s", got)
		}
		if got := c.run("WAIT 1 20"); got != "0" {
			t.Errorf("in vain: %s", got)
		}
		f := newFakeReplica(t, s)
		f.attach()
		c.run("CL.THROTTLE k 5 1 100")
		c.send(encode("WAIT", "1", "0") + encode("PING"))
		f.expect("[SELECT 0]", "[SET k]")
		before := f.offset
		f.expect("[REPLCONF GETACK *]")
		f.acknowledge(f.offset - before + 1)
		if got := other.run("PING"); got != "PONG" {
			t.Errorf("others are kept waiting: %s", got)
		}
		f.acknowledge(0)
		if got := c.reply() + " " + c.reply(); got != "1 PONG" {
			t.Errorf("after the answer: %s", got)
		}

		c.run("DEL k")
		c.run("MULTI")
		c.run("WAIT 1 0")
		if got := c.run("EXEC"); got != "[0]" {
			t.Errorf("in a transaction: %s", got)
		}
		id := c.run("CLIENT ID")
		for _, row := range []struct{ how, want string }{{"TIMEOUT", "0"}, {"ERROR", "-UNBLOCKED client unblocked via CLIENT UNBLOCK"}} {
			c.send(encode("WAIT", "2", "0"))
			eventually(t, "it waits", func() bool { return other.do("CLIENT", "UNBLOCK", id, row.how) == "1" })
			if got := c.reply(); got != row.want {
				t.Errorf("CLIENT UNBLOCK %s: %s, want %s", row.how, got, row.want)
			}
		}
	})
}

// TestWaitInVain: waiting for a replica that is not there costs the stream one question, and ends when the client leaves.
func TestWaitInVain(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s, replica := startServer(t, nil), startServer(t, nil)
		follows(t, replica, address(s))
		c := dial(t, s)
		c.run("CL.THROTTLE k 5 1 100")
		before := s.stream.Offset()
		if got := c.run("WAIT 2 300"); got != "1" {
			t.Errorf("WAIT: %s", got)
		}
		if grown, most := s.stream.Offset()-before, int64(len(encode("REPLCONF", "GETACK", "*"))); grown > most {
			t.Errorf("the stream has grown by %d bytes, and a question has %d", grown, most)
		}
		clients := s.clients()
		gone := dial(t, s)
		gone.send(encode("WAIT", "2", "0") + encode("PING"))
		eventually(t, "it waits", func() bool { return strings.Contains(c.run("CLIENT LIST"), "cmd=wait") })
		gone.Close()
		eventually(t, "the client is forgotten", func() bool { return s.clients() == clients })
	})
}

// TestWaitForDisks: WAITAOF answers when the changes are on disk, here and at replicas, and not before.
func TestWaitForDisks(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startServer(t, func(c *Config) { c.Shards, c.AppendOnly = 2, true })
		replica := startServer(t, func(c *Config) { c.AppendOnly = true })
		lazy := startServer(t, withoutAOF(nil))
		c := dial(t, s)
		c.run("CL.THROTTLE k 5 1 100")
		if got := c.run("WAITAOF 1 0 0"); got != "[1 0]" {
			t.Errorf("without replicas: %s", got)
		}
		early := dial(t, s) // it waits for offset 0, since the key will come with the copy
		early.send(encode("WAITAOF", "0", "1", "0"))
		eventually(t, "it waits", func() bool { return strings.Contains(c.run("CLIENT LIST"), "cmd=waitaof") })
		follows(t, lazy, address(s))
		time.Sleep(3 * time.Second)
		if list := c.run("CLIENT LIST"); !strings.Contains(list, "flags=b") {
			t.Errorf("a replica without a log has ended the wait:\n%s", list)
		}
		follows(t, replica, address(s))
		if got, aof := early.read().String(), replica.store.AOF(); got != "[1 1]" || !aof.IsSynced(aof.Position()) {
			t.Errorf("with a replica that has a copy: %s, and its log is on disk: %t", got, aof.IsSynced(aof.Position()))
		}
		for range 3 {
			c.run("CL.THROTTLE k 5 1 100")
			if got := c.run("WAITAOF 1 1 0"); got != "[1 1]" {
				t.Errorf("with a replica that has a log: %s", got)
			}
			if position := replica.store.AOF(); !position.IsSynced(position.Position()) {
				t.Error("the replica's log is not on disk")
			}
		}
		if got := c.run("WAITAOF 0 2 50"); got != "[1 1]" {
			t.Errorf("with a replica that has no log: %s", got)
		}
		c.run("CONFIG SET appendfsync no")
		c.run("CL.THROTTLE k 5 1 100")
		if got := c.run("WAITAOF 1 0 50"); got != "[0 1]" && got != "[0 0]" {
			t.Errorf("nothing syncs the log, but WAITAOF says %s", got)
		}
		c.run("CONFIG SET appendfsync everysec")
		if got := c.run("WAITAOF 1 0 0"); !strings.HasPrefix(got, "[1 ") {
			t.Errorf("the log is synced again, but WAITAOF says %s", got)
		}
		for command, want := range map[string]string{
			"WAITAOF 2 0 0":  "-ERR value is out of range, must be between 0 and 1",
			"WAITAOF 0 -1 0": "-ERR value is out of range, must be positive",
			"WAITAOF 0 0 x":  "-ERR timeout is not an integer or out of range",
		} {
			if got := c.run(command); got != want {
				t.Errorf("%s: got %s, want %s", command, got, want)
			}
		}
		if got := dial(t, lazy).run("WAITAOF 0 0 0"); !strings.HasPrefix(got, "-ERR WAITAOF cannot be used with replica instances.") {
			t.Errorf("at a replica: %s", got)
		}
		if got := dial(t, startServer(t, withoutAOF(nil))).run("WAITAOF 1 0 0"); got != "-ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled." {
			t.Errorf("without a log: %s", got)
		}
	})
}

// TestSyncReplicas: with sync-replicas, a change is answered when a replica has it, whichever way it came; it is refused without replicas, and
// its connection is closed if they take too long. What changes nothing is answered at once.
func TestSyncReplicas(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		s := startServer(t, func(c *Config) {
			c.Shards, c.SyncReplicas, c.MinReplicasMaxLagSeconds, c.ReplPingReplicaPeriodSeconds = 2, 1, 2, 1000
		})
		c, other := dial(t, s), dial(t, s)
		if got := c.run("CL.THROTTLE k 5 1 100"); got != "-"+errNoReplicas.Error() {
			t.Errorf("without replicas: %s", got)
		}
		f := newFakeReplica(t, s)
		f.attach()
		eventually(t, "the replica counts", func() bool { return s.replicas.reached(f.offset, false) == 1 })
		for _, step := range []struct{ words, stream, reply string }{
			{"CL.THROTTLE k 0 1 100", "[SELECT 0] [SET k]", "[0 1 0 -1 100]"},
			{"CL.MTHROTTLE {t}a 5 1 100 1 {t}b 5 1 100 1", "[MULTI] [SET {t}a] [SET {t}b] [EXEC]", ""},
			{"DEL {t}a {t}b k", "[MULTI] [DEL", "3"},
			{"EVAL return(redis.call('CL.THROTTLE','k',0,1,100)) 0", "[SET k]", ""},
			{"FLUSHALL", "", "OK"},
		} {
			c.send(encode(strings.Fields(step.words)...))
			var seen strings.Builder
			for {
				command := f.next()
				if command == "[REPLCONF GETACK *]" {
					break
				}
				fmt.Fprintf(&seen, "%s ", command)
			}
			if !strings.HasPrefix(seen.String(), step.stream) {
				t.Errorf("%s: the stream has %s", step.words, seen.String())
			}
			for _, looks := range []string{"PING", "GET nothing", "CL.PROBE k 0 1 100"} {
				if got := other.run(looks); strings.HasPrefix(got, "-") {
					t.Errorf("%s meanwhile: %s", looks, got)
				}
			}
			c.Impatiently(10*time.Millisecond, func() {
				if got, err := c.in.Peek(1); err == nil {
					t.Errorf("%s is answered before the replica has it: %q", step.words, got)
				}
			})
			f.acknowledge(0)
			if got := c.reply(); step.reply != "" && got != step.reply {
				t.Errorf("%s: %s, want %s", step.words, got, step.reply)
			}
		}
		c.send(encode("CL.THROTTLE", "late", "5", "1", "100"))
		c.closed()
	})
}

// TestSyncReplicaIsHeard: a replica's answers are read while a call waits for them that came at the same time as an earlier answer.
func TestSyncReplicaIsHeard(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.Shards, c.SyncReplicas = 1, 1 })
	f := newFakeReplica(t, s)
	f.attach()
	eventually(t, "the replica counts", func() bool { return s.replicas.reached(f.offset, false) == 1 })
	c, sleeper := dial(t, s), dial(t, s)
	sleeper.send(encode("DEBUG", "SLEEP", "0.1"))
	time.Sleep(20 * time.Millisecond) // it sleeps now, and reads both of these afterwards
	f.acknowledge(0)
	c.send(encode("CL.THROTTLE", "k", "0", "1", "100"))
	for f.next() != "[REPLCONF GETACK *]" {
	}
	f.acknowledge(0)
	if got := c.reply(); got != "[0 1 0 -1 100]" {
		t.Error(got)
	}
}

// TestReplicaIsHeardInPause: CLIENT PAUSE holds back clients, and not what replicas say.
func TestReplicaIsHeardInPause(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	f := newFakeReplica(t, s)
	f.attach()
	dial(t, s).expect("CLIENT PAUSE 60000 ALL", "OK")
	f.offset++
	f.acknowledge(0)
	eventually(t, "the replica is heard", func() bool { return s.replicas.reached(f.offset, false) == 1 })
}

// TestPSYNC: what a replica is told that asks to go on somewhere, by the table of Redis's answers.
func TestPSYNC(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { c.ReplPingReplicaPeriodSeconds = 1000 })
	c := dial(t, s)
	for _, row := range []struct{ words, want string }{
		{"PSYNC ? abc", "-ERR value is not an integer or out of range"},
		{"REPLCONF", "OK"},
		{"REPLCONF capa", "-ERR syntax error"},
		{"REPLCONF capa eof capa unheard-of listening-port 7000", "OK"},
		{"REPLCONF listening-port x", "-ERR value is not an integer or out of range"},
		{"REPLCONF version 8.1", "OK"},
		{"REPLCONF colour red", "-ERR Unrecognized REPLCONF option: colour"},
		{"REPLCONF rdb-only 2", "-ERR value is out of range, value must between 0 and 1"},
		{"REPLCONF rdb-filter-only functions", "OK"},
	} {
		if got := dial(t, s).run(row.words); got != row.want {
			t.Errorf("%s: %s, want %s", row.words, got, row.want)
		}
	}
	pipelined := dial(t, s)
	pipelined.send(encode("PING") + encode("PSYNC", "?", "-1"))
	if got := pipelined.reply() + " " + pipelined.reply(); got != "PONG -ERR SYNC and PSYNC are invalid with pending output" {
		t.Errorf("with pending output: %s", got)
	}

	first := newFakeReplica(t, s)
	first.attach()
	begin := first.offset
	c.run("CL.THROTTLE k 5 1 100")
	first.expect("[SELECT 0]", "[SET k]")
	first.acknowledge(0)
	id, end := s.stream.History().ID, first.offset
	var resumed []*fakeReplica
	for _, row := range []struct {
		name   string
		id     string
		offset int64
		goesOn bool
	}{
		{"from the beginning", id, begin, true},
		{"with nothing missing", id, end, true},
		{"from the future", id, end + 1, false},
		{"another history", strings.Repeat("0", 40), end, false},
	} {
		f := newFakeReplica(t, s)
		answer, err := f.Ask(row.id, row.offset, false)
		if err != nil || answer.Full == row.goesOn || answer.ID != id || answer.Offset != min(row.offset, end) {
			t.Errorf("%s: %+v, %v", row.name, answer, err)
		}
		if row.goesOn {
			resumed = append(resumed, f)
		}
	}
	resumed[0].expect("[SELECT 0]", "[SET k]")
	c.run("DEL k")
	for _, f := range resumed {
		f.expect("[SELECT 0]", "[DEL k]") // the one that got a copy does not know the database
	}
}

// TestOldReplicas: a replica that does not know copies of unknown length gets one of known length, and the stream follows at once.
func TestOldReplicas(t *testing.T) {
	parallel(t)
	for _, old := range []bool{false, true} {
		t.Run(map[bool]string{false: "PSYNC", true: "SYNC"}[old], func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				s := startServer(t, withoutAOF(func(c *Config) { c.Shards, c.ReplPingReplicaPeriodSeconds = 2, 1000 }))
				c := dial(t, s)
				for i := range 5000 {
					c.run(fmt.Sprintf("CL.THROTTLE k%d 5 1 1000", i))
				}
				replica := dial(t, s)
				f := &fakeReplica{Link: replication.NewLink(replica), t: t}
				if old {
					replica.send(encode("SYNC"))
				} else if answer, err := f.Ask("", 0, false); err != nil || !answer.Full {
					t.Fatal(answer, err)
				}
				payload, err := f.Payload()
				if err != nil || payload.Length < 5000*10 {
					t.Fatal(payload, err)
				}
				if found := readCopy(t, payload); found.Entries != 5000 {
					t.Errorf("%d keys", found.Entries)
				}
				eventually(t, "it is online", func() bool { return s.replicas.good(s.clock.Now(), patience) == 1 })
				c.run("DEL k1")
				f.expect("[SELECT 0]", "[DEL k1]")
				if left, err := os.ReadDir(s.config().Dir); err != nil || len(left) != 1 || left[0].Name() != vfs.LockFileName {
					t.Errorf("files are left: %v, %v", left, err)
				}
			})
		})
	}
}

// TestReplicaFallsBehind: a replica that does not read costs no more than its limit, keeps no client waiting, and can come back.
func TestReplicaFallsBehind(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) {
		c.OutputLimits.Replica = config.OutputLimit{HardBytes: 4 << 20}
		c.ReplBacklogSize = 1 << 20
	})
	f := newFakeReplica(t, s)
	f.attach()
	eventually(t, "it is online", func() bool { return s.replicas.online() == 1 })
	c := dial(t, s)
	calls, most := strings.Repeat(encode("CL.THROTTLE", strings.Repeat("k", 1000), "1000000", "1", "1"), 1000), int64(0)
	for s.replicas.online() == 1 {
		c.send(calls)
		for range 1000 {
			c.reply()
		}
		most = max(most, s.stream.MemoryBytes())
	}
	if most < 3<<20 || most > 6<<20 {
		t.Errorf("the stream took %d bytes", most)
	}
	eventually(t, "the memory is free again", func() bool { return s.stream.MemoryBytes() < 2<<20 })
	if got := field(c, "stats", "client_output_buffer_limit_disconnections"); got != "1" {
		t.Errorf("%s disconnections", got)
	}
}

// TestReplicasLeaveLast: at the end of the server its replicas have everything.
func TestReplicasLeaveLast(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		for range 5 {
			s := newServer(t, func(c *Config) { c.Shards = 2 })
			serve(t, s)
			replica := startServer(t, nil)
			follows(t, replica, fmt.Sprintf("127.0.0.1:%d", s.config().Port))
			c := dial(t, s)
			c.send(strings.Repeat(encode("CL.THROTTLE", "k", "1000000", "1", "1"), 10_000))
			for range 1000 {
				c.reply()
			}
			s.EndFor("SIGTERM")
			<-s.EndRequested()
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if err := s.Shutdown(ctx); err != nil {
				t.Fatal(err)
			}
			if digest(replica) != digest(s) {
				t.Error("the replica has other keys")
			}
			// A replica that has confirmed every change is not sent the last request to do so.
			request := int64(len(encode("REPLCONF", "GETACK", "*")))
			if got, want := replica.stream.Offset(), s.stream.Offset(); got != want && got != want-request {
				t.Errorf("the replica has %d bytes of the stream, the master had %d", got, want)
			}
		}
	})
}
