package server

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

// inCluster makes the server a node of a cluster that may answer without all slots.
func inCluster(c *Config) { c.ClusterEnabled, c.ClusterRequireFullCoverage = true, false }

// TestNoCluster: without cluster-enabled its commands are refused as by Redis.
func TestNoCluster(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, nil))
	for _, line := range []string{"CLUSTER NODES", "CLUSTER HELP", "READONLY", "READWRITE", "ASKING", "CLUSTER KEYSLOT x"} {
		c.expect(line, "-"+errNoCluster.Error())
	}
}

// TestLoneNode goes through the commands that a node answers by itself.
func TestLoneNode(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, func(c *Config) {
			configure(c)
			c.ClusterEnabled = true
		})
		c := dial(t, s)
		id := strings.Trim(c.run("CLUSTER MYID"), `"`)
		if len(id) != 40 {
			t.Fatal(id)
		}
		port := s.config().Port
		moved := fmt.Sprintf("127.0.0.1 %d", port)
		dialogue{
			{"CL.THROTTLE foo 15 30 60", "-CLUSTERDOWN Hash slot not served"},
			{"CLUSTER INFO", `"cluster_state:fail\r\ncluster_slots_assigned:0\r\n*"`},
			{"CLUSTER ADDSLOTSRANGE 0 12181 12183 16383", "OK"},
			{"CL.THROTTLE foo 15 30 60", "-CLUSTERDOWN Hash slot not served"},
			{"CL.THROTTLE bar 15 30 60", "-CLUSTERDOWN The cluster is down"},
			{"CLUSTER ADDSLOTS 12182 12182", "-ERR Slot 12182 specified multiple times"},
			{"CLUSTER ADDSLOTS 12181", "-ERR Slot 12181 is already busy"},
			{"CLUSTER ADDSLOTS 16384", "-ERR Invalid or out of range slot"},
			{"CLUSTER ADDSLOTSRANGE 5 4", "-ERR start slot number 5 is greater than end slot number 4"},
			{"CLUSTER ADDSLOTSRANGE 5 6 7", "-ERR wrong number of arguments for 'cluster|addslotsrange' command"},
			{"CLUSTER ADDSLOTS 12182", "OK"},
			{"CL.THROTTLE foo 15 30 60", "[0 16 15 -1 2]"},
			{"CL.THROTTLE foo 15 30 60", "[0 16 14 -1 4]"},
			{"CLUSTER KEYSLOT foo", "12182"},
			{"CLUSTER COUNTKEYSINSLOT 12182", "1"},
			{"CLUSTER COUNTKEYSINSLOT 16384", "-ERR Invalid slot"},
			{"CLUSTER GETKEYSINSLOT 12182 10", `["foo"]`},
			{"CLUSTER GETKEYSINSLOT 12182 0", `[]`},
			{"CLUSTER GETKEYSINSLOT 12182 -1", "-ERR Invalid slot or number of keys"},
			{"CLUSTER SLOTS", fmt.Sprintf(`[[0 16383 ["127.0.0.1" %d "%s" []]]]`, port, id)},
			{"CLUSTER NODES", fmt.Sprintf(`"%s 127.0.0.1:%d@%d myself,master - 0 0 0 connected 0-16383\n"`, id, port, port)},
			{"CLUSTER SHARDS", fmt.Sprintf(`[["slots" [0 16383] "nodes" [["id" "%s" "port" %d "ip" "127.0.0.1" "endpoint" "127.0.0.1" "role" "master" "replication-offset" 0 "health" "online"]]]]`, id, port)},
			{"CLUSTER REPLICAS " + id, "[]"},
			{"CLUSTER REPLICAS x", "-ERR Unknown node x"},
			{"CLUSTER LINKS", "[]"},
			{"CLUSTER MEET 127.0.0.1 x", "-ERR Invalid TCP base port specified: x"},
			{"CLUSTER MEET 127.0.0.1 70000", "-ERR Invalid node address specified: 127.0.0.1:70000"},
			{"CLUSTER MEET no.such.name.invalid 7000", "-ERR Invalid node address specified: no.such.name.invalid:7000"},
			{fmt.Sprint("CLUSTER MEET 127.0.0.1 ", port), "-ERR I can't meet myself"},
			{"CLUSTER BUMPEPOCH", "BUMPED 1"},
			{"CLUSTER BUMPEPOCH", "STILL 1"},
			{"CLUSTER SET-CONFIG-EPOCH 5", "-ERR Node config epoch is already non-zero"},
			{"CLUSTER SAVECONFIG", "OK"},
			{"CLUSTER SETSLOT 5 NODE x", "-ERR Unknown node x"},
			{"CLUSTER SETSLOT 5 DANCE x", "-ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP"},
			{"CLUSTER SETSLOT 5 STABLE", "OK"},
			{"CLUSTER RESET", "-ERR CLUSTER RESET can't be called with master nodes containing keys"},
			{"CLUSTER FLUSHSLOTS", "-ERR DB must be empty to perform CLUSTER FLUSHSLOTS."},
			{"INFO cluster", `"# Cluster\r\ncluster_enabled:1\r\n"`},
			{"SELECT 0", "OK"},
			{"SELECT 1", "-ERR SELECT is not allowed in cluster mode"},
			{"SWAPDB 0 1", "-ERR SWAPDB is not allowed in cluster mode"},
			{"MOVE foo 1", "-ERR MOVE is not allowed in cluster mode"},
			{"COPY foo {foo}2 DB 1", "-ERR Copying to another database is not allowed in cluster mode"},
			{"REPLICAOF " + moved, "-ERR REPLICAOF not allowed in cluster mode."},
			{"FAILOVER", "-ERR FAILOVER not allowed in cluster mode."},
			{"DEL foo", "1"},
			{"CLUSTER DELSLOTSRANGE 0 16382", "OK"},
			{"CLUSTER FLUSHSLOTS", "OK"},
			{"CLUSTER RESET HARD", "OK"},
		}.run(t, c)
		if after := c.run("CLUSTER MYID"); after == `"`+id+`"` {
			t.Error("the ID survives RESET HARD")
		}
	})
}

// TestOneSlotAtATime: a command, a transaction and a script use keys of one slot.
func TestOneSlotAtATime(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		c := dial(t, startServer(t, func(c *Config) {
			configure(c)
			inCluster(c)
		}))
		const crosses, unserved = "-CROSSSLOT Keys in request don't hash to the same slot", "-CLUSTERDOWN Hash slot not served"
		dialogue{
			{"CLUSTER ADDSLOTSRANGE 0 12182", "OK"}, // bar and foo have slots 5061 and 12182, and a has 15495
			{"MGET foo bar", crosses},
			{"MGET {foo}1 {foo}2", "[nil nil]"},
			{"CL.MTHROTTLE foo 1 1 60 1 bar 1 1 60 1", crosses},
			{"CL.MTHROTTLE foo 1 1 60 1 {foo}2 1 1 60 1", "[0 0 -1 [[0 2 1 -1 60] [0 2 1 -1 60]]]"},
			{"MULTI", "OK"}, {"TTL foo", "QUEUED"}, {"TTL bar", "QUEUED"}, {"EXEC", crosses},
			{"MULTI", "OK"}, {"TTL foo", "QUEUED"}, {"TTL a", unserved}, {"EXEC", "-EXECABORT Transaction discarded because of previous errors."},
			{"MULTI", "OK"}, {"DEL {foo}2", "QUEUED"}, {"CL.THROTTLE foo 1 1 60", "QUEUED"}, {"EXEC", "[1 [0 2 0 -1 120]]"},
			{"EVAL return 2 foo bar", crosses},
			{"EVAL return 1 a", unserved},
			{"PUBLISH a x", "0"},
			{"SPUBLISH a x", unserved},
			{"SSUBSCRIBE foo bar", crosses},
		}.run(t, c)
		for script, want := range map[string]string{
			"return redis.call('del', 'foo')": "1",
			"return redis.call('del', 'a')":   "-ERR Script attempted to execute a command while the cluster is down*",
		} {
			if got := c.do("EVAL", script, "1", "foo"); !fits(want, got) {
				t.Errorf("%s: %s", script, got)
			}
		}
	})
}

// addNeighbour has the server believe in another master, to which slots can move. It needs none to be there.
func addNeighbour(t *testing.T, s *Server) (id string) {
	t.Helper()
	id = strings.Repeat("b", 40)
	if err := s.member.Change(&cluster.Change{Action: cluster.Join, Joins: &cluster.Node{ID: id, Host: "127.0.0.2", Port: 7}, Slots: []cluster.Range{{First: 15000, Last: 16383}}}); err != nil {
		t.Fatal(err)
	}
	s.showMap()
	return id
}

// TestMovingSlots: on a slot that is on its way, the answer depends on the keys that are here, in all ways in which a command comes.
func TestMovingSlots(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, func(c *Config) {
			configure(c)
			inCluster(c)
		})
		c := dial(t, s)
		other := addNeighbour(t, s)
		const ask, moved, again = "-ASK 12182 127.0.0.2:7", "-MOVED 15495 127.0.0.2:7", "-TRYAGAIN Multiple keys request during rehashing of slot"
		dialogue{
			{"CLUSTER ADDSLOTSRANGE 0 14999", "OK"},
			{"CL.THROTTLE a 1 1 60", moved},
			{"CL.THROTTLE foo 1 1 60", "[0 2 1 -1 60]"},
			{"CLUSTER SETSLOT 12182 MIGRATING " + other, "OK"},
			{"CL.THROTTLE foo 1 1 60", "[0 2 0 -1 120]"},
			{"CL.THROTTLE {foo}2 1 1 60", ask},
			{"GET {foo}2", ask},
			{"CL.MTHROTTLE {foo}2 1 1 60 1 {foo}3 1 1 60 1", ask},
			{"CL.MTHROTTLE foo 1 1 60 1 {foo}3 1 1 60 1", again},
			{"MGET foo {foo}2", again},
			{"EVAL return 1 foo", "nil"},
			{"EVAL return 1 {foo}2", ask},
			{"MULTI", "OK"}, {"TTL foo", "QUEUED"}, {"EXEC", "[*]"},
			{"MULTI", "OK"}, {"TTL {foo}2", ask}, {"EXEC", "-EXECABORT*"}, {"EXEC", "-ERR EXEC without MULTI"},
			{"MULTI", "OK"}, {"TTL foo", "QUEUED"}, {"EXISTS foo {foo}2", again}, {"EXEC", "-EXECABORT*"},
			{"CLUSTER SETSLOT 12182 NODE " + other, "-ERR Can't assign hashslot 12182 to a different node while I still hold keys for this hash slot."},
			{"DEL foo", "1"},
			{"CL.THROTTLE foo 1 1 60", ask},
			{"CLUSTER SETSLOT 12182 NODE " + other, "OK"},
			{"CL.THROTTLE foo 1 1 60", ask}, // for a second: the new owner may not have heard yet

			{"CLUSTER SETSLOT 15495 IMPORTING " + other, "OK"},
			{"CL.THROTTLE a 1 1 60", moved},
			{"ASKING", "OK"}, {"CL.THROTTLE a 1 1 60", "[0 2 1 -1 60]"},
			{"CL.THROTTLE a 1 1 60", moved},
			{"ASKING", "OK"}, {"PING", "PONG"}, {"GET a", moved},
			{"ASKING", "OK"}, {"EXISTS a {a}2", again},
			{"ASKING", "OK"}, {"EVAL return 1 {a}2", "nil"},
			{"ASKING", "OK"}, {"MULTI", "OK"}, {"TTL a", "QUEUED"}, {"EXISTS a", "QUEUED"}, {"EXEC", "[* 1]"}, {"GET a", moved},
			{"ASKING", "OK"}, {"MULTI", "OK"}, {"DISCARD", "OK"}, {"GET a", moved},
			{"MULTI", "OK"}, {"ASKING", "QUEUED"}, {"EXEC", "[OK]"}, {"GET a", moved},
		}.run(t, c)
		if err := s.member.Change(&cluster.Change{Action: cluster.Fail, Node: other}); err != nil { // so it need not be asked
			t.Fatal(err)
		}
		dialogue{
			{"CLUSTER SETSLOT 15495 NODE " + strings.Trim(c.run("CLUSTER MYID"), `"`), "OK"},
			{"CL.THROTTLE a 1 1 60", "[0 2 0 -1 120]"},
		}.run(t, c)
		eventually(t, "the slot has moved for good", func() bool { return c.run("CL.THROTTLE foo 1 1 60") == "-MOVED 12182 127.0.0.2:7" })
		c.send(strings.Repeat("ASKING\r\nCL.THROTTLE foo 1 1 60\r\n", 2) + "CL.THROTTLE bar 1 1 60\r\n")
		c.expectReplies("a pipeline", "OK -MOVED 12182 127.0.0.2:7 OK -MOVED 12182 127.0.0.2:7 [0 2 1 -1 60]")
	})
}

// TestYieldingNodeKeepsClients: while a node yields to its replica, it sends nobody there, even if the map says so already. The replica may
// not have heard yet, and would send them back.
func TestYieldingNodeKeepsClients(t *testing.T) {
	parallel(t)
	s := startServer(t, inCluster)
	c := dial(t, s)
	addNeighbour(t, s)
	if _, err := s.yield(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.send("CL.THROTTLE a 1 1 60\r\n")
	eventually(t, "the call waits", func() bool {
		var waiting atomic.Int64
		err := s.onEachShard(func(l *loop) { waiting.Add(int64(len(l.waiting))) })
		return err == nil && waiting.Load() == 1
	})
	s.resume()
	c.expectReplies("a call that has waited", "-MOVED 15495 127.0.0.2:7")
}

// TestNodeRestarts: a node that comes back has its slots and its keys.
func TestNodeRestarts(t *testing.T) {
	parallel(t)
	s := startServer(t, func(c *Config) { inCluster(c); c.AppendOnly = true })
	c := dial(t, s)
	dialogue{{"CLUSTER ADDSLOTSRANGE 0 16383", "OK"}, {"CL.THROTTLE foo 1 1 60", "[0 2 1 -1 60]"}}.run(t, c)
	id := c.run("CLUSTER MYID")
	dialogue{{"CLUSTER MYID", id}, {"CL.THROTTLE foo 1 1 60", "[0 2 0 -1 *]"}, {"CLUSTER COUNTKEYSINSLOT 12182", "1"}}.run(t, dial(t, restart(t, s)))
}

// TestMigrate moves a slot's keys with all that they owe, as redis-cli does, while clients use them.
func TestMigrate(t *testing.T) {
	parallel(t)
	everyShardCount(t, func(t *testing.T, configure func(*Config)) {
		nodes := startCluster(t, 2, 0, configure)
		a, b := dial(t, nodes[0]), dial(t, nodes[1])
		idA, idB := strings.Trim(a.run("CLUSTER MYID"), `"`), strings.Trim(b.run("CLUSTER MYID"), `"`)
		migrate := func(words string) string {
			return a.do(strings.Split(fmt.Sprintf("MIGRATE 127.0.0.1 %d %s", nodes[1].config().Port, words), " ")...)
		}
		for _, key := range []string{"{bar}1", "{bar}2", "{bar}3"} {
			a.expect("CL.THROTTLE "+key+" 9 1 3600 4", "[0 10 6 -1 14400]")
		}
		if got := migrate("{bar}1 0 1000"); !strings.HasPrefix(got, "-ERR Slot 5061 does not move") {
			t.Error(got)
		}
		dialogue{{"CLUSTER SETSLOT 5061 IMPORTING " + idA, "OK"}}.run(t, b)
		dialogue{{"CLUSTER SETSLOT 5061 MIGRATING " + idB, "OK"}}.run(t, a)
		for words, want := range map[string]string{
			"{bar}9 0 1000":                "NOKEY",
			" 0 1000 KEYS {bar}1 foo":      "-CROSSSLOT*",
			"{bar}1 1 1000":                "-ERR A node of a cluster has only database 0",
			"{bar}1 0 1000 KEYS {bar}1":    "-ERR When using MIGRATE KEYS option*",
			" 0 1000 KEYS":                 "NOKEY",
			"{bar}1 0 1000 AUTH2 nobody x": "-ERR Target instance replied with error: WRONGPASS*",
		} {
			if got := migrate(words); !fits(want, got) {
				t.Errorf("%s: %s, want %s", words, got, want)
			}
		}
		b.expect("CLUSTER SETSLOT 5061 NODE "+idB, "-ERR Can't assign hashslot 5061 to a different node while I still hold keys for this hash slot.")
		if got := migrate(" 0 1000 REPLACE KEYS {bar}1 {bar}2 {bar}9"); got != "OK" {
			t.Fatal(got)
		}
		ask := fmt.Sprintf("-ASK 5061 127.0.0.1:%d", nodes[1].config().Port)
		dialogue{
			{"CL.THROTTLE {bar}1 9 1 3600", ask},
			{"CL.THROTTLE {bar}3 9 1 3600", "[0 10 5 -1 *]"},
			{"CLUSTER GETKEYSINSLOT 5061 10", `["{bar}3"]`},
		}.run(t, a)
		dialogue{{"ASKING", "OK"}, {"CL.THROTTLE {bar}1 9 1 3600", "[0 10 5 -1 *]"}}.run(t, b)
		if got := migrate("{bar}3 0 1000"); got != "OK" {
			t.Fatal(got)
		}
		dialogue{
			{"CLUSTER SETSLOT 5061 NODE " + idB, "OK"},
			{"CL.THROTTLE {bar}1 9 1 3600", "[0 10 4 -1 *]"},
			{"CL.THROTTLE {bar}2 9 1 3600", "[0 10 5 -1 *]"},
			{"CL.THROTTLE {bar}3 9 1 3600", "[0 10 4 -1 *]"},
		}.run(t, b)
		eventually(t, "the old owner sends clients to the new one", func() bool {
			return a.run("CL.THROTTLE {bar}1 9 1 3600") == strings.Replace(ask, "ASK", "MOVED", 1)
		})
	})
}

// TestKeysOnTheirWay: commands on a key that is being sent wait a moment, and then are told to try again. If the target never answers, the key
// stays.
func TestKeysOnTheirWay(t *testing.T) {
	parallel(t)
	s := startServer(t, inCluster)
	other := addNeighbour(t, s)
	c, mover := dial(t, s), dial(t, s)
	dialogue{{"CLUSTER ADDSLOTSRANGE 0 14999", "OK"}, {"CL.THROTTLE foo 9 1 3600", "[0 10 9 -1 3600]"}, {"CLUSTER SETSLOT 12182 MIGRATING " + other, "OK"}}.run(t, c)
	silent, err := listenOnLoopback(t)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	_, port, _ := net.SplitHostPort(silent.Addr().String())
	mover.send(encode("MIGRATE", "127.0.0.1", port, "foo", "0", "60000"))
	eventually(t, "the key is on its way", func() bool {
		moves, _ := s.migrator.InTransit([][]byte{[]byte("foo")}, 0)
		return moves
	})
	dialogue{
		{"CL.THROTTLE foo 9 1 3600", "-" + cluster.ErrTryAgain},
		{"MULTI", "OK"}, {"TTL foo", "-" + cluster.ErrTryAgain}, {"EXEC", "-EXECABORT*"},
		{"EVAL return 1 foo", "-" + cluster.ErrTryAgain},
		{"CL.THROTTLE bar 9 1 3600", "[0 10 9 -1 3600]"},
	}.run(t, c)
	dialogue{{"MIGRATE 127.0.0.1 " + port + " foo 0 1000", "NOKEY"}}.run(t, c) // the other MIGRATE sees to it
	target, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	target.Close()
	mover.expectReplies("MIGRATE", "-IOERR error or timeout connecting to the client")
	dialogue{{"CL.THROTTLE foo 9 1 3600", "[0 10 8 -1 *]"}}.run(t, c)
}

// TestReportedMap: the leader hears of the map by which the loops decide, which need not be the latest.
func TestReportedMap(t *testing.T) {
	parallel(t)
	s := startServer(t, inCluster)
	s.view.Store(cluster.NewView(&cluster.Topology{Index: 7}, "", cluster.Rules{}))
	if got := s.reportToLeader().Index; got != 7 {
		t.Errorf("the map of entry %d", got)
	}
}
