package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func stopsAtOnce(c *Config) { c.ShutdownOnSIGTERM = "default" }

func withSnapshots(c *Config) {
	stopsAtOnce(c)
	setAOF(c, false)
	c.Save = []config.SavePoint{{Seconds: 3600, Changes: 1}}
}

// makeCalls makes the calls with these numbers, and gives the replicas time to write them.
func (c *testCluster) makeCalls(first, last int) {
	c.t.Helper()
	client := c.awaitMaster(maxOutage, nil).dial()
	defer client.Close()
	for i := first; i <= last; i++ {
		expectCall(client, i)
	}
	time.Sleep(300 * time.Millisecond)
}

// stopInOrder leaves the first node the master.
func (c *testCluster) stopInOrder() {
	c.t.Helper()
	c.stop(c.nodes[1:]...)
	c.stop(c.nodes[0])
}

func (c *testCluster) killAll() {
	for _, n := range slices.Backward(c.nodes) {
		n.kill()
	}
}

func (c *testCluster) startAll() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.startUntilUp()
	}
	c.awaitAllUp()
}

func (n *testNode) expectLog(texts ...string) {
	n.cluster.t.Helper()
	for _, text := range texts {
		if !strings.Contains(n.log(), text) {
			n.cluster.t.Errorf("the log of %s lacks %q", n, text)
		}
	}
}

func TestMasterLosesItsFiles(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "a full stop/they are lost", "all are killed/they are from an older backup")
	for name, row := range map[string]struct {
		configure func(*Config)
		stop      func(*testCluster)
	}{
		"a full stop":       {stopsAtOnce, (*testCluster).stopInOrder},
		"all are killed":    {nil, (*testCluster).killAll},
		"without an AOF":    {withSnapshots, (*testCluster).stopInOrder},
		"with loose leases": {func(c *Config) { c.ClusterLease, c.ShutdownOnSIGTERM = "loose", "default" }, (*testCluster).stopInOrder},
		"its crash loses nothing": {
			func(c *Config) { c.AppendFsync = "always" },
			func(c *testCluster) { c.nodes[0].kill() },
		},
	} {
		for _, fault := range fileFaults {
			onTestCluster(t, fmt.Sprint(name, "/they ", fault), 3, row.configure, func(t *testing.T, c *testCluster) {
				master := c.nodes[0]
				c.makeCalls(1, 2)
				master.dial().expect("SAVE", "OK")
				backup := master.readFiles()
				c.makeCalls(3, 10)
				row.stop(c)
				master.spoil(fault, backup)
				c.startAll()
				c.makeCalls(11, 11)
				c.awaitAllUp()
				master.dial().expect("CLUSTER FAILOVER", "OK")
				expectCall(master.dial(), 12)
			})
		}
	}
}

func TestMostCompleteFilesWin(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "one complete replica is enough")
	onTestCluster(t, "a backup with its seal", 3, stopsAtOnce, func(t *testing.T, c *testCluster) {
		c.makeCalls(1, 5)
		c.stopInOrder()
		backup := c.nodes[0].readFiles("nodes.conf", "nodes.conf.seal")
		c.startAll()
		expectCall(c.nodes[0].dial(), 6) // intact files keep their slots
		c.makeCalls(7, 7)
		c.stopInOrder()
		c.nodes[0].replaceFiles(backup)
		c.startAll()
		c.makeCalls(8, 8)
	})
	onTestCluster(t, "one complete replica is enough", 3, stopsAtOnce, func(t *testing.T, c *testCluster) {
		c.makeCalls(1, 5)
		c.stopInOrder()
		c.nodes[0].replaceFiles(nil)
		c.nodes[0].start()
		c.nodes[2].start()
		c.makeCalls(6, 6)
	})
	for _, cure := range []string{"start", "force", "forget"} {
		onTestCluster(t, "the complete replica is down/"+cure, 3, stopsAtOnce, func(t *testing.T, c *testCluster) {
			master, complete, stale := c.nodes[0], c.nodes[1], c.nodes[2]
			id := complete.server().view.Load().Self.ID
			c.makeCalls(1, 2)
			c.stop(stale)
			c.makeCalls(3, 5)
			c.stopInOrder()
			master.replaceFiles(nil)
			stale.start()
			for range 2 { // the second start finds files again
				master.kill()
				master.start()
				time.Sleep(5 * testTimeout)
				if masters := c.masters(); len(masters) > 0 {
					t.Fatalf("%v decides", masters)
				}
			}
			master.expectLog("files lack changes", "Start all its replicas")
			stale.expectLog("Start all its replicas")
			next := 3
			switch cure {
			case "start":
				complete.start()
				next = 6
			case "force":
				stale.dial().expect("CLUSTER FAILOVER FORCE", "OK")
			case "forget":
				master.dial().expect("CLUSTER FORGET "+id, "OK")
			}
			c.makeCalls(next, next)
		})
	}
}

func TestDeliberateLossHolds(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "FLUSHALL")
	onTestCluster(t, "FLUSHALL", 3, stopsAtOnce, func(t *testing.T, c *testCluster) {
		c.makeCalls(1, 5)
		c.stop(c.nodes[2])
		c.nodes[0].dial().expect("FLUSHALL", "OK")
		c.killAll()
		c.startAll()
		c.makeCalls(1, 1)
	})
	for name, on := range map[string][]int{"the master": {0}, "a replica": {2}, "all": {0, 1, 2}, "none": nil} {
		onTestCluster(t, "a backup on "+name, 3, stopsAtOnce, func(t *testing.T, c *testCluster) {
			c.makeCalls(1, 2)
			c.nodes[0].dial().expect("SAVE", "OK")
			backup, next := c.nodes[0].readFiles()[c.nodes[0].config.Path("dump.rdb")], 1
			c.makeCalls(3, 9)
			c.stopInOrder()
			for i, n := range c.nodes {
				n.replaceFiles(nil)
				if slices.Contains(on, i) {
					n.replaceFiles(map[string][]byte{n.config.Path("dump.rdb"): backup})
					next = 3
				}
			}
			for round := range 2 {
				c.startAll()
				c.makeCalls(next+round, next+round)
				c.killAll()
			}
		})
	}
}
