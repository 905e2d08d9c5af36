package server

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func expectOutOfMemory(t *testing.T, s *Server, c *client) {
	t.Helper()
	eventually(t, "calls get OOM", func() bool { return strings.HasPrefix(c.run("CL.THROTTLE k 5 1 1"), "-OOM") })
	if status, body := getWeb(t, s, "/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(body, "OOM") {
		t.Errorf("/readyz: %d %q", status, body)
	}
	get200(t, s, "/healthz")
}

// addLargeKeys adds about 4 MB of keys that live for an hour, and calls then after each.
func addLargeKeys(c *client, prefix string, then func(reply string)) {
	for i := range 400 {
		then(c.do("CL.THROTTLE", fmt.Sprint(prefix, i, strings.Repeat("x", 10_000)), "0", "1", "3600"))
	}
}

// TestReadinessBelowEmptySize: no policy helps if maxmemory is less than an empty server needs.
func TestReadinessBelowEmptySize(t *testing.T) {
	parallel(t)
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	for _, policy := range []string{"noeviction", "volatile-ttl", "allkeys-random"} {
		c.run("CL.THROTTLE old 0 1 3600")
		c.expect("CONFIG SET maxmemory 1kb maxmemory-policy "+policy, "OK")
		expectOutOfMemory(t, s, c)
		c.expect("CONFIG SET maxmemory 0", "OK")
		get200(t, s, "/readyz")
	}
}

// TestReadinessWhenFull: a server that is full of keys is ready if it may evict them. If not, it
// becomes ready when they expire, without the calls that a load balancer no longer sends.
func TestReadinessWhenFull(t *testing.T) {
	parallel(t)
	now := time.Now()
	s := startFrozenServer(t, now, withMetrics(t))
	c := dial(t, s)
	addLargeKeys(c, "first", func(string) {})
	c.expect(fmt.Sprint("CONFIG SET maxmemory ", s.usedMemory()-s.entryMemory()/2), "OK")
	expectOutOfMemory(t, s, c)
	setTime(s, now.Add(2*time.Hour))
	eventually(t, "the server is ready again", func() bool {
		status, _ := getWeb(t, s, "/readyz")
		return status == http.StatusOK
	})

	c.expect("CONFIG SET maxmemory-policy volatile-ttl", "OK")
	addLargeKeys(c, "second", func(reply string) {
		if obstacles := s.obstacles(); len(obstacles) > 0 || !strings.HasPrefix(reply, "[0 ") {
			t.Fatalf("while evicting: %s, %q", reply, obstacles)
		}
	})
	if s.stats.Collect().Engine.Evicted == 0 {
		t.Error("nothing was evicted")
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
