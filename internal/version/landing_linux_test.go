package version

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// smallRepository has three packages, one of them inside another. commit takes its hour of the day.
const smallRepository = `
source "$0"
commit() { git add . && GIT_COMMITTER_DATE=2026-03-04T$1:00:00Z git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test; }
change() { mkdir -p "$(dirname "$1")" && echo changed >>"$1"; }
changed() { local base; base=$(base_commit); changed_folders "$base" ./a ./a/b ./c | xargs; }
git init -q
for file in a/a.go a/b/b.go c/c.go; do change $file; done
commit 00
`

// TestWhatALandingAdds runs .ci/landing.sh.
func TestWhatALandingAdds(t *testing.T) {
	realredis.Tool(t, "git")
	script, err := filepath.Abs("../../.ci/landing.sh")
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct{ script, want string }{
		"a young repository": {"changed", "./a ./a/b ./c"},
		"three hours":        {"change a/a.go; commit 01; change a/b/b.go; commit 02; change c/c.go; commit 04; changed", "./a/b ./c"},
		"a chosen base":      {"change a/a.go; commit 01; commit 09; CELLSERVER_BASE=HEAD~2 changed", "./a"},
		"a mistyped base":    {"CELLSERVER_BASE=none base_commit >/dev/null 2>&1 || echo failed", "failed"},
		"no commit yet":      {"commit 09; change a/b/b.go; change 'c/testdata/é x/new'; changed", "./a/b ./c"},
		"a move":             {"git mv c/c.go a; commit 09; changed", "./a ./c"},
		"no package":         {"change docs/a/page.md; change go.mod; commit 09; changed", ""},
		"slices rotate":      {"for hour in 01 02 03 04; do current_slice x y z; commit $hour; done | xargs", "y z x y"},
	} {
		t.Run(name, func(t *testing.T) {
			shell := testenv.Command(realredis.Tool(t, "bash"), "-euo", "pipefail", "-c", smallRepository+test.script, script)
			shell.Dir, shell.Env = t.TempDir(), append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "LC_ALL=C", "CELLSERVER_BASE=")
			output, err := shell.CombinedOutput()
			if got := strings.TrimSpace(string(output)); err != nil || got != test.want {
				t.Errorf("got %q (%v), want %q", got, err, test.want)
			}
		})
	}
}
