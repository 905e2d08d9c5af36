package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// expectNoMaster checks that nobody takes over, and that a node says so and why.
func (c *testCluster) expectNoMaster(at *testNode, reason string) {
	c.t.Helper()
	time.Sleep(10 * testTimeout)
	if masters := c.masters(); len(masters) > 0 {
		c.t.Fatalf("%v has taken over", masters)
	}
	dialogue{{"CLUSTER INFO", "*cluster_state:fail*cluster_slots_fail:16384*"}, {writtenCall, "-" + cluster.ErrDown}}.run(c.t, at.dial())
	for _, want := range []string{"16384 slots have no master", reason, "CLUSTER FAILOVER FORCE"} {
		if !strings.Contains(at.log(), want) {
			c.t.Errorf("the log of %s lacks %q", at, want)
		}
	}
}

func TestAgeOfCopy(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "CLUSTER FAILOVER FORCE")
	onTestCluster(t, "it stops with the master's lease", 3, nil, func(t *testing.T, c *testCluster) {
		c.stop(c.nodes[1])
		expectCall(c.nodes[0].dial(), 1)
		time.Sleep(time.Second)
		c.nodes[0].kill()
		time.Sleep(5 * time.Minute)
		if !strings.Contains(c.nodes[2].log(), "CLUSTER FAILOVER TAKEOVER") {
			t.Error("the log does not say that the majority is lost")
		}
		dialogue{{"CLUSTER INFO", "*cluster_state:fail*"}}.run(t, c.nodes[2].dial())
		c.nodes[1].start()
		expectCall(c.awaitMaster(3*testTimeout, nil).dial(), 2)
	})
	for _, cure := range []string{"CONFIG SET cluster-replica-validity-factor 0", "CONFIG SET cluster-slave-validity-factor 99", "CLUSTER FAILOVER FORCE"} {
		onTestCluster(t, cure, 3, nil, func(t *testing.T, c *testCluster) {
			stale := c.nodes[2]
			c.isolate(stale, c.network.Cut)
			time.Sleep(2 * time.Minute)
			c.nodes[1].kill() // first, or it would have the better copy
			expectCall(c.nodes[0].dial(), 1)
			c.nodes[0].kill()
			c.isolate(stale, c.network.Heal)
			c.nodes[1].start()
			c.expectNoMaster(stale, "cluster-replica-validity-factor")
			stale.dial().expect(cure, "OK")
			expectCall(c.awaitMaster(testTimeout, nil).dial(), 1)
			c.within(2*testTimeout, "the log says so", func() bool { return strings.Contains(stale.log(), "all slots have a master again") })
		})
	}
}

func TestTwoOfThreeStartAfterFullStop(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "safe")
	for name, configure := range map[string]func(*Config){
		"safe":    nil,
		"default": func(c *Config) { c.ShutdownOnSIGTERM = "default" },
		"no AOF":  withSavePoint,
	} {
		onTestCluster(t, name, 3, configure, func(t *testing.T, c *testCluster) {
			for round := range testenv.Sizes(2, 9, 9) {
				expectCall(c.awaitMaster(0, nil).dial(), 2*round+1)
				for i := range c.nodes { // at once, or in quick succession
					c.nodes[(round+i)%3].terminate()
					time.Sleep(time.Duration(round/3) * 20 * time.Millisecond)
				}
				c.stop(c.nodes...)
				c.nodes[round%3].start()
				c.nodes[(round+1)%3].start()
				expectCall(c.awaitMaster(3*testTimeout, nil).dial(), 2*round+2)
				c.nodes[(round+2)%3].start()
				c.awaitAllUp()
				time.Sleep(testTimeout)
			}
		})
	}
}

func TestRestartedReplicaIsNotAlwaysComplete(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "it stopped first")
	for name, stopAll := range map[string]func(c *testCluster){
		"it stopped first": func(c *testCluster) {
			c.stop(c.nodes[1:]...)
			c.stop(c.nodes[0])
		},
		"its AOF is gone": func(c *testCluster) {
			c.stop(c.nodes...)
			for _, n := range c.nodes[1:] {
				snapshot := n.config.Path("dump.rdb")
				n.replaceFiles(map[string][]byte{snapshot: n.readFiles()[snapshot]})
			}
		},
		"the master has run since": func(c *testCluster) {
			c.stop(c.nodes...)
			c.nodes[0].start()
			c.nodes[1].start()
			expectCall(c.awaitMaster(3*testTimeout, nil).dial(), 2)
			c.nodes[0].kill()
			c.nodes[1].kill()
		},
	} {
		onTestCluster(t, name, 3, func(c *Config) { c.ShutdownOnSIGTERM = "default" }, func(t *testing.T, c *testCluster) {
			expectCall(c.nodes[0].dial(), 1)
			stopAll(c)
			c.nodes[1].start()
			c.nodes[2].start()
			c.expectNoMaster(c.nodes[2], "has not synced")
		})
	}
}

func TestMasterRestartsUnderFsyncAlways(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "its files are complete")
	const spend = "CL.THROTTLE budget WINDOW 50000000 MONTH 30000"
	always := func(c *Config) { c.AppendFsync = "always" }
	for name, before := range map[string]func(c *testCluster){
		"its files are complete": func(c *testCluster) { c.nodes[0].dial().run(spend) },
		"it syncs only each second": func(c *testCluster) {
			c.nodes[0].config.AppendFsync = "everysec"
			dialogue{{"CONFIG SET appendfsync everysec", "OK"}, {spend, "[0 *"}}.run(c.t, c.nodes[0].dial())
		},
		"only its last process did": func(c *testCluster) {
			dialogue{{"CONFIG SET appendfsync everysec", "OK"}, {spend, "[0 *"}}.run(c.t, c.nodes[0].dial())
		},
		"it was promoted with a full disk": func(c *testCluster) {
			c.nodes[1].dial().expect("CLUSTER FAILOVER", "OK")
			time.Sleep(testTimeout)
			c.nodes[0].setDisk(diskFull)
			c.nodes[1].dial().run(spend)
			c.nodes[0].dial().expect("CLUSTER FAILOVER FORCE", "OK")
		},
	} {
		onTestCluster(t, name, 3, always, func(t *testing.T, c *testCluster) {
			before(c)
			time.Sleep(time.Second)
			c.nodes[0].kill() // with all that it knows as the leader
			c.nodes[0].setDisk(diskWorks)
			c.nodes[0].start()
			master := c.awaitMaster(3*testTimeout, nil)
			dialogue{{spend, "[0 50000000 49940000 *"}}.run(t, master.dial())
			if (master == c.nodes[0]) != (name == "its files are complete") {
				t.Errorf("%s is the master", master)
			}
		})
	}
}

func TestSafeStopWhileNodeIsDown(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "the master of 3")
	onTestCluster(t, "names fail", 3, func(c *Config) { readLines(t, c, "shutdown-on-sigterm safe") }, func(t *testing.T, c *testCluster) {
		c.nodes[1].kill()
		c.nodes[2].terminate()
		time.Sleep(time.Second)
		for _, n := range c.nodes {
			c.network.RemoveName(n.name)
		}
		time.Sleep(2 * time.Minute)
		expectCall(c.nodes[0].dial(), 1)
	})
	for _, size := range []int{3, 5} {
		onTestCluster(t, fmt.Sprint("the master of ", size), size, nil, func(t *testing.T, c *testCluster) {
			old := c.nodes[0]
			c.nodes[1].kill()
			time.Sleep(2 * testTimeout)
			expectCall(old.dial(), 1)
			old.terminate()
			master := c.awaitMaster(time.Second, old)
			time.Sleep(time.Minute)
			if old.hasExited() != (size == 5) {
				t.Errorf("it has exited: %t", old.hasExited())
			}
			expectCall(master.dial(), 2)
			c.nodes[1].start()
			c.within(3*testTimeout, "it exits", old.hasExited)
		})
	}
	onTestCluster(t, "the last copy", 6, func(c *Config) { c.ClusterMasters = 3 }, func(t *testing.T, c *testCluster) {
		c.nodes[1].kill()
		time.Sleep(2 * testTimeout)
		c.nodes[0].terminate()
		time.Sleep(time.Minute)
		if c.nodes[0].hasExited() || !strings.Contains(c.nodes[0].log(), "its copy of the keys is needed") {
			t.Error("it does not wait for its replica")
		}
		c.stop(c.nodes[2])
	})
}

func TestRestartedMasterAndItsFiles(t *testing.T) {
	parallel(t)
	configure := func(c *Config) { c.ShutdownOnSIGTERM = "default" }
	onTestCluster(t, "complete ones beat a replica that is behind", 3, configure, func(t *testing.T, c *testCluster) {
		master, behind := c.nodes[0], c.nodes[2]
		c.isolate(behind, c.network.Cut)
		master.dial().expect("CLIENT KILL TYPE replica", "2")
		expectCall(master.dial(), 1)
		c.nodes[1].kill()
		master.terminate()
		c.within(20*time.Second, "it exits", master.hasExited)
		master.start()
		c.isolate(behind, c.network.Heal)
		expectCall(c.awaitMaster(maxOutage, nil).dial(), 2)
	})
	onTestCluster(t, "they are complete for one start", 3, configure, func(t *testing.T, c *testCluster) {
		c.stop(c.nodes[1:]...)
		c.stop(c.nodes[0])
		for _, n := range c.nodes {
			n.start()
		}
		c.awaitAllUp()
		time.Sleep(testTimeout)
		c.nodes[0].kill()
		c.nodes[0].start()
		c.awaitMaster(maxOutage, c.nodes[0])
	})
}
