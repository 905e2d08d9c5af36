package server

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func (n *testNode) dialDatabase(db int) *client {
	n.cluster.t.Helper()
	c := n.dialPort()
	c.expect(fmt.Sprint("SELECT ", db), "OK")
	return c
}

func TestDatabasesOutlastFaults(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "AOF")
	for name, configure := range map[string]func(*Config){
		"AOF":       nil,
		"snapshots": func(c *Config) { setAOF(c, false); c.Save = config.Default().Save },
	} {
		onTestCluster(t, name, 3, configure, func(t *testing.T, c *testCluster) {
			calls := 0
			callEach := func() {
				t.Helper()
				calls++
				for db := 1; db < 16; db++ { // database 0 stays empty
					expectCall(c.nodes[2].dialDatabase(db), calls)
				}
				time.Sleep(2 * time.Second)
			}
			callEach()
			c.nodes[1].dial().expect("CLUSTER FAILOVER", "OK")
			c.awaitAllUp()
			callEach()
			c.nodes[1].kill()
			c.awaitMaster(maxOutage, c.nodes[1])
			callEach()
			c.nodes[1].startUntilUp()
			c.awaitAllUp()
			c.nodes[1].dial().expect("CLUSTER FAILOVER", "OK")
			c.awaitAllUp()
			callEach()
			c.stop(c.nodes...)
			c.nodes[1].start() // nobody can say which release the third node has
			c.nodes[2].start()
			c.awaitMaster(maxOutage, nil)
			callEach()
		})
	}
}

func TestCommandsOnDatabasesReachReplicas(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		plain := c.nodes[2].dialDatabase(1)
		for _, step := range (dialogue{
			{"MSET a 1 b 2", "OK"}, {"MOVE a 2", "1"}, {"COPY b c DB 2", "1"}, {"SWAPDB 2 3", "OK"}, {"FLUSHDB", "OK"},
			{"EVAL redis.call('SELECT',3)return(redis.call('INCR','a')) 0", "2"},
			{"SELECT 16", "-ERR DB index is out of range"},
		}) {
			plain.expect(step.command, step.reply)
		}
		time.Sleep(3 * time.Second)
		c.killAll()
		c.startAll()
		for _, n := range c.nodes {
			n.dial().expect("INFO keyspace", `"# Keyspace\r\ndb3:keys=2,expires=0,avg_ttl=0\r\n"`)
		}
		c.nodes[2].dialDatabase(3).expect("MGET a c", `["2" "2"]`)

		ordinary := c.masters()[0].dial()
		for _, command := range []string{"SELECT 3", "MOVE a 3", "COPY a a DB 3", "SWAPDB 0 3"} {
			ordinary.expectPart(command, "is not allowed in cluster mode")
		}
		ordinary.expectPart("CLUSTER RESET", "containing keys")
		ordinary.expect("FLUSHALL", "OK")
		time.Sleep(time.Second)
		for _, n := range c.nodes {
			n.dial().expect("INFO keyspace", `"# Keyspace\r\n"`)
		}
	})
}

// TestOtherDatabasesKeepOneMaster turns standalone-port off, which would refuse a second master too.
func TestOtherDatabasesKeepOneMaster(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		c := newTestCluster(t, 1, nil)
		first := c.nodes[0]
		first.dialDatabase(1).expect("SET a 1", "OK")
		c.stop(first)
		first.config.StandalonePort = 0
		c.startAll()
		first.expectLog("1 keys are in other databases than 0")

		second := startServer(t, func(c *Config) { inCluster(c); c.ProtectedMode = false })
		source, target := first.dial(), dial(t, second)
		target.expect("CLUSTER MEET "+first.ip+" 6379", "OK")
		eventually(t, "it has joined", func() bool { return second.view.Load().Census.Owners == 1 && second.mayDecide() })
		const why = "database 1 has keys"
		id := idsOf([]*Server{second})[0]
		for _, command := range []string{"SETSLOT 1 MIGRATING " + id, "DELSLOTS 1"} {
			source.expectPart("CLUSTER "+command, why)
		}
		target.expectPart("CLUSTER SETSLOT 1 NODE "+id, why)
		target.run("CLUSTER MIGRATION IMPORT 0 9000")
		eventually(t, "the job says why it fails", func() bool { return strings.Contains(target.run("CLUSTER MIGRATION STATUS ALL"), why) })
		source.expect("FLUSHALL", "OK")
		target.expect("CLUSTER SETSLOT 1 NODE "+id, "OK")
	})
}

func TestConsoleOfEachNodeSeesDatabases(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		c := newTestCluster(t, 3, func(c *Config) {
			withSharedPassword(c)
			c.MetricsPort, c.MetricsBind = 9121, c.Bind
		})
		web := http.Client{Transport: &http.Transport{DialContext: dialerOf(t), DisableKeepAlives: true}}
		ask := func(n *testNode, path, fields, want string) {
			t.Helper()
			request, _ := http.NewRequest("GET", "http://"+n.ip+":9121"+path, nil)
			if fields != "" {
				request, _ = http.NewRequest("POST", request.URL.String(), strings.NewReader(`{"Password":"old",`+fields+`}`))
			}
			response, err := web.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if answer, _ := io.ReadAll(response.Body); !strings.Contains(string(answer), want) {
				t.Errorf("%s%s %s: got %.500s, want %s", n, path, fields, answer, want)
			}
		}
		plain := c.nodes[2].dialPort()
		plain.expect("AUTH old", "OK")
		plain.expect("SET k other", "OK")
		plain.expect("SELECT 1", "OK")
		for _, n := range c.nodes {
			for range 100 {
				plain.run("CL.THROTTLE k 0 1 3600")
			}
			time.Sleep(time.Second)
			plain.expect("CL.TOP", `["k"]`)
			ask(c.nodes[0], "/ranking", `"By":"DENIED"`, `"db":1`)
			ask(n, "/metrics", "", `cellserver_keys{db="1"} 1`)
			ask(n, "/key", `"Name":"k"`, `"kind":"timestamp"`)
			ask(n, "/command", `"DB":1,"Follow":true,"Words":["DEL","k"]`, `"reply":1`)
			plain.expect("EXISTS k", "0")
		}

		node := c.nodes[0].dial()
		node.expectPart("CLUSTER BUS CONSOLE", "-NOAUTH")
		node.expect("AUTH old", "OK")
		node.expect("CLUSTER BUS CONSOLE", "OK")
		node.expectPart("GET k", "-NOAUTH")
	})
}
