package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// listedConfigs returns what configures each of so many cluster-nodes, always with the same dir.
func listedConfigs(t *testing.T, nodes, masters int) (configs []func(*Config)) {
	var list []string
	for range nodes {
		port, dir := testenv.FreePort(t), t.TempDir()
		list = append(list, testenv.Address(port))
		configs = append(configs, func(c *Config) {
			c.Port, c.Dir, c.Shards, c.ClusterEnabled, c.ClusterNodeTimeoutMillis = port, dir, 1, true, 20_000
			c.ClusterNodes, c.ClusterMasters = strings.Join(list, " "), masters
		})
	}
	return configs
}

func startListed(t *testing.T, configs ...func(*Config)) (nodes []*Server) {
	t.Helper()
	for _, configure := range configs {
		nodes = append(nodes, startRealTimeServer(t, configure))
	}
	return nodes
}

func awaitUp(t *testing.T, nodes ...*Server) {
	t.Helper()
	for _, s := range nodes {
		eventually(t, "the node is up", func() bool { return s.listed.State() == "up" && len(s.obstacles()) == 0 })
	}
}

func awaitObstacle(t *testing.T, s *Server, text string) {
	t.Helper()
	eventually(t, "the node is not ready because "+text, func() bool {
		return strings.Contains(strings.Join(s.obstacles(), "\n"), text)
	})
}

// leaveKeys runs a node as a single server, which leaves keys of several slots in its dir.
func leaveKeys(t *testing.T, configure func(*Config)) {
	s := startRealTimeServer(t, func(c *Config) {
		configure(c)
		c.ClusterEnabled, c.ClusterNodes, c.ClusterMasters = false, "", 1
	})
	dial(t, s).expect("MSET a 1 b 2 c 3", "OK")
	dial(t, s).expect("SAVE", "OK")
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestListedNodesFormCluster(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		configs := listedConfigs(t, 4, 2)
		nodes := startListed(t, configs[:3]...)
		awaitObstacle(t, nodes[0], "does not answer") // the missing node could be in a cluster
		nodes = append(nodes, startListed(t, configs[3])...)
		awaitUp(t, nodes...)
		for i, want := range []string{"[{0 8191}]", "[{8192 16383}]"} {
			master, replica := nodes[2*i].view.Load(), nodes[2*i+1].view.Load()
			if got := fmt.Sprint(master.Slots(master.Self.ID)); got != want || replica.Self.Master != master.Self.ID {
				t.Errorf("master %d has the slots %s, and its replica follows %q", i, got, replica.Self.Master)
			}
		}

		dial(t, nodes[3]).expect("CLUSTER RESET", "OK")
		awaitObstacle(t, nodes[3], "in no cluster")
		nodes[1].EndFor("SIGTERM")
		eventually(t, "a shutdown does not wait for a node that was removed", nodes[1].endsSoon)
	})
}

// A single server can become the first node, and then keeps all its keys, whatever its share.
func TestFirstListedNodeKeepsItsKeys(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		configs := listedConfigs(t, 4, 2)
		leaveKeys(t, configs[0])
		nodes := startListed(t, configs...)
		awaitUp(t, nodes...)
		for key, value := range map[string]string{"a": `"1"`, "b": `"2"`, "c": `"3"`} {
			dial(t, nodes[0]).expect("GET "+key, value)
		}
		dial(t, nodes[1]).expect("DBSIZE", "3")
	})
}

func TestListedNodeWithKeysStopsTheFounding(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		configs := listedConfigs(t, 3, 1)
		leaveKeys(t, configs[1])
		nodes := startListed(t, configs...)
		awaitObstacle(t, nodes[0], "is in no cluster, but has keys")
		awaitObstacle(t, nodes[1], "this node has keys")
		dial(t, nodes[1]).expect("DBSIZE", "3")

		dial(t, nodes[1]).expect("FLUSHALL", "OK")
		awaitUp(t, nodes...)
	})
}

func TestNodeMustBeListed(t *testing.T) {
	c := config.Default()
	c.Bind, c.Port, c.Dir = []string{"127.0.0.1"}, testenv.FreePort(t), t.TempDir()
	c.ClusterEnabled, c.ClusterNodes = true, fmt.Sprint("localhost:", c.Port)
	if _, err := newOn(machineOf(t, "127.0.0.1"), c); !strings.Contains(fmt.Sprint(err), "cluster-nodes lacks this node") {
		t.Error(err)
	}
}

func TestSafeShutdownWaitsForNodeThatIsDown(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		configs := listedConfigs(t, 3, 1)
		nodes := startListed(t, configs...)
		awaitUp(t, nodes...)
		if err := nodes[1].Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		nodes[2].EndFor("SIGTERM")
		eventually(t, "the node waits", func() bool { return strings.Contains(dial(t, nodes[2]).run("INFO cluster"), "node_state:waiting") })

		// The master needs its vote for a change, and its copy for WAIT.
		master := dial(t, nodes[0])
		master.expect("CLUSTER SETSLOT 0 STABLE", "OK")
		eventually(t, "the master decides", func() bool { return master.run("SET k 1") == "OK" })
		master.expect("WAIT 1 0", "1")
		if nodes[2].endsSoon() {
			t.Fatal("the node stops while another is down")
		}
		returned := startListed(t, configs[1])[0]
		eventually(t, "the node stops", nodes[2].endsSoon)
		if state := returned.listed.State(); state != "up" {
			t.Errorf("it stops while the other is %s", state)
		}
	})
}

// TestWaitOfSecondNode stops three nodes one after the other. Only the second has anything to wait for.
func TestWaitOfSecondNode(t *testing.T) {
	parallel(t)
	for _, row := range []struct {
		name, lines  string
		wait         time.Duration // in which the cluster must go on serving
		needsCtrlC   bool
		stopsAMaster bool
	}{
		{name: "no setting", wait: 58 * time.Second},
		{name: "no setting, the master", wait: 58 * time.Second, stopsAMaster: true},
		{name: "safe", lines: "shutdown-on-sigterm safe", wait: 80 * time.Second, needsCtrlC: true},
		{name: "default", lines: "shutdown-on-sigterm default"},
	} {
		configure := func(c *Config) { readLines(t, c, row.lines) }
		onTestCluster(t, row.name, 3, configure, func(t *testing.T, c *testCluster) {
			first, second, last := c.nodes[2], c.nodes[1], c.nodes[0]
			if row.stopsAMaster {
				second, last = last, second
			}
			expectCall(c.nodes[0].dial(), 1)
			c.stop(first)
			second.terminate()
			time.Sleep(row.wait)
			calls := 1
			if row.wait > 0 {
				calls++
				expectCall(last.dial(), calls)
				if second.hasExited() {
					t.Fatalf("the second node has not waited for %v", row.wait)
				}
			}
			if row.needsCtrlC {
				second.server().EndFor("SIGINT")
			}
			c.within(10*time.Second, "the second node exits", second.hasExited)
			c.stop(last)
			for _, n := range c.nodes {
				n.start()
			}
			expectCall(c.awaitMaster(3*testTimeout, nil).dial(), calls+1)
		})
	}
}

// Each node has put itself first, and would found a cluster of its own.
func TestListsThatDifferStopTheFounding(t *testing.T) {
	parallel(t)
	configs := listedConfigs(t, 2, 1)
	nodes := startListed(t, configs[0], func(c *Config) {
		configs[1](c)
		first, second, _ := strings.Cut(c.ClusterNodes, " ")
		c.ClusterNodes = second + " " + first
	})
	for _, s := range nodes {
		eventually(t, "the node has heard the other", func() bool {
			reason := s.listed.Obstacle()
			return reason == "" || strings.Contains(reason, "give all nodes the same list")
		})
		if s.listed.Obstacle() == "" {
			t.Fatal("a cluster was founded")
		}
	}
}

// Others go by what a node says of itself, however its shutdown has begun or failed.
func TestListedNodeTellsWhetherItLeaves(t *testing.T) {
	parallel(t)
	s, logged := startLogged(t, listedConfigs(t, 1, 1)[0])
	awaitUp(t, s)
	c := dial(t, s)
	c.send(encode("CONFIG", "SET", "shutdown-on-sigterm", "safe save"))
	c.expectReplies("CONFIG SET", "OK")
	repair := failSnapshot(t, s)
	s.EndFor("SIGTERM")
	eventually(t, "the shutdown has failed", func() bool { return strings.Contains(logged(), "can't exit") })
	eventually(t, "it is up again", func() bool { return s.listed.State() == "up" })
	repair()
	c.send(encode("SHUTDOWN"))
	<-s.EndRequested()
	if state := s.listed.State(); state != "leaving" {
		t.Errorf("after SHUTDOWN it is %s", state)
	}
}
