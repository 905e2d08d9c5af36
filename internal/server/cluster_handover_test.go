package server

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestHandoverIsInvisible looks at every node throughout a planned failover, as a cluster client and a
// load balancer do. The disks are slow, so that each step of it lasts for many looks.
func TestHandoverIsInvisible(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "as shipped")
	for name, configure := range map[string]func(*Config){
		"as shipped":         nil,
		"without stale data": func(c *Config) { c.ReplicaServeStaleData = false },
	} {
		onTestCluster(t, name, 3, configure, func(t *testing.T, c *testCluster) {
			for _, n := range c.nodes {
				n.setDisk(diskSlow)
			}
			for _, next := range []*testNode{c.nodes[1], c.nodes[2], c.nodes[0]} {
				handover := next.dial()
				fmt.Fprint(handover, "CLUSTER FAILOVER\r\n")
				for range 150 {
					time.Sleep(10 * time.Millisecond)
					synctest.Wait()
					for _, n := range c.nodes {
						n.expectAnswerOrRedirect()
					}
				}
				c.within(testTimeout, "it is the master", func() bool { return c.awaitMaster(testTimeout, nil) == next })
				time.Sleep(testTimeout)
			}
		})
	}
}

// expectAnswerOrRedirect checks that the node is ready, and gives no error to a connection that has sent READONLY.
func (n *testNode) expectAnswerOrRedirect() {
	t := n.cluster.t
	t.Helper()
	if !n.isReady() {
		t.Fatalf("%s is not ready: %q", n, n.server().obstacles())
	}
	if n.server().status().Role.IsPaused() {
		return // its calls wait
	}
	lines := []string{"CL.THROTTLE k 1000000 1 1"}
	if n.config.ReplicaServeStaleData {
		lines = append(lines, "GET plan")
	}
	reader := n.dial()
	defer reader.Close()
	reader.expect("READONLY", "OK")
	for _, line := range lines {
		if reply := reader.run(line); strings.HasPrefix(reply, "-") && !strings.HasPrefix(reply, "-MOVED ") {
			t.Fatalf("%s answers %s with %s", n, line, reply)
		}
	}
}
