package harness

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// NodeProgram compiles our Node package, and returns the command for a script that gets its folder.
func NodeProgram(t testing.TB, script string) []string {
	node := realredis.Tool(t, "node")
	source, err := filepath.Abs("../../clients/node")
	if err != nil {
		t.Fatal(err)
	}
	modules := filepath.Join(source, "node_modules")
	if _, err := os.Stat(modules); err != nil {
		realredis.Missing(t, err, ": run clients/node/check")
	}
	compiled := testenv.Build(t, "node-package", func(path string) error {
		return testenv.RunIn(source, node, "node_modules/typescript/bin/tsc", "--noCheck", "--outDir", path)
	})
	return []string{"env", "NODE_PATH=" + modules, node, script, compiled}
}
