package clients_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// tableTimeout is the timeout in the settings of the table of clients.
const tableTimeout = time.Second

// TestFailoverRecipes takes cluster clients through the changes of a cluster, with the code from the
// manual's table of clients. The test is not parallel, because they keep that table's timeout.
// TestKubernetesEvents has the master that hangs.
func TestFailoverRecipes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	c := startChartCluster(t)
	var callers []*caller
	templates := []string{"go-redis.go", "rueidis.go", "redis-py.py", "ioredis.cjs", "node-redis.cjs"}
	if testenv.Heavy() {
		templates = append(templates, "Jedis.java", "Lettuce.java") // slow to start
	}
	table := clientTable(t)
	for _, template := range templates {
		library, _, _ := strings.Cut(template, ".")
		row := table[library]
		callers = append(callers, c.startClusterClient(t, library, tableProgram(t, "failover-"+template, row.send, row.settings)))
	}
	// without keeps the master down until every caller has found the next one.
	without := func(t *testing.T, master *portNode, l *load) {
		l.awaitDecisions(t)
		c.start(master)
		c.awaitReady(t)
	}

	step(t, "CLUSTER FAILOVER", func(t *testing.T) {
		wantInvisible(t, callers, func(l *load) {
			c.handOver(t, c.fromMaster(t)[1])
			l.awaitDecisions(t)
		})
	})
	step(t, "stopped master", func(t *testing.T) {
		wantInvisible(t, callers, func(l *load) {
			master := c.master(t)
			master.Stop(syscall.SIGTERM)
			without(t, master, l)
		})
	})
	step(t, "master stopped while idle", func(t *testing.T) {
		master := c.master(t)
		master.Stop(syscall.SIGTERM)
		without(t, master, startLoad(t, callers))
	})
	step(t, "killed master", func(t *testing.T) {
		l, master := startLoad(t, callers), c.master(t)
		master.Kill()
		without(t, master, l)
	})
}

// tableRate matches the numbers of the limit in any client's syntax.
var tableRate = regexp.MustCompile(`\b15(\D+)30(\D+)60\b`)

// tableProgram fills a template with the code in a row of the table. The program logs in as the user
// app, and takes addresses as its arguments.
func tableProgram(t *testing.T, template, send string, settings []string) []string {
	if strings.Contains(template, "node-redis") {
		return nodeRedisProgram(t, template, send, settings)
	}
	return recipeProgram(t, template, tableFills(send, settings)...)
}

func tableFills(send string, settings []string) []string {
	fills := []string{"@SEND@", withStockRate(send)}
	for i, code := range settings {
		fills = append(fills, fmt.Sprintf("@%d@", i+1), code)
	}
	return fills
}

func withStockRate(code string) string {
	return tableRate.ReplaceAllString(code, strconv.Itoa(stockBurst)+"${1}1${2}3600")
}

// nodeRedisProgram also fills in the manual's function that replaces a silent client.
func nodeRedisProgram(t *testing.T, template, send string, settings []string) []string {
	if strings.HasPrefix(template, "standalone-") {
		send = strings.Replace(send, "key, false, ", "", 1) // "pass only the array"
	}
	replacing := harness.CodeBlocks(t, clientsPage, "A timeout for node-redis", 1)[0]
	return recipeProgram(t, template, append(tableFills(send, settings), "@CALL@", replacing)...)
}

// startClusterClient runs a tableProgram that knows all nodes.
func (c *portCluster) startClusterClient(t *testing.T, library string, program []string) *caller {
	for _, n := range c.nodes {
		program = append(program, n.Address)
	}
	call := startProgram(t, c.nodes[0].Address, program)
	if _, err := call("warm-up"); err != nil {
		t.Logf("%s: the first call has failed: %v", library, err) // it also loads the client's code
	}
	return &caller{name: library, call: call, used: c.stockUsed, via: new(balancer)} // nothing goes through that balancer
}

// wantInvisible wants no error from planned changes, and each call counted once. A busy machine can
// hold any call past its timeout, so the changes are repeated once if that has happened.
func wantInvisible(t *testing.T, callers []*caller, change func(*load)) {
	run := func() *load {
		l := startLoad(t, callers)
		for range testenv.Size(1, 10) {
			change(l)
		}
		l.stop()
		return l
	}
	l := run()
	if slices.ContainsFunc(l.tallies, func(each *tally) bool { return each.longestGap >= tableTimeout }) {
		t.Log("repeating the changes, because a call has reached its timeout")
		l = run()
	}
	l.wantExact(t)
}
