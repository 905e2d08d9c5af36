package server

import (
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
)

// TestReadinessWhenFull: a server stays ready while it refuses new keys, since it still decides on those that it has.
func TestReadinessWhenFull(t *testing.T) {
	parallel(t)
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	for _, policy := range []string{config.Default().MaxMemoryPolicy, config.NoEviction, "volatile-ttl"} {
		c.expect("CONFIG SET maxmemory 1kb maxmemory-policy "+policy, "OK")
		eventually(t, "new keys get OOM under "+policy, func() bool { return strings.Contains(c.run("CL.THROTTLE new 5 1 86400"), "OOM") })
		get200(t, s, "/readyz")
		get200(t, s, "/healthz")
	}
}

// TestRestartedReplicaSaysThatItHasKeys: while the master is down, nobody must take its files for worthless.
func TestRestartedReplicaSaysThatItHasKeys(t *testing.T) {
	parallel(t)
	onTestCluster(t, "alone", 3, nil, func(t *testing.T, c *testCluster) {
		expectCall(c.nodes[0].dial(), 1)
		time.Sleep(time.Second)
		for _, n := range c.nodes {
			n.kill()
		}
		c.nodes[1].start()
		time.Sleep(testTimeout)
		if got := strings.Join(c.nodes[1].server().obstacles(), "; "); !strings.Contains(got, "it has keys") || strings.Contains(got, "no copy") {
			t.Errorf("it is not ready because %s", got)
		}
	})
}

func TestInfoHasWholeProblemsAtOnce(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, nil))
	c.expectPart("INFO health", "whole_problems:1")
	c.expect("CONFIG SET min-replicas-to-write 1", "OK")
	c.expectPart("INFO health", `problem0:{\"kind\":\"not_ready\",\"text\":\"is not ready: changes are refused: too few replicas follow.\",\"remedy\":\"If that`)
	c.expect("CONFIG SET min-replicas-to-write 0", "OK")
	if got := c.run("INFO health"); strings.Contains(got, "problem0") {
		t.Errorf("the problem is over, but INFO says %s", got)
	}
}
