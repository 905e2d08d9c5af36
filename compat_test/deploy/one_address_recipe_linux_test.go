package deploy_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestRecipeOneAddress follows the manual with ports in place of machines, and then kills the master.
func TestRecipeOneAddress(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	steps := harness.CodeBlocks(t, "operate/high-availability.md", "Three nodes at one address", 2)
	f := newFleet(t)
	passwords := t.TempDir()
	harness.WriteText(t, filepath.Join(passwords, "default"), firstPassword)
	pairs := []string{"\\\n", "", `"$PASSWORDS"`, passwords}
	var nodes []*managedNode
	for i := range 3 {
		nodes = append(nodes, &managedNode{fleet: f, port: testenv.FreePort(t)})
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:6379", i+1), testenv.Address(nodes[i].port))
	}
	var call string
	for _, n := range nodes {
		own := strings.NewReplacer(append(pairs, "10.0.0.1", "127.0.0.1", "10.0.0.2", "127.0.0.1",
			"6380", fmt.Sprint(testenv.FreePort(t)), `"$DIR"`, t.TempDir())...)
		n.arguments, call = append(strings.Fields(own.Replace(steps[0]))[1:], "--port", fmt.Sprint(n.port)), own.Replace(steps[1])
		n.start()
	}
	masters, _ := f.awaitRoles(1, 2)
	f.wantOutput("0\n16\n15\n-1\n2\n", call)
	f.awaitVoters(3)
	f.lose(masters[0])
	f.wantOutput("0\n16\n15\n-1\n2\n", strings.Replace(call, "user:1", "user:2", 1))
}
