package server

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// writtenCall is a call that the AOF does not skip.
const writtenCall = "CL.THROTTLE k 999999 1 3600"

// onTestCluster runs a subtest on a new cluster.
func onTestCluster(t *testing.T, name string, size int, configure func(*Config), test func(t *testing.T, c *testCluster)) {
	testenv.Run(t, name, func(t *testing.T) {
		inFakeTime(t, func(t *testing.T) { test(t, newTestCluster(t, size, configure)) })
	})
}

// expectCall makes a writtenCall, which must be the nth that counts.
func expectCall(c *client, nth int) {
	c.t.Helper()
	if got := c.run(writtenCall); !strings.HasPrefix(got, fmt.Sprintf("[0 1000000 %d ", 1_000_000-nth)) {
		c.t.Fatalf("call %d gets %s", nth, got)
	}
}

func expectNoReply(c *client) {
	c.t.Helper()
	if late, err := io.ReadAll(c.in); len(late) > 0 || err != nil {
		c.t.Errorf("the deposed master answers %q, %v", late, err)
	}
}

func TestMasterDiskHangs(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "call/leader")
	for name, command := range map[string]string{
		"call":        writtenCall,
		"script":      `EVAL "return redis.call('CL.THROTTLE', 'k', 999999, 1, 3600)" 1 k`,
		"transaction": "MULTI\r\nPING\r\n" + writtenCall + "\r\nEXEC",
	} {
		for _, also := range []string{"leader", "not leader", "CLUSTER FAILOVER"} {
			onTestCluster(t, name+"/"+also, 3, nil, func(t *testing.T, c *testCluster) {
				old := c.nodes[0]
				if also == "not leader" && !old.server().member.StepDown(t.Context()) {
					t.Fatal("it still leads")
				}
				caller := old.dial()
				expectCall(caller, 1)
				caller.expect("WAIT 2 0", "2")
				old.setDisk(diskHangs)
				caller.send(command + "\r\n")
				time.Sleep(time.Millisecond)
				if also == "CLUSTER FAILOVER" {
					c.nodes[1].dial().send(also + "\r\n")
				}
				master := c.awaitMaster(3*testTimeout, old)
				expectCall(master.dial(), 2)
				if state := old.server().reportState(); state.Ready || !state.Stalled || !strings.Contains(old.log(), "has stalled") {
					t.Errorf("the stall is not reported: %+v", state)
				}
				time.Sleep(30 * time.Second)
				old.setDisk(diskWorks)
				expectNoReply(caller)
				c.awaitAllUp()
				expectCall(master.dial(), 3)
			})
		}
	}
}

func TestStallsWithoutFailover(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "short ones")
	onTestCluster(t, "short ones", 3, nil, func(t *testing.T, c *testCluster) {
		caller := c.nodes[0].dial()
		for i := range 10 {
			c.nodes[0].setDisk(diskHangs)
			time.AfterFunc(testTimeout*95/100, func() { c.nodes[0].setDisk(diskWorks) })
			expectCall(caller, i+1)
		}
		if strings.Contains(c.nodes[0].log(), "stalled") {
			t.Error("a stall is reported")
		}
	})
	onTestCluster(t, "a long save", 3, nil, func(t *testing.T, c *testCluster) {
		caller := c.nodes[0].dial()
		caller.send(encode("EVAL", "for i = 1, 3000 do redis.call('SET', '{k}' .. i, string.rep('v', 1000)) end return 1", "1", "k"))
		caller.expectReplies("EVAL", "1")
		c.nodes[0].setDisk(diskCrawls)
		began := time.Now()
		caller.expect("SAVE", "OK")
		if took := time.Since(began); took < 3*testTimeout {
			t.Errorf("the save is too short for this test: %v", took)
		}
		expectCall(caller, 1)
	})
	onTestCluster(t, "all disks", 3, nil, func(t *testing.T, c *testCluster) {
		expectCall(c.nodes[0].dial(), 1)
		for _, n := range c.nodes {
			n.setDisk(diskHangs)
		}
		c.nodes[0].dial().send("SET other 1\r\n")
		time.Sleep(5 * time.Minute)
		for _, n := range c.nodes {
			n.setDisk(diskWorks)
		}
		expectCall(c.awaitMaster(3*testTimeout, nil).dial(), 2)
		c.awaitAllUp()
	})
	for name, index := range map[string]int{"a replica that leads": 0, "another replica": 2} {
		onTestCluster(t, name, 3, nil, func(t *testing.T, c *testCluster) {
			caller, hung := c.nodes[1].dial(), c.nodes[index]
			caller.expect("CLUSTER FAILOVER", "OK")
			time.Sleep(2 * testTimeout)
			hung.setDisk(diskHangs)
			for i := range 300 {
				began := time.Now()
				expectCall(caller, i+1)
				if took := time.Since(began); took > 50*time.Millisecond {
					t.Fatalf("a call has waited for %v", took)
				}
				time.Sleep(100 * time.Millisecond)
			}
			awaitObstacle(t, hung.server(), "stalled")
			hung.setDisk(diskWorks)
			c.awaitAllUp()
		})
	}
}

// The replica seems well until it has to write its own promotion.
func TestPromotedReplicaHangs(t *testing.T) {
	parallel(t)
	onTestCluster(t, "five nodes", 5, nil, func(t *testing.T, c *testCluster) {
		c.nodes[1].dial().expect("CONFIG SET replica-priority 1", "OK")
		c.nodes[2].dial().expect("CLUSTER FAILOVER", "OK")
		expectCall(c.nodes[2].dial(), 1)
		time.Sleep(3 * testTimeout)
		c.nodes[1].setDisk(diskHangs)
		c.nodes[2].kill()
		expectCall(c.awaitMaster(3*testTimeout, nil).dial(), 2)
	})
}

func TestStandaloneDiskHangs(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		var hangs atomic.Bool
		s := newServerOn(t, vfstest.Gated{FS: vfstest.NewDisk(1), Gate: func(vfstest.Kind) error {
			for hangs.Load() {
				time.Sleep(50 * time.Millisecond)
			}
			return nil
		}}, func(c *Config) { c.Dir, c.AppendOnly = ".", true })
		serveLoaded(t, s)
		caller := dial(t, s)
		time.Sleep(21 * time.Second) // the watchdog rests too
		hangs.Store(true)
		time.AfterFunc(standaloneStallTimeout+300*time.Millisecond, func() {
			if state := s.reportState(); state.Ready || !state.Stalled {
				t.Errorf("the stall is not reported: %+v", state)
			}
			hangs.Store(false)
		})
		expectCall(caller, 1)
		eventually(t, "it is ready again", func() bool { return s.reportState().Ready })
	})
}

// A script never waits, so it would stop fake time.
func TestEndlessScriptFailsOver(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprint("shards=", shards), func(t *testing.T) { failOverEndlessScript(t, shards) })
	}
}

func failOverEndlessScript(t *testing.T, shards int) {
	nodes := startCluster(t, 1, 2, func(c *Config) { c.Shards, c.BusyReplyThresholdMillis, c.ClusterNodeTimeoutMillis = shards, 100, 3000 })
	caller := dial(t, nodes[0])
	expectCall(caller, 1)
	caller.expect("WAIT 2 0", "2")
	for _, s := range nodes {
		eventually(t, "all nodes vote", func() bool { return len(s.member.Voters()) == 3 })
	}
	caller.send(encode("EVAL", "redis.call('SET', 'half', 1) while true do end", "1", "half"))
	awaitObstacle(t, nodes[0], "a script does not end")
	expectNoReply(caller)
	master := nodes[1]
	eventually(t, "the old master follows the new", func() bool {
		if !nodes[2].isReplica() {
			master = nodes[2]
		}
		return !master.isReplica() && len(nodes[0].obstacles()) == 0 && digest(nodes[0]) == digest(master)
	})
	dial(t, master).expect("EXISTS half", "0")
	expectCall(dial(t, master), 2)
}
