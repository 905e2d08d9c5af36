package harness

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// StartNode starts a server that is a node of a cluster.
func StartNode(t testing.TB, folder string, port int, more ...string) *Process {
	t.Helper()
	arguments := []string{"--cluster-enabled", "yes", "--shards", "1", "--save", ""}
	p := StartAs(t, false, port, slices.Concat(arguments, more, []string{"--dir", folder})...)
	t.Cleanup(func() {
		if t.Failed() {
			p.Kill()
			t.Logf("log of %s:\n%s%s", p.Address, p.Stdout, p.Stderr)
		}
	})
	return p
}

// ClusterCLI runs redis-cli --cluster.
func ClusterCLI(t testing.TB, arguments ...string) string {
	t.Helper()
	cli := testenv.Command(realredis.Tool(t, "redis-cli"), append([]string{"--cluster"}, arguments...)...)
	cli.Stdin = strings.NewReader("yes\n") // fix asks even with --cluster-yes
	out, err := cli.CombinedOutput()
	if err != nil {
		t.Fatalf("redis-cli --cluster %s: %v\n%s", strings.Join(arguments, " "), err, out)
	}
	return string(out)
}

// CreateCluster starts nodes and makes a cluster of them, with as many replicas for each master.
func CreateCluster(t testing.TB, n, replicas int, more ...string) (nodes []*Process) {
	t.Helper()
	for range n {
		nodes = append(nodes, StartNode(t, t.TempDir(), testenv.FreePort(t), more...))
	}
	JoinNodes(t, nodes, replicas)
	return nodes
}

// JoinNodes has redis-cli make a cluster of nodes.
func JoinNodes(t testing.TB, nodes []*Process, replicas int) {
	t.Helper()
	var addresses []string
	for _, p := range nodes {
		addresses = append(addresses, p.Address)
	}
	Join(t, addresses, replicas)
}

// Join has redis-cli make a cluster of the nodes at some addresses, whatever servers they are.
func Join(t testing.TB, addresses []string, replicas int) {
	t.Helper()
	ClusterCLI(t, slices.Concat([]string{"create"}, addresses, []string{"--cluster-replicas", fmt.Sprint(replicas), "--cluster-yes"})...)
}
