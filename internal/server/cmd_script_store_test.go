package server

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func shaOf(text string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(text))) }

// paddedScript returns a script of that length, which returns the number.
func paddedScript(number, length int) string {
	text := fmt.Sprintf("return %d --", number)
	return text + strings.Repeat("x", length-len(text))
}

func (c *client) loadScript(text string) {
	c.t.Helper()
	if got := c.do("SCRIPT", "LOAD", text); !strings.Contains(got, shaOf(text)) {
		c.t.Fatal("SCRIPT LOAD: ", got)
	}
}

// expectScripts checks SCRIPT EXISTS on all nodes.
func (c *testCluster) expectScripts(want string, texts ...string) {
	c.t.Helper()
	line := "SCRIPT EXISTS"
	for _, text := range texts {
		line += " " + shaOf(text)
	}
	time.Sleep(300 * time.Millisecond)
	for _, n := range c.nodes {
		n.dial().expect(line, want)
	}
}

func TestScriptsOutliveFaults(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "kill")
	always := func(c *Config) { c.AppendFsync = "always" }
	killAlone := func(c *testCluster, change func()) { // so that only the master's files have the change
		c.nodes[1].kill()
		c.nodes[2].kill()
		change()
		c.killAll()
	}
	for name, row := range map[string]struct {
		configure func(*Config)
		around    func(c *testCluster, change func())
	}{
		"kill":                {nil, killAlone},
		"kill under always":   {always, killAlone},
		"no replica confirms": {func(c *Config) { c.SyncReplicas = 1 }, killAlone},
		"snapshots": {withSnapshots, func(c *testCluster, change func()) {
			c.stop(c.nodes[1:]...)
			c.nodes[0].dial().expect("SAVE", "OK")
			change()
			c.stop(c.nodes[0])
		}},
		"rewrite": {nil, func(c *testCluster, change func()) {
			killAlone(c, func() { change(); c.nodes[0].dial().run("BGREWRITEAOF"); time.Sleep(time.Second) })
		}},
		"full disk": {always, func(c *testCluster, change func()) {
			killAlone(c, func() {
				c.nodes[0].setDisk(diskFull)
				change()
				c.nodes[0].setDisk(diskWorks)
				time.Sleep(5 * time.Second)
			})
		}},
		"handover":    {nil, func(c *testCluster, change func()) { change(); c.stop(c.masters()...) }},
		"full resync": {nil, func(c *testCluster, change func()) { c.nodes[2].kill(); change() }},
		"a replica's files": {nil, func(c *testCluster, change func()) {
			master := c.masters()[0]
			change()
			time.Sleep(2 * time.Second)
			c.killAll()
			master.replaceFiles(nil)
		}},
	} {
		onTestCluster(t, name, 3, row.configure, func(t *testing.T, c *testCluster) {
			texts := []string{"return 1", "", paddedScript(3, script.MaxBodyBytes), "return 4"}
			c.makeCalls(1, 1)
			client := c.masters()[0].dial()
			row.around(c, func() {
				for _, text := range texts[:3] {
					client.loadScript(text)
				}
			})
			c.startAll()
			c.expectScripts("[1 1 1 0]", texts...)
			c.nodes[1].dialPort().expect("EVALSHA "+shaOf(texts[2])+" 0", "3")

			client = c.masters()[0].dial()
			row.around(c, func() { client.expect("SCRIPT FLUSH", "OK"); client.loadScript(texts[3]) })
			c.startAll()
			c.expectScripts("[0 0 0 1]", texts...)
		})
	}
}

func TestStoredScripts(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "EVAL and a repeated load write nothing", "a flood of loads spares a script in use", "a replica's own")
	const once = "return 'once'"
	smallCaches := func(c *testCluster) {
		for _, n := range c.nodes {
			n.server().scripts.SetLimits(script.Options{MaxCacheBytes: 30_000})
		}
	}
	onTestCluster(t, "EVAL and a repeated load write nothing", 3, nil, func(t *testing.T, c *testCluster) {
		smallCaches(c)
		s, client := c.nodes[0].server(), c.nodes[0].dial()
		client.do("EVAL", once, "0")
		client.loadScript(once)
		client.loadScript("return 2")
		revision, position := s.stream.Revision(), s.logPosition()
		for i := range 100 {
			client.do("EVAL", paddedScript(i, 1000), "0")
			client.loadScript("return 2")
		}
		if s.stream.Revision() != revision || s.logPosition() != position || s.scripts.Count() > 30 {
			t.Errorf("%v after %v, %d after %d, %d scripts", s.stream.Revision(), revision, s.logPosition(), position, s.scripts.Count())
		}
		c.expectScripts("[1]", once)
	})
	onTestCluster(t, "a flood of loads spares a script in use", 3, nil, func(t *testing.T, c *testCluster) {
		smallCaches(c)
		client := c.nodes[0].dial()
		client.loadScript(once)
		for i := range 100 {
			client.loadScript(paddedScript(i, 1000))
			client.expect("EVALSHA "+shaOf(once)+" 0", `"once"`)
		}
		for range 2 {
			c.expectScripts("[1 0 1]", once, paddedScript(0, 1000), paddedScript(99, 1000))
			c.killAll()
			c.startAll()
		}
	})
	onTestCluster(t, "in a transaction of another database", 3, nil, func(t *testing.T, c *testCluster) {
		dialogue{{"SELECT 3", "OK"}, {"MULTI", "OK"}, {"SCRIPT FLUSH", "QUEUED"}, {"SCRIPT LOAD return", "QUEUED"}, {"INCR n", "QUEUED"}, {"EXEC", "[OK * 1]"}}.
			run(t, c.nodes[1].dialPort())
		c.expectScripts("[1]", "return")
	})
	onTestCluster(t, "a load counts for the save points", 3, withSnapshots, func(t *testing.T, c *testCluster) {
		dialogue{
			{"SCRIPT LOAD return", "*"}, {"INFO persistence", "*rdb_changes_since_last_save:1*"},
			{"SAVE", "OK"}, {"INFO persistence", "*rdb_changes_since_last_save:0*"},
		}.run(t, c.nodes[0].dial())
	})
	onTestCluster(t, "a replica's own", 3, nil, func(t *testing.T, c *testCluster) {
		replica, both := c.nodes[1].dial(), "SCRIPT EXISTS "+shaOf(once)+" "+shaOf("return 2")
		replica.loadScript("return 2")
		c.nodes[0].dial().expect("SCRIPT FLUSH", "OK")
		c.nodes[0].dial().loadScript(once)
		time.Sleep(time.Second)
		dialogue{{both, "[1 1]"}, {"SCRIPT FLUSH", "OK"}, {both, "[1 0]"}}.run(t, replica)
	})
	onTestCluster(t, "too long for a replica", 3, nil, func(t *testing.T, c *testCluster) {
		c.nodes[1].server().scripts.SetLimits(script.Options{MaxGrowthBytes: 1 << 20})
		c.nodes[0].dial().loadScript(paddedScript(1, 10_000))
		c.nodes[0].dial().loadScript(once)
		c.expectScripts("[1]", once)
		c.nodes[1].expectLog("A stored script is left out")
	})
	onTestCluster(t, "nobody loads it", 3, nil, func(t *testing.T, c *testCluster) {
		client := c.nodes[0].dial()
		for want, text := range []string{"return 'is loaded after a burst'", once} {
			for range 30 {
				client.run("EVALSHA " + shaOf(text) + " 0")
				time.Sleep(time.Duration(want) * time.Second)
			}
			client.loadScript(text)
			if got := strings.Count(c.nodes[0].log(), "keep getting NOSCRIPT"); got != want {
				t.Errorf("%d warnings, want %d", got, want)
			}
		}
	})
}
