package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testenv"
)

// TestShippedClusters starts the nodes of the manual's recipe and of the Compose file, with ports in
// place of machines. Each cluster forms by itself, and loses nothing when its master is killed, and
// then all its nodes.
func TestShippedClusters(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	recipe := strings.Fields(strings.NewReplacer("\\\n", "", `"$PASSWORD"`, firstPassword, `"$DIR"`, os.TempDir()).Replace(
		codeBlocks(t, "operate/cluster.md", "Creating a cluster", 1)[0]))
	compose := jsonWords(t, submatch(t, `(?s)entrypoint:\s+(\[.*?\])`, deployed(t, "compose-cluster.yaml")))
	repository, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	for name, words := range map[string][]string{"manual": recipe, "compose": append(compose, "--cluster-announce-hostname", "localhost")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t)
			durable := filepath.Join(repository, "deploy/durable.conf")
			pairs := []string{
				"deploy/durable.conf", durable, "/etc/durable.conf", durable, "/etc/cellserver.conf", filepath.Join(repository, "cellserver.conf"),
				"${PASSWORD:?the nodes need a password}", firstPassword, "${PASSWORD}", firstPassword,
			}
			var nodes []*managedNode
			for i := 1; i <= 3; i++ {
				n := &managedNode{fleet: f, port: testenv.FreePort(t)}
				pairs = append(pairs, fmt.Sprintf("10.0.0.%d:6379", i), testenv.Address(n.port), fmt.Sprintf("node%d:6379", i), fmt.Sprint("localhost:", n.port))
				nodes = append(nodes, n)
			}
			for _, n := range nodes {
				for _, word := range words[1:] {
					n.arguments = append(n.arguments, strings.NewReplacer(pairs...).Replace(word))
				}
				n.arguments = append(n.arguments, "--bind", "127.0.0.1", "--port", fmt.Sprint(n.port), "--dir", t.TempDir())
				n.start()
			}
			masters, _ := f.awaitRoles(1, 2)
			waitFor(t, "all nodes vote, which can take a second after they have joined", func() bool {
				return slices.ContainsFunc(nodes, func(n *managedNode) bool {
					n.mu.Lock()
					defer n.mu.Unlock()
					return strings.Contains(n.stdout, "the number of voters is now 3")
				})
			})
			f.spend()
			f.lose(masters[0])
			f.spend()
			f.lose(f.nodes...)
			for _, n := range nodes {
				n.start()
			}
			f.awaitRoles(1, 2)
			f.wantExact()
		})
	}
}
