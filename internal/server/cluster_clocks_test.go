package server

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// clockedCalls are on limits that a wrong clock would refill.
var clockedCalls = []string{"CL.THROTTLE {k}bucket 0 1 3600", "CL.THROTTLE {k}month WINDOW 1 MONTH", "CL.THROTTLE {k}log LOG 1 3600"}

// expectLimited makes those calls, which are all limited, with 1, or allowed, with 0.
func (c *testCluster) expectLimited(limited int) {
	c.t.Helper()
	client := c.awaitMaster(maxOutage, nil).dial()
	defer client.Close()
	for _, call := range clockedCalls {
		dialogue{{call, fmt.Sprintf("[%d 1 0 *", limited)}}.run(c.t, client)
	}
	for _, key := range []string{"{k}bucket", "{k}log"} {
		if left, _ := strconv.Atoi(client.do("TTL", key)); left < 3400 || left > 3601 {
			c.t.Errorf("%s has %d seconds left", key, left)
		}
	}
	time.Sleep(300 * time.Millisecond)
}

// expectTime checks by how much all running nodes are ahead of the true time.
func (c *testCluster) expectTime(ahead time.Duration) {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.server() == nil {
			continue
		}
		client, seconds := n.dial(), int64(0)
		_, _ = fmt.Sscanf(client.run("TIME"), `["%d`, &seconds)
		client.Close()
		if got := time.Until(time.Unix(seconds, 0)); (got - ahead).Abs() > 2*time.Second {
			c.t.Fatalf("%s is %v ahead, want %v", n, got, ahead)
		}
	}
}

func TestOneWrongClock(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "replica/AOF/960h0m0s")
	for _, wrong := range []time.Duration{40 * 24 * time.Hour, -40 * 24 * time.Hour} {
		for name, configure := range map[string]func(*Config){"AOF": stopsAtOnce, "snapshot": withSnapshots, "no files": stopsAtOnce} {
			onTestCluster(t, fmt.Sprint("replica/", name, "/", wrong), 3, configure, func(t *testing.T, c *testCluster) {
				n := c.nodes[1]
				c.expectLimited(0)
				c.stop(n)
				if name == "no files" {
					n.replaceFiles(nil)
				}
				n.clockError = wrong
				c.startAll()
				n.dial().expect("CLUSTER FAILOVER", "OK")
				c.expectLimited(1)
				c.expectTime(0)

				// Its periodic work goes on.
				dialogue{{"SET {k}short 1 PX 10", "OK"}, {"CONFIG SET timeout 5", "OK"}}.run(t, n.dial())
				c.makeCalls(1, 1)
				expectNoReply(n.dial()) // which times out
				dialogue{{"DBSIZE", "4"}}.run(t, n.dial())
				if millis, _ := strconv.ParseInt(field(n.dial(), "server", "clock_offset_ms"), 10, 64); (time.Duration(millis)*time.Millisecond + wrong).Abs() > time.Second {
					t.Errorf("clock_offset_ms is %d", millis)
				}
				if aof := n.server().store.AOF(); aof != nil && !aof.IsSynced(aof.Position()) {
					t.Error("the AOF is not synced")
				}
				n.expectLog("This machine's clock is 960h0m0s")

				c.stop(c.nodes[0], c.nodes[2])
				c.stop(n)
				n.clockError = 0
				c.startAll()
				c.expectLimited(1)
				c.expectTime(0)
			})
		}
		onTestCluster(t, fmt.Sprint("master after a full stop/", wrong), 3, stopsAtOnce, func(t *testing.T, c *testCluster) {
			c.expectLimited(0)
			c.stopInOrder()
			time.Sleep(time.Minute)
			c.nodes[0].clockError = wrong
			c.nodes[0].start()
			c.nodes[1].start()
			c.expectLimited(1)
			c.startAll()
			time.Sleep(12 * time.Second) // for the master's next ping
			c.expectLimited(1)
			c.expectTime(0)
		})
		onTestCluster(t, fmt.Sprint("master without keys/", wrong), 3, stopsAtOnce, func(t *testing.T, c *testCluster) {
			c.stopInOrder()
			for _, n := range c.nodes {
				n.replaceFiles(nil)
			}
			c.nodes[0].clockError = wrong
			c.startAll()
			c.expectLimited(0)
			c.expectTime(0)
			c.killAll()
			c.startAll()
			c.expectTime(0)
		})
	}
}

func TestClusterReturnsToTheRightTime(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	for name, configure := range map[string]func(*Config){"AOF": stopsAtOnce, "snapshot": withSnapshots} {
		onTestCluster(t, name, 3, configure, func(t *testing.T, c *testCluster) {
			const wrong = 24*time.Hour + 1234*time.Millisecond
			restart := func(n *testNode, clockError time.Duration, accept bool) {
				c.stop(n)
				n.clockError, n.config.AcceptMachineClock = clockError, accept
				c.startAll()
				time.Sleep(testTimeout)
			}
			for round, clockError := range []time.Duration{wrong, 0} {
				for _, n := range c.nodes {
					restart(n, clockError, false)
				}
				c.expectTime(wrong)
				c.expectLimited(round)
			}
			n := c.nodes[2]
			restart(n, 0, true)
			c.makeCalls(1, 3) // which come by the stream
			n.dial().expect("CLUSTER FAILOVER", "OK")
			c.awaitAllUp()
			for _, n := range []*testNode{n, c.nodes[0], c.nodes[1]} {
				c.expectTime(0)
				c.expectLimited(1)
				restart(n, 0, false)
			}
			c.makeCalls(4, 4)
		})
	}
}
