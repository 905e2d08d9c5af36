package server

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestSafeStopWithoutNames: helm uninstall deletes the pods' names while it stops the pods.
func TestSafeStopWithoutNames(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "names are gone/all at once", "lookups hang/one by one", "names lead to one node/one is down", "with TLS")
	const unused = "127.0.2.1"
	pointNamesAt := func(c *testCluster, ip string) {
		for _, n := range c.nodes {
			c.network.SetName(n.name, ip)
		}
	}
	faults := map[string]func(c *testCluster){
		"names are gone": func(c *testCluster) {
			for _, n := range c.nodes {
				c.network.RemoveName(n.name)
			}
		},
		"lookups hang":           func(c *testCluster) { c.network.HangLookUps() },
		"names lead to one node": func(c *testCluster) { pointNamesAt(c, c.nodes[0].ip) },
		"old addresses refuse":   func(c *testCluster) { pointNamesAt(c, unused) },
		"old addresses drop packets": func(c *testCluster) {
			pointNamesAt(c, unused)
			for _, n := range c.nodes {
				c.network.Cut(n.ip, unused)
			}
		},
	}
	// The second node must serve until the last one is stopped too.
	stopOthers := func(c *testCluster) {
		c.nodes[2].terminate()
		time.Sleep(40 * time.Second) // longer than a node waits that is down itself
		if c.nodes[2].hasExited() {
			c.t.Fatal("a node has stopped although the majority needs it")
		}
		expectCall(c.nodes[0].dial(), 1)
		c.nodes[0].terminate()
		c.within(20*time.Second, "the last two exit", func() bool { return c.nodes[0].hasExited() && c.nodes[2].hasExited() })
	}
	stops := map[string]func(c *testCluster){
		"all at once": func(c *testCluster) { c.stop(c.nodes...) },
		"one by one": func(c *testCluster) {
			c.stop(c.nodes[1])
			c.isolate(c.nodes[1], c.network.Cut) // a deleted pod's address drops packets
			stopOthers(c)
		},
		"one is down": func(c *testCluster) {
			c.nodes[1].kill()
			stopOthers(c)
		},
	}
	safe := func(c *Config) { readLines(t, c, "shutdown-on-sigterm safe") }
	for faultName, fault := range faults {
		for stopName, stop := range stops {
			onTestCluster(t, faultName+"/"+stopName, 3, safe, func(t *testing.T, c *testCluster) {
				fault(c)
				stop(c)
			})
		}
	}
	testenv.Run(t, "with TLS", func(t *testing.T) {
		inFakeTime(t, func(t *testing.T) {
			a := newAuthority(t)
			a.sign("node", a.cert) // for none of the nodes' IP addresses
			c := newTestCluster(t, 3, func(c *Config) {
				safe(c)
				c.Port, c.TLSPort, c.TLS = 0, 7379, a.options("node", "yes")
				useTLSBetweenNodes(c)
			})
			faults["names are gone"](c)
			c.stop(c.nodes...)
		})
	})
	onTestCluster(t, "a node has the address of one that is down", 3, safe, func(t *testing.T, c *testCluster) {
		down, moved, needed := c.nodes[1], c.nodes[2], c.nodes[0]
		down.kill()
		moved.kill()
		moved.ip, moved.config.Bind = down.ip, []string{down.ip}
		c.network.SetName(moved.name, moved.ip)
		moved.start()
		c.within(30*time.Second, "the moved node is up", func() bool {
			s := moved.server()
			return s != nil && s.listed.State() == "up"
		})
		needed.terminate()
		time.Sleep(40 * time.Second)
		if needed.hasExited() {
			t.Fatal("a node has stopped although the majority needs it")
		}
	})
}
