package server

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

var advisedCommand = regexp.MustCompile(`redis-cli -h (\w) -p 6379 (CLUSTER \w+ \w+)`)

// lastAdvice returns the last command that a text advises, and its node, or nil.
func (c *testCluster) lastAdvice(text string) (at *testNode, command string) {
	for _, match := range advisedCommand.FindAllStringSubmatch(text, -1) {
		at, command = c.nodes[match[1][0]-'a'], match[2]
	}
	return at, command
}

// followAdvice does what a node's log says, which must name another.
func (n *testNode) followAdvice(want *testNode) {
	n.cluster.t.Helper()
	at, command := n.cluster.lastAdvice(n.log())
	if at != want {
		n.cluster.t.Fatalf("%s advises %q at %v, want it at %s", n, command, at, want)
	}
	at.dial().expect(command, "OK")
}

// outsideCluster starts a node that is down without cluster-enabled, at another port, and kills it after use.
func (n *testNode) outsideCluster(use func(c *client)) {
	c := n.config.Clone()
	c.ClusterEnabled, c.ClusterNodes, c.StandalonePort, c.ShutdownOnSIGTERM = false, "", 0, "default"
	c.Port, c.SyncReplicas = 7000, 0
	n.startWith(c)
	defer n.kill()
	for p := n.process.Load(); p != nil; p = n.process.Load() {
		if s := p.server.Load(); s != nil && !s.store.IsLoading() {
			use(dialTo(n.cluster.t, "tcp", n.ip+":7000"))
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// setAside returns the values of a key in the files that a node has set aside, in the order of their names.
func (n *testNode) setAside(key string) (values []string) {
	names, _ := n.disk.List(n.config.Dir)
	for _, name := range names {
		if strings.Contains(name, "diverged") {
			data := shard.New(1).NewLoad()
			_, err := persistence.LoadSnapshot(n.disk, n.config.Path(name), persistence.LoadOptions{NowNanos: time.Now().UnixNano(), Databases: 16}, data)
			if value, _, _ := data.LookupString(0, []byte(key)); err == nil {
				values = append(values, string(value))
			}
			data.Discard()
		}
	}
	return values
}

// expectSetAside checks the key plan in those files, on all nodes.
func (c *testCluster) expectSetAside(want string) {
	c.t.Helper()
	var got [][]string
	for _, n := range c.nodes {
		got = append(got, n.setAside("plan"))
	}
	if fmt.Sprint(got) != want {
		c.t.Errorf("set aside: %v, want %s", got, want)
	}
}

// crashAfter kills all nodes. One lacks the plan, and calls 3 to 5.
func (c *testCluster) crashAfter(stale *testNode) {
	c.makeCalls(1, 2)
	stale.kill()
	c.nodes[0].dial().expect("SET plan pro", "OK")
	c.makeCalls(3, 5)
	c.killAll()
}

func TestRecoveryPicksBestCopy(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "the master is lost/0")
	for i := range 2 {
		onTestCluster(t, fmt.Sprint("the master is lost/", i), 3, nil, func(t *testing.T, c *testCluster) {
			stale, complete := c.nodes[1+i], c.nodes[2-i]
			c.crashAfter(stale)
			stale.start()
			complete.start()
			c.expectNoMaster(stale, "has data up to term")
			for _, line := range []string{"CLUSTER FAILOVER FORCE", "CLUSTER FAILOVER TAKEOVER", "INFO health"} {
				stale.dial().expectPart(line, "run: redis-cli -h "+complete.name)
			}
			stale.dial().expectPart("INFO health", `command\":\"redis-cli -h `+complete.name)
			stale.followAdvice(complete)
			c.makeCalls(6, 6)
			c.startAll()
			c.expectSetAside("[[] [] []]")
		})
	}
	onTestCluster(t, "the majority is lost", 5, nil, func(t *testing.T, c *testCluster) {
		stale, complete := c.nodes[1], c.nodes[2]
		c.crashAfter(stale)
		stale.start()
		complete.start()
		time.Sleep(time.Minute)
		stale.dial().expectPart("CLUSTER FAILOVER TAKEOVER", "-ERR Another node has more")
		stale.followAdvice(complete)
		c.makeCalls(6, 6)
	})
	onTestCluster(t, "the master's backup is the best", 3, stopsAtOnce, func(t *testing.T, c *testCluster) {
		master, stale := c.nodes[0], c.nodes[1]
		c.stop(stale)
		c.makeCalls(1, 3)
		backup := master.readFiles()
		c.makeCalls(4, 5)
		c.stopInOrder()
		master.replaceFiles(backup)
		master.start()
		stale.start()
		time.Sleep(5 * testTimeout)
		stale.dial().expectPart("CLUSTER FAILOVER FORCE", "-ERR Another node has more")
		stale.followAdvice(master)
		c.makeCalls(4, 4)
	})
	onTestCluster(t, "a restarted replica has more than a running one", 3, nil, func(t *testing.T, c *testCluster) {
		c.makeCalls(1, 2)
		c.network.Cut(c.nodes[0].ip, c.nodes[1].ip)
		c.makeCalls(3, 5)
		c.nodes[0].kill()
		c.nodes[2].kill()
		c.nodes[2].start()
		c.makeCalls(6, 6)
	})
}

func TestRunOutsideCluster(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "the replicas are ahead/SET plan alone", "killed/node 0")
	fullStop := func(c *testCluster) { c.stop(c.nodes...) }
	for name, row := range map[string]struct {
		configure func(*Config)
		stop      func(*testCluster)
		last      string
	}{
		"killed":            {nil, (*testCluster).killAll, "PING"},
		"rewritten":         {nil, (*testCluster).killAll, "BGREWRITEAOF"},
		"after a full stop": {nil, fullStop, "BGREWRITEAOF"},
		"snapshots":         {withSnapshots, fullStop, "SAVE"},
	} {
		for i := range 2 {
			onTestCluster(t, fmt.Sprint(name, "/node ", i), 3, row.configure, func(t *testing.T, c *testCluster) {
				for _, first := range []int{1, 5} {
					c.makeCalls(first, first+1)
					time.Sleep(10 * time.Second) // nodes.conf records them
					row.stop(c)
					for call := first + 2; call < first+4; call++ {
						c.nodes[i].outsideCluster(func(alone *client) {
							expectCall(alone, call)
							alone.run(row.last)
							time.Sleep(time.Second)
						})
					}
					for _, n := range c.nodes {
						n.start()
					}
					c.awaitAllUp()
				}
				c.makeCalls(9, 9)
				c.expectSetAside("[[] [] []]")
			})
		}
	}
	for line, want := range map[string]string{"SET plan alone": `"alone"`, "GET plan": `"pro"`} {
		onTestCluster(t, "the replicas are ahead/"+line, 3, nil, func(t *testing.T, c *testCluster) {
			c.makeCalls(1, 2)
			backup := c.nodes[0].readFiles("nodes.conf")
			c.nodes[0].dial().expect("SET plan pro", "OK")
			c.makeCalls(3, 9)
			c.killAll()
			c.nodes[0].replaceFiles(backup) // as after a power cut
			c.nodes[0].outsideCluster(func(alone *client) { alone.run("BGREWRITEAOF"); time.Sleep(time.Second); alone.run(line) })
			c.startAll()
			c.nodes[0].dialPort().expect("GET plan", want)
			c.expectSetAside(map[string]string{`"alone"`: "[[] [pro] [pro]]", `"pro"`: "[[] [] []]"}[want])
		})
	}
	// Until the next snapshot, each start finds the run again.
	for i, outcome := range []string{"won", "lost"} {
		onTestCluster(t, "a crash after it has "+outcome, 3, withSnapshots, func(t *testing.T, c *testCluster) {
			n := c.nodes[i]
			c.stop(c.nodes[1])
			if outcome == "won" {
				c.stopInOrder()
			}
			n.outsideCluster(func(alone *client) { alone.run("SET plan pro"); alone.run("SAVE") })
			c.startAll()
			n.dial().run("CLUSTER FAILOVER")
			time.Sleep(2 * time.Second)
			c.makeCalls(1, 3)
			n.kill()
			c.startAll()
			c.makeCalls(4, 4)
			c.expectSetAside([]string{"[[] [] []]", "[[] [pro] []]"}[i])
		})
	}
}

func TestDivergedKeysAreSetAside(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "a forced failover")
	onTestCluster(t, "the cluster has gone on", 3, nil, func(t *testing.T, c *testCluster) {
		for i, want := range []string{"[[0] [] []]", "[[1 0] [] []]", "[[2 0 1] [] []]"} {
			c.stop(c.nodes[0])
			if i == 2 {
				c.nodes[0].replaceFiles(nil)
			}
			c.nodes[0].outsideCluster(func(alone *client) { alone.run(fmt.Sprint("SET plan ", i)) })
			c.startAll()
			c.makeCalls(i+1, i+1)
			c.expectSetAside(want)
		}
		c.nodes[0].expectLog("dump.rdb.diverged", "cellserver restore")
	})
	for _, files := range []string{"are stale", "are lost"} {
		onTestCluster(t, "the survivor's files "+files, 3, nil, func(t *testing.T, c *testCluster) {
			survivor := c.nodes[1]
			c.crashAfter(survivor)
			if files == "are lost" {
				survivor.replaceFiles(nil)
			}
			survivor.start()
			time.Sleep(time.Minute)
			survivor.followAdvice(survivor)
			c.nodes[2].start()
			time.Sleep(10 * time.Second)
			c.nodes[2].dial().expect("CLUSTER FAILOVER", "OK") // a later master knows of the fork too, after a restart
			c.stop(c.nodes[1:]...)
			c.startAll()
			c.expectSetAside("[[pro] [] [pro]]")
		})
	}
	onTestCluster(t, "the disk is full", 3, nil, func(t *testing.T, c *testCluster) {
		n := c.nodes[2]
		c.stop(n)
		n.outsideCluster(func(alone *client) { alone.run("SET plan pro") })
		n.setDisk(diskFull)
		n.start()
		time.Sleep(10 * time.Second)
		n.dial().expectPart("INFO health", "cannot set them aside")
		n.setDisk(diskWorks)
		c.awaitAllUp()
		c.expectSetAside("[[] [] [pro]]")
	})
	onTestCluster(t, "a forced failover", 3, func(c *Config) { c.ReplicaPriority = 0 }, func(t *testing.T, c *testCluster) {
		c.isolate(c.nodes[0], c.network.Cut)
		c.nodes[0].dial().expect("SET plan pro", "OK")
		time.Sleep(maxOutage)
		c.nodes[1].dial().expect("CLUSTER FAILOVER FORCE", "OK")
		time.Sleep(testTimeout) // until the third node has left the old master
		c.isolate(c.nodes[0], c.network.Heal)
		c.awaitAllUp()
		c.expectSetAside("[[pro] [] []]")
	})
	onTestCluster(t, "a routine failover only logs", 3, nil, func(t *testing.T, c *testCluster) {
		master := c.nodes[0]
		c.isolate(master, c.network.Cut)
		master.dial().expect("SET plan pro", "OK")
		c.awaitMaster(maxOutage, master)
		c.isolate(master, c.network.Heal)
		c.awaitAllUp()
		master.expectLog("discards its last changes")
		c.expectSetAside("[[] [] []]")
	})
}

// TestEmptyNodesJoinAfterRecovery loses two disks. The empty nodes are trying to join when the survivor
// recovers, and each delay meets them at another point of an attempt.
func TestEmptyNodesJoinAfterRecovery(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "node 2 after 9.5s")
	for kept := range 3 {
		for _, delay := range []time.Duration{9500 * time.Millisecond, 13 * time.Second} {
			onTestCluster(t, fmt.Sprint("node ", kept, " after ", delay), 3, nil, func(t *testing.T, c *testCluster) {
				survivor, lost := c.nodes[kept], slices.Delete(slices.Clone(c.nodes), kept, kept+1)
				c.makeCalls(1, 2)
				for _, n := range lost {
					n.kill()
				}
				for _, n := range lost {
					n.replaceFiles(nil)
					if err := errors.Join(n.disk.Remove(n.config.Path("nodes.conf")), os.RemoveAll(n.config.Path("nodes.conf.raft"))); err != nil {
						t.Fatal(err)
					}
					n.start()
				}
				time.Sleep(delay)
				survivor.followAdvice(survivor)
				c.awaitAllUp()
				c.makeCalls(3, 3)
			})
		}
	}
}
