package deploy_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// run runs a script in a shell that is set up as the runbooks say, with more variables as
// NAME=value. The test ends if a command fails.
func (f *fleet) run(script string, variables ...string) (output string) {
	t := f.t
	t.Helper()
	realredis.Tool(t, "redis-cli")
	dir := t.TempDir()
	if err := os.Symlink(harness.Binary(t, false), filepath.Join(dir, "cellserver")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*harness.Patience)
	defer cancel()
	setup := harness.CodeBlocks(t, "operate/runbooks.md", "Before you start", 2)[0]
	shell := testenv.CommandContext(ctx, "sh", "-euc", setup+script)
	shell.Dir = dir
	shell.Env = slices.Concat(os.Environ(), variables, []string{
		"PATH=" + dir + ":" + os.Getenv("PATH"), "TMPDIR=" + dir, "REDISCLI_AUTH=" + f.password,
	})
	// A script that fails can leave a server behind. So it gets a process group, and a file for its
	// output, since a pipe would stay open.
	log, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	shell.Stdout, shell.Stderr = log, log
	testenv.EndWithTest(t, shell)
	failure := shell.Run()
	out, err := os.ReadFile(log.Name())
	if err != nil {
		t.Fatal(err)
	}
	if failure != nil {
		const shownBytes = 4000 // redis-cli can print a line per slot
		t.Fatalf("%s\nwith %q: %v\n%s", script, variables, failure, out[max(0, len(out)-shownBytes):])
	}
	return string(out)
}
