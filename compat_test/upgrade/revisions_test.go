package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestClusterWithRevisions opens a master and two replicas with keys in databases 0 and 1. The last
// replica lacks the last changes. If the master has that replica's data, only the stored revisions show
// that the other replica has more.
func TestClusterWithRevisions(t *testing.T) {
	t.Parallel()
	eachRelease(t, "revised0", func(t *testing.T, release string) {
		for name, dataFrom := range map[string]int{"whole": 0, "master with older data": 2} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				nodes := storedCluster(t, release, "revised")
				aof := filepath.Join(nodes[0].dir, "appendonlydir")
				check(t, os.RemoveAll(aof))
				check(t, os.CopyFS(aof, os.DirFS(filepath.Join("testdata", release, fmt.Sprint("revised", dataFrom), "appendonlydir"))))
				compare(t, startBehindStandalonePort(t, nodes).databases(), nodes[0].want)
			})
		}
	})
}

// startBehindStandalonePort starts the nodes, and connects to their master's standalone port.
func startBehindStandalonePort(t *testing.T, nodes []storedNode) *client {
	moveToOwnPorts(t, nodes)
	var clients []*client
	var ports []int
	for _, node := range nodes {
		port := testenv.FreePort(t)
		args := strings.Fields(fmt.Sprint(failoverArgs, " --shutdown-timeout 0 --standalone-port ", port))
		clients, ports = append(clients, start(t, node.dir, node.port, args...)), append(ports, port)
	}
	var master int
	waitFor(t, "a master", func() bool {
		master = slices.IndexFunc(clients, func(c *client) bool { return c.try("DEL", "absent").Err() == nil })
		return master >= 0
	})
	return connect(t, ports[master])
}
