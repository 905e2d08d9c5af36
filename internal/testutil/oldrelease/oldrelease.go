package oldrelease

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Last is the commit of the last release.
const Last = "ac0cc0e3"

// NoOrigins is 1.0.0, the last release whose keys have no origin.
const NoOrigins = "61873ffc"

// These releases are too old for a cluster of today's nodes, and each greets them in another way.
const (
	Unnamed    = "61873ffc" // 1.0.0
	OlderBus   = "5b619c79" // 0.7.0
	NoGreeting = "09dd83c"  // 0.2.0
)

// Source returns a folder with the files of a commit. All tests of a package share it.
func Source(t testing.TB, commit string) string {
	t.Helper()
	// In a folder below the root, git archive would take only that folder.
	root, err := testenv.Command("git", "rev-parse", "--show-toplevel").Output()
	if err = errors.Join(err, testenv.RunIn("", "git", "cat-file", "-e", commit)); err != nil {
		realredis.Missing(t, "this test needs git and a clone with its history: ", err)
	}
	tar := realredis.Tool(t, "tar")
	return testenv.Build(t, commit+"-source", func(folder string) error {
		return errors.Join(
			os.Mkdir(folder, 0o700),
			testenv.RunIn(strings.TrimSpace(string(root)), "git", "archive", "-o", folder+".tar", commit),
			testenv.RunIn(folder, tar, "-xf", folder+".tar"))
	})
}

// Server returns the path of a commit's cellserver.
func Server(t testing.TB, commit string) string {
	t.Helper()
	return Build(t, commit, "cellserver", "./cmd/cellserver")
}

// Build compiles a package or files with a commit's module, once for each name, and returns the program's path.
func Build(t testing.TB, commit, name string, main ...string) string {
	t.Helper()
	source := Source(t, commit)
	return testenv.Build(t, commit+"-"+name, func(path string) error {
		// With -trimpath, the next run finds it cached.
		arguments := append([]string{"-buildvcs=false", "-trimpath"}, main...)
		return testenv.RunIn(source, "go", testenv.LinkArguments(path, arguments...)...)
	})
}
