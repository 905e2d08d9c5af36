package server

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/relay"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func (n *testNode) dialPort() *client { return dialTo(n.cluster.t, "tcp", n.ip+":6380") }

func dialPort(t testing.TB, s *Server) *client {
	return dialTo(t, "tcp", fmt.Sprint("127.0.0.1:", s.config().StandalonePort))
}

func withPort(t *testing.T) func(*Config) {
	return func(c *Config) { c.StandalonePort = testenv.FreePort(t) }
}

func (c *client) expectPart(line, want string) {
	c.t.Helper()
	if got := c.run(line); !strings.Contains(got, want) {
		c.t.Errorf("%s: got %s, which lacks %s", line, got, want)
	}
}

func TestPortLooksStandalone(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		for i, n := range c.nodes {
			plain := n.dialPort()
			expectCall(plain, i+1)
			for _, step := range [][2]string{
				{"RESET", "RESET"},
				{"HELLO", `"mode" "standalone" "role" "master"`},
				{"INFO server", "redis_mode:standalone"},
				{"INFO cluster", `"# Cluster\r\ncluster_enabled:0\r\n"`},
				{"EVAL return(redis.call('INFO')) 0", "cluster_enabled:0"},
				{"ROLE", `["master"`},
				{"CLUSTER SLOTS", string(errNoCluster)},
				{"CLUSTER BUS", string(errNoCluster)},
				{"READONLY", string(errNoCluster)},
				{"SELECT 1", "OK"},
				{"SELECT 0", "OK"},
				{"PSYNC ? -1", "ordinary port"},
				{"MULTI", "OK"}, {"INCR a", "QUEUED"}, {"INCR b", "QUEUED"},
				{"EXEC", fmt.Sprint([]int{i + 1, i + 1})},
				{"EVAL return(redis.call('EXISTS','a','b')) 2 a b", "2"},
				{"CLIENT INFO", fmt.Sprintf("addr=%s laddr=%s", plain.LocalAddr(), plain.RemoteAddr())},
				{"CONFIG SET slowlog-log-slower-than 0", "OK"},
				{"SLOWLOG GET 1", plain.LocalAddr().String()},
			} {
				plain.expectPart(step[0], step[1])
			}
		}
		if master, other := c.nodes[0].server().reportState(), c.nodes[1].server().reportState(); master.StandaloneServed != 3 || other.Relay.Relaying != 1 {
			t.Errorf("%d are served, and a relay has %+v", master.StandaloneServed, other.Relay)
		}
		c.nodes[0].dial().expectPart("EXISTS a b", "-CROSSSLOT")
		c.nodes[1].dial().expectPart(writtenCall, "-MOVED")

		c.stop(c.nodes...) // the files have transactions over several slots now
		for _, n := range c.nodes {
			n.start()
		}
		time.Sleep(100 * time.Millisecond)
		c.nodes[2].dialPort().expect("MGET a b", `["3" "3"]`)
	})
}

// TestPortInPlannedChanges: each call is answered or not counted, and no client sees an error.
func TestPortInPlannedChanges(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "sync-replicas=0")
	for _, replicas := range []int{0, 1} {
		configure := func(c *Config) { c.SyncReplicas = replicas }
		onTestCluster(t, fmt.Sprint("sync-replicas=", replicas), 3, configure, func(t *testing.T, c *testCluster) {
			var answered atomic.Int64
			var done atomic.Bool
			var callers sync.WaitGroup
			for _, n := range c.nodes {
				callers.Go(func() {
					for !done.Load() {
						answered.Add(countUntilClosed(t, n, &done))
					}
				})
			}
			for round := range 6 {
				old := c.awaitMaster(time.Second, nil)
				if n := c.nodes[(round+1)%3]; round < 3 {
					n.dial().expect("CLUSTER FAILOVER", "OK")
					c.awaitMaster(time.Second, old)
				} else {
					c.stop(n)
					n.start()
				}
				c.awaitAllUp()
				time.Sleep(200 * time.Millisecond)
			}
			done.Store(true)
			callers.Wait()
			c.nodes[0].dialPort().expect("GET n", fmt.Sprintf(`"%d"`, answered.Load()))
		})
	}
}

// Many clients repeat a call only once, so a node that stops must not take them back.
func TestStoppingMasterClosesItsClientsOnce(t *testing.T) {
	parallel(t)
	onTestCluster(t, "", 3, func(*Config) {}, func(t *testing.T, c *testCluster) {
		master := c.awaitMaster(time.Second, nil)
		var calling sync.WaitGroup
		calling.Go(func() {
			var never atomic.Bool
			if first, second := countUntilClosed(t, master, &never), countUntilClosed(t, master, &never); first == 0 || second > 0 {
				t.Errorf("the first connection has got %d replies, and the second %d", first, second)
			}
		})
		time.Sleep(100 * time.Millisecond)
		c.stop(master)
		calling.Wait()
	})
}

// countUntilClosed sends pipelines of INCR on one connection, and returns how many were answered.
func countUntilClosed(t *testing.T, n *testNode, done *atomic.Bool) (answered int64) {
	conn, err := dialerOf(t)(t.Context(), "tcp", n.ip+":6380")
	if err != nil {
		return 0
	}
	defer conn.Close()
	for in := bufio.NewReader(conn); !done.Load(); time.Sleep(time.Millisecond) {
		began := time.Now()
		_, _ = io.WriteString(conn, strings.Repeat("INCR n\r\n", 3))
		for range 3 {
			reply, err := readReply(in)
			if err != nil {
				return answered
			}
			if waited := time.Since(began); reply[0] == '-' || waited > 100*time.Millisecond {
				t.Errorf("%s answers %s after %v", n, reply, waited)
				done.Store(true)
			}
			answered++
		}
	}
	return answered
}

// TestPortAfterFailure: clients without a timeout are closed, and the next connection finds the new master.
func TestPortAfterFailure(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "killed")
	for name, fault := range map[string]func(n *testNode){
		"killed":     (*testNode).kill,
		"cut off":    func(n *testNode) { n.cluster.isolate(n, n.cluster.network.Cut) },
		"disk hangs": func(n *testNode) { n.setDisk(diskHangs); n.dial().send(writtenCall + "\r\n") },
	} {
		onTestCluster(t, name, 3, nil, func(t *testing.T, c *testCluster) {
			var subscribers []*client
			for i, n := range c.nodes {
				subscribers = append(subscribers, n.dialPort())
				expectCall(subscribers[i], i+1)
				subscribers[i].run("SUBSCRIBE news")
			}
			time.Sleep(20 * time.Second) // the loops rest
			began := time.Now()
			fault(c.nodes[0])
			time.Sleep(10 * time.Millisecond)
			expectCall(c.nodes[1].dialPort(), 4)
			for _, subscriber := range subscribers {
				subscriber.closed()
			}
			expectCall(c.nodes[2].dialPort(), 5)
			if name == "disk hangs" {
				expectCall(c.nodes[0].dialPort(), 6)
			}
			if took := time.Since(began); took > 3*testTimeout {
				t.Errorf("it took %v", took)
			}
		})
	}
	onTestCluster(t, "no majority", 3, nil, func(t *testing.T, c *testCluster) {
		c.nodes[0].kill()
		c.nodes[1].kill()
		last, began := c.nodes[2], time.Now()
		plain := last.dialPort()
		plain.expectPart("PING", "-MASTERDOWN No master has answered in 11s: this node reaches neither a master nor a majority")
		plain.closed()
		refused := last.server().standalone.relay.Stats().Refused[relay.NoMaster]
		if time.Since(began) < 11*time.Second || refused != 1 || !strings.Contains(last.log(), "standalone-port has refused") {
			t.Errorf("%d refused after %v", refused, time.Since(began))
		}
	})
	onTestCluster(t, "a relay's disk hangs", 3, nil, func(t *testing.T, c *testCluster) {
		plain := c.nodes[1].dialPort()
		c.nodes[1].setDisk(diskHangs)
		for i := range 30 {
			expectCall(plain, i+1)
			time.Sleep(time.Second)
		}
	})
}

// TestPortLosesNoReply: a client that sends throughout a handover, and reads only afterwards, is never
// reset. It gets a reply for exactly the calls that have counted.
func TestPortLosesNoReply(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	a := newAuthority(t)
	a.sign("server", a.cert)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		nodes := startCluster(t, 1, 1, func(c *Config) { configure(c); withTLSPorts(t, a.options("server", "no"))(c) })
		clients := []*client{dialPort(t, nodes[0]), dialPort(t, nodes[1]), a.dialPort(t, nodes[0], ""), a.dialPort(t, nodes[1], "")}
		send := func(calls int) {
			for i, c := range clients {
				c.send(strings.Repeat(encode("INCR", fmt.Sprint("n", i))+encode("ECHO", strings.Repeat("x", 10_000)), calls))
			}
		}
		send(1500) // more replies than the sockets hold
		for i := range clients {
			// A client whose replies have all left may be closed while this test is sending for another.
			counter := dial(t, nodes[0])
			eventually(t, "replies wait for the client", func() bool {
				calls, _ := strconv.Atoi(strings.Trim(counter.run(fmt.Sprint("GET n", i)), `"`))
				return calls >= 1000
			})
		}
		dial(t, nodes[1]).expect("CLUSTER FAILOVER", "OK")
		eventually(t, "the handover", func() bool { return nodes[1].isOnlyMaster() && nodes[0].isReplica() })
		send(1000)
		for i, c := range clients {
			replies, err := io.ReadAll(c.in)
			if err != nil || !strings.HasSuffix(string(replies), "\r\n") {
				t.Fatalf("client %d: %v after %d bytes", i, err, len(replies))
			}
			c.Close()
			dialPort(t, nodes[0]).expect(fmt.Sprint("GET n", i), fmt.Sprintf(`"%d"`, strings.Count(string(replies), ":")))
		}
	})
}

func TestPortAndSecondMaster(t *testing.T) {
	parallel(t)
	t.Run("is there", func(t *testing.T) {
		inFakeTime(t, func(t *testing.T) {
			for _, s := range startCluster(t, 2, 1, withPort(t)) {
				plain := dialPort(t, s)
				plain.expect("PING", "-"+relay.SeveralMasters)
				plain.closed()
			}
		})
	})
	t.Run("is added", func(t *testing.T) {
		inFakeTime(t, func(t *testing.T) {
			first, second := startCluster(t, 1, 1, withPort(t))[0], startServer(t, inCluster)
			source, target, plain := dial(t, first), dial(t, second), dialPort(t, first)
			source.expect(fmt.Sprint("CLUSTER MEET 127.0.0.1 ", second.config().Port), "OK")
			eventually(t, "it has joined", func() bool { return second.view.Load().Census.Owners == 1 && second.mayDecide() })
			ids, refusal := idsOf([]*Server{first, second}), "-ERR Slots cannot move: "+errSecondMaster.Error()
			target.run("CLUSTER MIGRATION IMPORT 0 9000")
			eventually(t, "the job says why it fails", func() bool {
				return strings.Contains(target.run("CLUSTER MIGRATION STATUS ALL"), "standalone-port")
			})
			expectCall(plain, 1)
			const setSlot = "CLUSTER SETSLOT 15495 " // of the key a
			target.expect(setSlot+"IMPORTING "+ids[0], "OK")
			source.expect(setSlot+"MIGRATING "+ids[1], refusal)
			source.expect(setSlot+"NODE "+ids[1], refusal)
			target.expect(setSlot+"NODE "+ids[1], refusal)
			plain.expect("INCR a", "1")
		})
	})
	t.Run("has the port itself", func(t *testing.T) {
		inFakeTime(t, func(t *testing.T) {
			first := startCluster(t, 1, 0, nil)[0]
			second := startServer(t, func(c *Config) { inCluster(c); withPort(t)(c) })
			dial(t, first).expect(fmt.Sprint("CLUSTER MEET 127.0.0.1 ", second.config().Port), "OK")
			eventually(t, "it has joined", func() bool { return second.view.Load().Census.Owners == 1 && second.mayDecide() })
			dial(t, second).expect("CLUSTER MIGRATION IMPORT 0 9000", "-ERR Slots cannot move: "+errSecondMaster.Error())
		})
	})
}
